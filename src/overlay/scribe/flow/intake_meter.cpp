#include "overlay/scribe/flow/intake_meter.hpp"

#include <algorithm>

#include "overlay/wire/batch.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t large_message_bytes = std::size_t{4} << 10;
constexpr std::size_t metered_groups_max = 4096;
constexpr std::size_t silent_senders_max = 512;
constexpr std::size_t groups_without_turns = 8;
constexpr Duration turn_time_max = std::chrono::minutes(2);
// A sender with less than this part of an equal share has a slow link of its own.
constexpr std::size_t least_part_of_share = 4;

}  // namespace

// Halves the counts for each half period that has passed, and forgets idle groups and senders.
void IntakeMeter::age(MonoTime now) {
  const auto halvings = std::min<Duration::rep>((now - aged_at_) / (flow_.period / 2), 31);
  const Duration turn = turn_time(now);
  const MonoTime forgotten = now - turn - flow_.period;
  boost::unordered::erase_if(groups_, [&](const auto& group) { return group.second < forgotten; });
  aged_at_ = now;
  bytes_ >>= halvings;
  for (auto& [peer, bytes] : senders_) bytes >>= halvings;
  // While groups take turns, a silent sender may only be waiting for its turn, so it is kept.
  if (turn != Duration::zero() && senders_.size() < silent_senders_max) return;
  std::erase_if(senders_, [](const auto& sender) { return sender.second == 0; });
}

std::vector<PeerRef> IntakeMeter::add(PeerRef sender, const Id& group, std::size_t bytes,
                                      MonoTime now) {
  if (now >= aged_at_ + flow_.period / 2) age(now);
  if (bytes >= large_message_bytes && groups_.size() < metered_groups_max) groups_[group] = now;
  senders_[sender] += bytes;
  bytes_ += bytes;
  std::vector<PeerRef> sharing;
  if (bytes_ < flow_.min_bytes || now < told_at_ + flow_.period / 4) return sharing;
  told_at_ = now;
  // On a downlink that many groups crowd, TCP may all but starve a connection for seconds.
  const std::size_t least =
      turn_time(now) != Duration::zero() ? 0 : bytes_ / (least_part_of_share * senders_.size());
  for (const auto& [peer, own] : senders_) {
    const bool may_seem_slow = own < 2 * flow_.min_bytes;
    const bool others_send_more = own < bytes_ / 2;
    if (own >= least && may_seem_slow && others_send_more) sharing.push_back(peer);
  }
  return sharing;
}

Duration IntakeMeter::turn_time(MonoTime now) const {
  if (groups_.size() <= groups_without_turns || 2 * bytes_ < flow_.min_bytes ||
      now >= aged_at_ + 2 * flow_.period)
    return Duration::zero();
  // This is twice the time in which every group can receive one full batch.
  const std::size_t periods = 2 * groups_.size() * wire::batch_bytes_max / bytes_;
  return std::min(flow_.period * static_cast<Duration::rep>(periods), turn_time_max);
}

}  // namespace canopy::scribe
