// What the parts of recovery share: the node's environment, its groups, and the ways to send a
// record. Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/inbox.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe::recovery {

// What recovery needs from the parts of a Scribe node that depend on recovery themselves.
class Host {
 public:
  // Handles a record that this node has sent to itself.
  virtual void loop_back(const wire::RecoveryData& data) = 0;
  // Returns the group's oldest publish that still waits for its root, or null if there is none.
  virtual const wire::Publish* oldest_pending(const Id& group) = 0;
  // Returns `end` without the publishes at the stream's end that no root has answered yet.
  virtual std::uint64_t answered_index(const Id& group, wire::Chain end) = 0;
  // The result of Ledgers::summary() may have changed.
  virtual void sources_changed(const Id& group) = 0;
  // Returns the position that a root or a log has given the batch, or none if that is not known.
  virtual wire::Position position_of(const Id& group, const KeptBatch& batch) const = 0;
  // Returns the last position of an ordered group's failed root that this root has found.
  virtual wire::Position recovered(const Id& group) const = 0;
  // Returns a position up to which an ordered group has all that this node has published, except
  // for the publishes that it still retries. Returns nothing if it cannot tell.
  virtual std::optional<wire::Position> acknowledged_until(const Id& group) = 0;
  // A publisher has answered an OrderEnd.
  virtual void on_order_end(PeerRef from, const Id& group, std::optional<wire::Position> end) = 0;
  // Publishes again what an ordered group's failed root had acknowledged after `end`.
  virtual void resend_beyond(const Id& group, const wire::Position& end) = 0;
  // Tells the member's subscribers of `count` lost messages. A count of 0 means that it is unknown.
  virtual void report_loss(const Group& group, const Id& id, std::uint64_t count,
                           LossCause cause) = 0;
  // The member now has a tracked multicast that it had held back.
  virtual void acknowledge(const wire::MessageId& message) = 0;
  // Tells the asker of a request that this member will not reply.
  virtual void decline(const wire::Multicast& request) = 0;
  // MemberRecovery::catching_up has changed.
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
  // The pause before a question is repeated. It grows with the `count` of open questions, because
  // their answers share a link.
  Duration retry_time(std::size_t count) const {
    return heartbeat() / 2 + core.pastry.round_trips().for_answer() * 2 +
           std::chrono::microseconds(40) * static_cast<Duration::rep>(count);
  }

  // Whether this process of the peer will never answer.
  bool has_ended(PeerRef peer) const {
    return peer != core.self && (table.peers().is_superseded(peer) || core.pastry.has_left(peer));
  }
  // Whether the peer has ended or its host refuses connections. A firewall can refuse them too, so
  // this may justify warning of a loss, but never giving up messages.
  bool is_mute(PeerRef peer) const {
    return has_ended(peer) ||
           (peer != core.self && core.env.link_status(peer).refused && !core.pastry.relayed(peer));
  }
  // Whether the peer may get the group's messages from this node: it is this node or a child with
  // that right.
  bool is_below(const Group& group, PeerRef peer) const {
    const Child* child = group.children.find(peer);
    return peer == core.self || (child != nullptr && group.may_get(*child));
  }
  bool may_publish(const Group& group, const wire::RecoveryData& data) const {
    return core.access.allows(group.list(), wire::Right::publish, data.group, data.origin,
                              data.proof);
  }

  // None of the next three functions calls back into this node before it returns. A record for this
  // node is queued, so callers may keep references and iterators.
  void send(PeerRef to, wire::RecoveryData data) const {
    if (to != core.self) return core.send(to, std::move(data));
    core.upcalls.call([this, data = std::move(data)] { host.loop_back(data); });
  }
  // The record keeps its place among the group's multicasts on that edge.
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

// This asker stands for the node's resuming subscribers. They need other ranges than the node's
// member does, so their questions are kept apart.
inline constexpr PeerRef resumers{};

// Whether the fetch is a repeat whose first answer probably still waits for the link to the asker.
// A second answer would only lengthen that queue.
inline bool is_being_answered(const Context& context, PeerRef asker, const Fetch& fetch) {
  constexpr std::size_t slow_link_backlog_bytes = std::size_t{64} << 10;
  return fetch.repeated && asker != context.core.self && asker != resumers &&
         context.core.pastry.group_backlog(asker, fetch.group) != 0 &&
         context.core.pastry.backlog(asker) > slow_link_backlog_bytes;
}

// For this long after a page, members and publishers assume that further fetches are under way.
inline constexpr int fetching_heartbeats = 10;

inline constexpr std::size_t witnesses_max = 256;

// Adds a witness (ledgers.hpp) to the list unless it is there. Returns false if the list is full.
inline bool add_witness(wire::Peers& witnesses, PeerRef peer) {
  if (std::ranges::count(witnesses, peer) != 0) return true;
  if (witnesses.size() == witnesses_max) return false;
  witnesses.push_back(peer);
  return true;
}

}  // namespace canopy::scribe::recovery
