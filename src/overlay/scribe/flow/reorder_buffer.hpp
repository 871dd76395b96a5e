// Keeps a best-effort stream complete and in order while a node changes its place in the tree.
//
// A new parent, or a root that hands over, may be further along the stream than this node. Only the
// present parent can send what lies in between. Their messages therefore wait until that has
// arrived, for at most half a heartbeat interval, and in bounded number. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <map>

#include "base/quota.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class ReorderBuffer {
 public:
  using Handle = std::function<void(PeerRef from, wire::Message& message)>;

  ReorderBuffer(Environment& core, const GroupTable& table, Handle handle)
      : core_(core), table_(table), handle_(std::move(handle)) {}

  // Handles the message now or later, and then those that have waited for it.
  void receive(PeerRef from, wire::Message& message);
  // The peer's messages are handled before the other parts forget it.
  void peer_failed(PeerRef peer);
  void tick();
  MonoTime next_deadline() const { return waits_ ? waits_->deadlines.next() : never; }
  void collect_peers(std::vector<PeerRef>& in_use) const;

 private:
  struct Held {
    PeerRef from;
    wire::Message message;
  };
  struct Waits {
    Quota room;
    std::map<Id, std::list<Held>> groups = {};
    DeadlineSet<Id> deadlines = {};
  };

  // The group in which the message is ahead of this node, if any.
  const Id* ahead_in(PeerRef from, const wire::Message& message) const;
  bool is_ahead(const Id& id, PeerRef from, const wire::StreamState& stream) const;
  bool follows_held(const Id& id, PeerRef from, const wire::Message& message) const;
  bool hold(Id id, PeerRef from, wire::Message& message);
  std::list<Held> take(const Id& id);
  void release_ready(const Id& id);
  void release_all(const Id& id);

  Environment& core_;
  const GroupTable& table_;
  Handle handle_;
  std::unique_ptr<Waits> waits_;  // null while nothing waits
};

}  // namespace canopy::scribe
