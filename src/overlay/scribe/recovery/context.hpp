// What the parts of recovery share. Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/inbox.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe::recovery {

// The parts of a Scribe node that depend on recovery themselves.
class Host {
 public:
  // A message from this node to itself.
  virtual void loop_back(const wire::RecoveryData& data) = 0;
  // The group's oldest publish that still waits for its root; null if there is none.
  virtual const wire::Publish* oldest_pending(const Id& group) = 0;
  // The result of Ledgers::sources() may have changed.
  virtual void sources_changed(const Id& group) = 0;
  // Where a root or a log has put the batch; none if that is not known.
  virtual wire::Position position_of(const Id& group, const KeptBatch& batch) const = 0;
  // Ordered groups: the root tells where a failed root's order ends, and publishers resend the
  // rest.
  virtual wire::Position recovered(const Id& group) const = 0;
  virtual void resend_beyond(const Id& group, const wire::Position& end) = 0;
  virtual void report_loss(const Group& group, const Id& id, std::uint64_t count,
                           LossCause cause) = 0;
  // The member now has a tracked multicast that it had held back.
  virtual void acknowledge(const wire::MessageId& message) = 0;
  virtual void decline(const wire::Multicast& request) = 0;
  // Group::catching_up has changed.
  virtual void room_changed(const Id& group) = 0;

 protected:
  ~Host() = default;
};

struct Context {
  Environment& core;
  GroupTable& table;
  Host& host;

  MonoTime now() const { return core.now(); }
  Duration heartbeat() const { return core.config.heartbeat_interval; }
  // The pause before a question is repeated, while `count` of them are open.
  Duration retry_time(std::size_t count) const {
    return heartbeat() / 2 + core.pastry.round_trips().for_answer() * 2 +
           std::chrono::microseconds(40) * static_cast<Duration::rep>(count);
  }

  // Whether this process of the peer will never answer. That includes versions up to 0.4.0.
  bool has_ended(PeerRef peer) const {
    if (peer == core.self) return false;
    if (table.peers().is_superseded(peer) || core.pastry.has_left(peer)) return true;
    return !core.env.link_status(peer).recovery;
  }
  // The same, or its host refuses connections. A firewall can do that too, so this may justify a
  // warning, but not giving up messages.
  bool is_mute(PeerRef peer) const {
    return has_ended(peer) ||
           (peer != core.self && core.env.link_status(peer).refused && !core.pastry.relayed(peer));
  }
  bool is_below(const Group& group, PeerRef peer) const {
    const Child* child = group.children.find(peer);
    return peer == core.self || (child != nullptr && group.may_get(*child));
  }
  bool may_publish(const Group& group, const wire::RecoveryData& data) const {
    return core.access.allows(group.list(), wire::Right::publish, data.group, data.origin,
                              data.proof);
  }

  // None of these calls back into this node.
  void send(PeerRef to, wire::RecoveryData data) const {
    if (to != core.self) return core.send(to, std::move(data));
    core.upcalls.call([this, data = std::move(data)] { host.loop_back(data); });
  }
  void send_down(const Group& group, PeerRef to, const wire::RecoveryData& data) const {
    if (to == core.self) return send(to, data);
    if (is_below(group, to) && !is_mute(to)) table.send_in_order(group, to, data);
  }
  void route(wire::RecoveryData data) const {
    core.upcalls.call([this, data = std::move(data)] {
      if (core.pastry.active()) core.pastry.route(data.group, data);
    });
  }
};

// Stands for this node's resuming subscribers, whose questions are apart from its member's.
inline constexpr PeerRef resumers{};

// A question is repeated while its answer waits for a slow link, which needs no second answer.
inline bool is_being_answered(const Context& context, PeerRef asker, const Fetch& fetch) {
  return fetch.repeated && asker != context.core.self && asker != resumers &&
         context.core.pastry.group_backlog(asker, fetch.group) != 0 &&
         context.core.pastry.backlog(asker) > (std::size_t{64} << 10);
}

// A member counts as catching up for this long after a page.
inline constexpr int fetching_heartbeats = 10;

inline constexpr std::size_t witnesses_max = 256;

// Returns false if the list is full.
inline bool add_witness(wire::Peers& witnesses, PeerRef peer) {
  if (std::ranges::count(witnesses, peer) != 0) return true;
  if (witnesses.size() == witnesses_max) return false;
  witnesses.push_back(peer);
  return true;
}

}  // namespace canopy::scribe::recovery
