// The Scribe group in which gateways announce themselves and the moves of queues. Notices carry a
// MAC. They are best effort: a lost one costs a redirect, or is repeated.
#pragma once

#include <canopy/detail/node_ref.hpp>

#include "storage/dispatch/loop.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/queue/format/partition_ops.hpp"

namespace canopy::routing {

struct GatewayNotice {
  GatewayAddress gateway;
  std::uint64_t version = 0;  // of its list of queues
  std::string store = {};     // identifies its data directory; empty without one
  bool is_temporary = false;  // it is transient or in an application
};
struct MoveNotice {
  QueueName name;
  Home home;
};
struct RemovalNotice {
  std::string pool;
};
// Gives up what was in a gateway's earlier data directories.
struct ForgetNotice {
  std::string pool;
};
struct StopNotice {
  GatewayAddress gateway;
  bool is_empty = false;  // its store
};
// These gateways may be forgotten by those who cannot reach them and know of no queue there.
struct EmptyPoolsNotice {
  std::vector<std::string> pools;
};
struct DrainNotice {
  std::string pool;
};
// Some of the queues of a gateway that is away, for those that were away when it had them.
struct AbsentQueuesNotice {
  std::string pool;
  std::vector<queue::op::NameInfo> names;
  bool is_firsthand = false;  // the sender's process has heard that gateway
};
using Notice = std::variant<GatewayNotice, MoveNotice, RemovalNotice, ForgetNotice, StopNotice,
                            EmptyPoolsNotice, DrainNotice, AbsentQueuesNotice>;

class PlacementGroup {
 public:
  PlacementGroup(Loop& loop, detail::NodeRef node, std::string secret,
                 std::function<void(const Notice&)> heard, Loop::Task joined);

  void publish(const Notice& notice);
  void leave();
  bool has_left() const { return has_left_; }
  // Why this gateway is not a member; empty if it is.
  const std::string& problem() const { return problem_; }
  std::uint64_t rejected() const { return rejected_; }

 private:
  void join();
  void rejoin(const boost::system::error_code& error);
  void receive();
  void take(const Payload& payload);

  Loop& loop_;
  const detail::NodeRef node_;
  const std::string secret_;
  const std::function<void(const Notice&)> heard_;
  const Loop::Task joined_;
  Subscription subscription_;
  std::string problem_ = "the gateway has not joined the ring yet";
  std::uint64_t rejected_ = 0;
  std::atomic<bool> has_left_ = false;
};

}  // namespace canopy::routing
