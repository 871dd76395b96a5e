#include "overlay/interest/sent_updates.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t sent_updates_max = 65'536;

// A reminder repeats its bytes on purpose.
bool is_change(const std::string& bytes) {
  pb::Update update;
  return update.ParseFromString(bytes) && update.previous() != update.version();
}

}  // namespace

SentUpdates::Fates SentUpdates::remove_repeats(std::vector<std::string>& updates, const Fate& fate,
                                               MonoTime now) {
  for (; !noted_.empty() &&
         (noted_.size() > sent_updates_max || noted_.front().first + lifetime_ < now);
       noted_.pop_front())
    fates_.erase(noted_.front().second);
  Fates earlier;
  std::erase_if(updates, [&](const std::string& update) {
    const std::uint64_t hash = hash_text(update);
    const auto found = fates_.find(hash);
    if (found != fates_.end() && *found->second != pb::Outcome::FAILED && is_change(update)) {
      earlier.insert(found->second);
      return true;
    }
    if (fate && fates_.insert_or_assign(hash, fate).second) noted_.emplace_back(now, hash);
    return false;
  });
  return earlier;
}

pb::Outcome::Result SentUpdates::combine(pb::Outcome::Result result, const Fates& earlier) {
  for (const Fate& fate : earlier) {
    if (*fate == pb::Outcome::FAILED) return pb::Outcome::FAILED;
    if (*fate != pb::Outcome::COMPLETE && result == pb::Outcome::COMPLETE)
      result = pb::Outcome::INCOMPLETE;
  }
  return result;
}

}  // namespace canopy::interest
