#include "overlay/interest/sent_updates.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t sent_updates_max = 65'536;

// A reminder has the same bytes each time on purpose, so only changes count as repeats.
bool is_change(const std::string& bytes) {
  pb::Update update;
  return update.ParseFromString(bytes) && update.previous() != update.version();
}

}  // namespace

SentUpdates::SharedResults SentUpdates::remove_repeats(std::vector<std::string>& updates,
                                                       const SharedResult& shared_result,
                                                       MonoTime now) {
  while (!noted_.empty() &&
         (noted_.size() > sent_updates_max || noted_.front().first + lifetime_ < now)) {
    results_.erase(noted_.front().second);
    noted_.pop_front();
  }
  SharedResults earlier;
  std::erase_if(updates, [&](const std::string& update) {
    const std::uint64_t hash = hash_text(update);
    const auto found = results_.find(hash);
    if (found != results_.end() && *found->second != pb::Outcome::FAILED && is_change(update)) {
      earlier.insert(found->second);
      return true;
    }
    if (!shared_result) return false;
    const bool is_new = results_.insert_or_assign(hash, shared_result).second;
    if (is_new) noted_.emplace_back(now, hash);
    return false;
  });
  return earlier;
}

pb::Outcome::Result SentUpdates::combine(pb::Outcome::Result result, const SharedResults& earlier) {
  for (const SharedResult& shared_result : earlier) {
    if (*shared_result == pb::Outcome::FAILED) return pb::Outcome::FAILED;
    if (*shared_result != pb::Outcome::COMPLETE && result == pb::Outcome::COMPLETE)
      result = pb::Outcome::INCOMPLETE;
  }
  return result;
}

}  // namespace canopy::interest
