#include "overlay/scribe/tree/join_sender.hpp"

#include <chrono>

namespace canopy::scribe {

namespace {

constexpr std::uint8_t attempts_before_detour = 2;
constexpr unsigned overloaded_doublings_min = 2;
constexpr unsigned backoff_doublings_max = 16;
constexpr double retry_jitter = 0.2;
// A retry waits this much longer for each other JOIN of this node, because a peer that gets
// thousands of JOINs at once answers them one after the other.
constexpr Duration patience_per_join = std::chrono::microseconds(500);

// Returns the next hop to a random key, which may be any entry of the routing table. The result is
// empty if this node is itself the closest to that key.
PeerRef random_first_hop(Environment& core) {
  Id key;
  for (unsigned digit = 0; digit < Id::byte_count; ++digit) {
    key = key.with_digit(digit, 8, static_cast<unsigned>(core.env.random().below(256)));
  }
  return core.pastry.next_hop(key.truncated(core.pastry.config().id_bits));
}

}  // namespace

void JoinSender::send(Environment& core, const TreeAccess& access, Group& group, const Id& id,
                      bool is_closest) {
  const bool can_send = !is_closest && core.pastry.active();
  if (core.config.maintenance && can_send) {
    const bool has_room = window_.enter(id, core.now());
    if (!has_room) {
      retries_.cancel(id);
      core.wake_at(window_.next_deadline());
      return;
    }
  }
  schedule_retry(core, group, id);
  if (!can_send) return;
  const bool takes_detour =
      group.way() == Way::detour || group.join_attempts() >= attempts_before_detour;
  group.join_sent();
  ++core.counters.joins_sent;
  wire::GroupJoin join = access.make_join(group, id, group.join_nonce());
  join.straight = group.way() == Way::straight;
  const PeerRef first_hop = takes_detour ? random_first_hop(core) : PeerRef{};
  if (first_hop) {
    core.pastry.route_via(first_hop, id, join);
  } else {
    core.pastry.route(id, join);
  }
}

void JoinSender::schedule_retry(Environment& core, const Group& group, const Id& id) {
  const unsigned doublings_min = core.pastry.is_overloaded() ? overloaded_doublings_min : 0;
  const unsigned doublings =
      std::clamp<unsigned>(group.join_attempts(), doublings_min, backoff_doublings_max);
  const Duration wait =
      std::min(core.config.join_retry_interval * (1 << doublings), core.config.join_retry_max);
  const Duration patience = patience_per_join * retries_.size();
  schedule(core, id, core.due_after(core.answer_time(wait) + patience, retry_jitter));
}

}  // namespace canopy::scribe
