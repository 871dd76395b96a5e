#include "overlay/interest/single_updates.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

// When an announcement of an older peer ends, another peer has this many heartbeats to take it
// over.
constexpr int announcement_gap_max = 10;

}  // namespace

bool SingleUpdates::review(bool sees_older_peer) {
  const PeerTable& peers = host_.env.peers();
  const std::set<PeerRef>& announcers = table_.announcers_of_older_peers();
  // Each announcer must send reminders, so a peer starts only if nobody else announces. Of several
  // that have started, the one with the lowest id goes on.
  announces_ =
      sees_older_peer && std::ranges::none_of(announcers, [&](PeerRef other) {
        return other != host_.self() && (!announces_ || peers.id(other) < peers.id(host_.self()));
      });
  const bool is_needed = sees_older_peer || !announcers.empty();
  if (is_needed || !in_use_) {
    ends_at_ = never;
    const bool has_changed = in_use_ != is_needed;
    in_use_ = is_needed;
    return has_changed;
  }
  if (ends_at_ == never) ends_at_ = host_.env.now() + announcement_gap_max * host_.heartbeat();
  in_use_ = host_.env.now() < ends_at_;
  if (in_use_) host_.env.wake_at(ends_at_);
  return !in_use_;
}

void SingleUpdates::send(const std::string& update, const Rounds::Done& confirmed,
                         const Rounds::Done& answered) {
  const Buffer body = Buffer::copy_of(update);
  if (confirmed || !answered) {
    const auto acknowledged = [confirmed](const scribe::PublishOutcome& outcome) {
      const auto result = outcome.reach.complete ? pb::Outcome::COMPLETE : pb::Outcome::INCOMPLETE;
      if (confirmed) confirmed(outcome.error ? pb::Outcome::FAILED : result);
    };
    host_.scribe.publish(table_group(), confirmed ? wire::AckMode::members : wire::AckMode::root,
                         body, acknowledged,
                         {.within = host_.heartbeat() + host_.pastry.round_trips().for_answer()});
  }
  if (!answered) return;
  const auto replied = [answered](const scribe::RequestOutcome& outcome) {
    const bool was_sent = outcome.members.has_value() || outcome.declined != 0;
    answered(was_sent ? pb::Outcome::COMPLETE : pb::Outcome::FAILED);
  };
  host_.scribe.request(table_group(), body,
                       {.to_all = true, .within = 2 * host_.heartbeat(), .reachable_only = true},
                       replied);
}

}  // namespace canopy::interest
