// The bridges of a gateway: subscribes to their groups, and hands what comes to
// their queues. Which bridges there are, what they have sent and what they count
// is the queues' to know (storage/queue/handlers/bridging.hpp); here is only what a process does
// about it, which begins anew with each.
//
//   join -> receive a batch -> send it, in parts if it is large -> receive ...
//
// One part of a bridge is on its way at a time; meanwhile its subscription keeps
// what comes, up to its bounds, and counts what it drops. A part that finds the
// queue unavailable is sent again until it is taken: what a command has sent
// already is left out. A group that cannot be joined is tried again, too.
//
// A bridge in the other direction is a GroupFeeder, which this class only starts and stops.
//
// Thread-safe. Only drain() and stop() block. Handlers run on the node's executor, which has to
// outlive this, and count as its work.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/steady_timer.hpp>

#include <canopy/bridge.hpp>
#include <canopy/detail/node_ref.hpp>

#include "gateway/aws/queue_url.hpp"
#include "gateway/bridges/backlog_mark.hpp"
#include "gateway/bridges/bridge_host.hpp"
#include "gateway/bridges/bridge_set.hpp"
#include "gateway/bridges/bridge_tokens.hpp"
#include "gateway/bridges/local_publishes.hpp"
#include "gateway/bridges/waiting_bridges.hpp"
#include "io/log_limit.hpp"
#include "io/operation.hpp"
#include "storage/partition/service.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::detail {

class GroupFeeder;

// The queue that a bridge's name or URL means.
std::optional<queue::QueueName> bridged_queue(const std::string& queue,
                                              const gateway::Place& place);

class Bridges final : public BridgeSet, public std::enable_shared_from_this<Bridges> {
 public:
  // `place` says whose queues are meant by a name, and what their URLs begin with;
  // `cluster` the creator of groups that name none. `mark` is null if bridges are not stored.
  // `router` reaches all queues, if `service` is only one partition of them.
  Bridges(NodeRef node, boost::asio::any_io_executor executor, gateway::Service& service,
          gateway::Place place, std::string cluster, std::shared_ptr<BacklogMark> mark,
          bool is_on_client = false, gateway::Service* router = nullptr);
  ~Bridges() override;

  // What they show from the next join on.
  void set_tokens(node::BridgeTokens tokens) override;
  // Starts the stored bridges. Each keeps `pause` until it listens, or has failed to join.
  void start(std::shared_ptr<PublishPause> pause);
  void start(std::shared_ptr<PublishPause> pause, const std::vector<queue::Bridge>& known);

  void add(GroupName group, const std::string& queue, std::optional<ReplayStart> from,
           Completion<BridgeInfo> done) override;
  void remove(GroupName group, const std::string& queue, UnstoredMessages unstored,
              Completion<> done) override;
  void list(Completion<std::vector<BridgeInfo>> done) override;

  // By all, since construction.
  BridgeCounts counted() const override;

  std::set<GroupName> close() override;
  bool drain(std::chrono::steady_clock::time_point deadline) override;
  void stop(std::chrono::steady_clock::time_point deadline) override;

  // --- When a queue or its partition moves. The next owner resumes its bridges. ---

  // From now on, queues may come and go with their bridges.
  void join_cluster(std::shared_ptr<WaitingBridges> waiting);
  // The partition is closing, so all bridges end. Their backlogs wait for it to open again.
  void retire();
  // Whether it has retired or stopped.
  bool is_over() const;
  // Stores a part of the backlog of the queue's previous owner. `done` gets errc::conflict if the
  // bridge is gone.
  void store_forwarded(queue::SendMulticasts action, const std::function<void(errc)>& done);

 private:
  struct Bridge;
  using BridgePtr = std::shared_ptr<Bridge>;
  using FeederPtr = std::shared_ptr<GroupFeeder>;
  using Add = node::Operation<BridgeInfo>;
  struct Addition {
    queue::BridgeName name;
    std::optional<ReplayStart> from;
    std::shared_ptr<Add> operation;
  };

  // --- With the lock. ---
  template <class Use>
  auto bound(const BridgePtr& bridge, Use use);
  template <class Then>
  void ask(queue::Action action, Then then);
  std::optional<queue::BridgeName> name_of(const GroupName& group, const std::string& queue) const;

  using Step = void (Bridges::*)(const BridgePtr&);
  void later(const BridgePtr& bridge, boost::asio::steady_timer& timer,
             std::chrono::milliseconds pause, Step step);

  // bridge_adding.cpp
  void admit(const Addition& addition);
  void check_start(const Addition& addition);
  void check_loop(const Addition& addition);
  void store(const Addition& addition);

  // bridges.cpp
  BridgePtr find(queue::BridgeName name) const;
  std::vector<BridgePtr> all() const;
  BridgePtr ensure(const queue::Bridge& known);
  FeederPtr ensure_feeder(const queue::BridgeName& name);
  void end_feeder(const queue::BridgeName& name);
  void end_feeders();
  void reconcile(const std::vector<queue::Bridge>& known);
  BridgeInfo info(const queue::BridgeName& name) const;
  BridgeInfo info(const Bridge& bridge) const;
  BridgeInfo info(const queue::Bridge& known, const GroupFeeder& feeder) const;
  void check_logs(const std::shared_ptr<void>& listing);
  void check_topic(const BridgePtr& bridge, const std::shared_ptr<void>& listing);

  // bridge_joining.cpp
  std::string token_of(const Bridge& bridge) const;
  JoinOptions join_options(const Bridge& bridge) const;
  void join(const BridgePtr& bridge);
  void join_failed(const BridgePtr& bridge, boost::system::error_code error);
  void note_deletion(const BridgePtr& bridge);
  void joined(const BridgePtr& bridge, Subscription subscription);
  void answer_additions(Bridge& bridge) const;
  void join_stand_in(const BridgePtr& bridge);
  void take_stand_in(Bridge& bridge);
  void end_stand_in(const BridgePtr& bridge);

  // bridge_copying.cpp
  void advance(const BridgePtr& bridge);
  bool watch(const BridgePtr& bridge);
  void receive(const BridgePtr& bridge);
  boost::system::error_code take(Bridge& bridge, std::vector<Event> events);
  void received(const BridgePtr& bridge, std::vector<Event> events);
  void lose(Bridge& bridge, std::uint64_t count);
  void missed(Bridge& bridge, std::uint64_t count, LossCause cause);
  queue::SendMulticasts next_part(Bridge& bridge) const;
  void send(const BridgePtr& bridge);
  void sent(const BridgePtr& bridge, const queue::Outcome& outcome);
  void update_counts(Bridge& bridge, const BridgeCounts& counts);

  // bridge_consumer.cpp
  std::string new_consumer(const Bridge& bridge) const;
  void commit(const BridgePtr& bridge);
  void commit_again(const BridgePtr& bridge);
  void tell_log(const Bridge& bridge, std::optional<StreamPosition> position, Completion<> done);
  void forget_consumer(Bridge& bridge);

  // bridge_ending.cpp
  void finish(const BridgePtr& bridge);
  void review(const BridgePtr& bridge);
  void stop_listening(Bridge& bridge);
  void flushed(const BridgePtr& bridge);
  void give_up(Bridge& bridge);
  void store_rest(const BridgePtr& bridge, std::unique_lock<std::mutex>& lock,
                  std::chrono::steady_clock::time_point deadline);
  void let_backlog_wait(Bridge& bridge);
  void queue_has_gone(const BridgePtr& bridge);
  void end(const BridgePtr& bridge);

  const NodeRef node_;
  const boost::asio::any_io_executor executor_;
  const boost::asio::any_io_executor in_order_;  // of the queues' outcomes
  const gateway::Place place_;
  const std::string cluster_;
  const std::shared_ptr<BridgeHost> host_;
  const std::shared_ptr<BacklogMark> mark_;
  const bool is_on_client_;  // so a daemon has the subscriptions, and part of their backlog

  mutable std::mutex mutex_;
  gateway::Service* service_;                // none: stopped
  std::shared_ptr<WaitingBridges> waiting_;  // null outside a cluster
  bool is_closed_ = false;
  std::shared_ptr<PublishPause> pause_;  // until the stored bridges are known
  std::condition_variable progress_;     // for drain()
  std::map<queue::BridgeName, BridgePtr> bridges_;
  std::map<queue::BridgeName, FeederPtr> feeders_;
  std::chrono::steady_clock::time_point feeders_end_;  // drain() waits for them until then
  std::weak_ptr<const std::uint64_t> log_checks_;      // alive while a round runs
  std::uint64_t log_check_rounds_ = 0;
  BridgeCounts counted_;
  net::LogLimit log_;
};

}  // namespace canopy::detail
