#include "overlay/scribe/flow/intake_meter.hpp"

#include <algorithm>

#include "overlay/wire/batch.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t large_message_bytes = std::size_t{4} << 10;
constexpr std::size_t metered_groups_max = 4096;
constexpr std::size_t groups_without_turns = 8;
constexpr Duration turn_time_max = std::chrono::minutes(2);
// A sender with less than this part of an equal share has a slow link of its own.
constexpr std::size_t least_part_of_share = 4;

}  // namespace

void IntakeMeter::age(MonoTime now) {
  const auto halvings = std::min<Duration::rep>((now - aged_at_) / (flow_.period / 2), 31);
  const MonoTime forgotten = now - turn_time(now) - flow_.period;
  boost::unordered::erase_if(groups_, [&](const auto& group) { return group.second < forgotten; });
  aged_at_ = now;
  bytes_ >>= halvings;
  for (auto& [peer, sender] : senders_) sender.bytes >>= halvings;
  std::erase_if(senders_, [](const auto& sender) { return sender.second.bytes == 0; });
}

bool IntakeMeter::add(PeerRef sender, const Id& group, std::size_t bytes, MonoTime now) {
  if (now >= aged_at_ + flow_.period / 2) age(now);
  if (bytes >= large_message_bytes && groups_.size() < metered_groups_max) groups_[group] = now;
  Sender& known = senders_[sender];
  known.bytes += bytes;
  bytes_ += bytes;
  const bool shared = bytes_ >= flow_.min_bytes && known.bytes < 2 * flow_.min_bytes &&
                      2 * known.bytes < bytes_ &&
                      least_part_of_share * known.bytes * senders_.size() >= bytes_;
  if (!shared || now < known.told_at + flow_.period / 4) return false;
  known.told_at = now;
  return true;
}

Duration IntakeMeter::turn_time(MonoTime now) const {
  if (groups_.size() <= groups_without_turns || 2 * bytes_ < flow_.min_bytes ||
      now >= aged_at_ + 2 * flow_.period)
    return Duration::zero();
  const std::size_t periods = 2 * groups_.size() * wire::batch_bytes_max / bytes_;
  return std::min(flow_.period * static_cast<Duration::rep>(periods), turn_time_max);
}

void IntakeMeter::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [peer, sender] : senders_) in_use.push_back(peer);
}

}  // namespace canopy::scribe
