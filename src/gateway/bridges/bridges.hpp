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
// Thread-safe. Only drain() blocks. Handlers run on the node's executor, which has to
// outlive this, and count as its work.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/steady_timer.hpp>

#include <canopy/bridge.hpp>
#include <canopy/detail/node_ref.hpp>

#include "gateway/aws/queue_url.hpp"
#include "gateway/bridges/backlog_mark.hpp"
#include "gateway/bridges/bridge_set.hpp"
#include "gateway/bridges/bridge_tokens.hpp"
#include "io/log_limit.hpp"
#include "io/operation.hpp"
#include "storage/partition/service.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::detail {

// The queue that a bridge's name or URL means.
std::optional<queue::QueueName> bridged_queue(const std::string& queue,
                                              const gateway::Place& place);

class Bridges final : public BridgeSet, public std::enable_shared_from_this<Bridges> {
 public:
  // `place` says whose queues are meant by a name, and what their URLs begin with;
  // `cluster` the creator of groups that name none. `mark` is null if bridges are not stored.
  Bridges(NodeRef node, boost::asio::any_io_executor executor, gateway::Service& service,
          gateway::Place place, std::string cluster, std::shared_ptr<BacklogMark> mark);
  ~Bridges() override;

  // What they show from the next join on.
  void set_tokens(node::BridgeTokens tokens) override;
  // Those that there were before this process.
  void resume(const std::vector<queue::Bridge>& known);

  void add(GroupName group, const std::string& queue, Completion<BridgeInfo> done) override;
  void remove(GroupName group, const std::string& queue, Completion<> done) override;
  void list(Completion<std::vector<BridgeInfo>> done) override;

  // By all, since construction.
  BridgeCounts counted() const override;

  bool drain(std::chrono::steady_clock::time_point deadline) override;
  // The queues are not called from now on, and what waits for them is given up.
  void stop() override;

  // --- When the queues' partition moves (bridge_handover.cpp) ---

  enum class Fed : std::uint8_t { taken, enough, later };
  // It must not call the handler within the call.
  using Forward = std::function<void(queue::SendMulticasts, std::function<void(Fed)>)>;

  // Call it first if another gateway may have had these queues until now.
  void follow_others() { follows_others_ = true; }
  // Instead of stop(): for a while, messages go to the queues' new owner, which calls feed().
  void retire(Forward forward);
  void feed(queue::SendMulticasts action, const std::function<void(Fed)>& done);

 private:
  struct Bridge;
  using BridgePtr = std::shared_ptr<Bridge>;
  using Add = node::Operation<BridgeInfo>;

  // --- With the lock. ---
  template <class Use>
  auto bound(const BridgePtr& bridge, Use use);
  template <class Then>
  void ask(queue::Action action, Then then);
  std::optional<queue::BridgeName> name_of(const GroupName& group, const std::string& queue) const;

  void store(queue::BridgeName name, const std::shared_ptr<Add>& operation);
  BridgePtr ensure(const queue::Bridge& known);
  void reconcile(const std::vector<queue::Bridge>& known);
  void end(const queue::BridgeName& name);
  BridgeInfo info(const Bridge& bridge) const;

  static bool has_backlog(const Bridge& bridge);
  void check_logs();
  void join(const BridgePtr& bridge);
  void joined(const BridgePtr& bridge, boost::system::error_code error, Subscription subscription);
  void mark_next_backlog(Bridge& bridge);
  void receive(const BridgePtr& bridge);
  void received(const BridgePtr& bridge, boost::system::error_code error,
                std::vector<Event> events);
  void send(const BridgePtr& bridge);
  void sent(const BridgePtr& bridge, const queue::Outcome& outcome);
  void send_rest(const BridgePtr& bridge);
  void go_on(const BridgePtr& bridge);
  void forward(const BridgePtr& bridge, queue::SendMulticasts action);
  bool awaits_previous_owner(const BridgePtr& bridge, std::vector<Event>& events);
  void fed(const BridgePtr& bridge, const StreamPosition& position);
  void end_resuming(const BridgePtr& bridge);
  void later(const BridgePtr& bridge, std::chrono::milliseconds pause,
             void (Bridges::*step)(const BridgePtr&));
  void lose(Bridge& bridge, std::uint64_t count);
  void missed(Bridge& bridge, std::uint64_t count, LossCause cause);

  const NodeRef node_;
  const boost::asio::any_io_executor executor_;
  const boost::asio::any_io_executor in_order_;  // of the queues' outcomes
  const gateway::Place place_;
  const std::string cluster_;
  const std::shared_ptr<BacklogMark> mark_;

  mutable std::mutex mutex_;
  gateway::Service* service_;  // none: stopped
  boost::asio::steady_timer retirement_;
  Forward forward_;  // once retired
  bool follows_others_ = false;
  bool is_draining_ = false;
  std::condition_variable progress_;  // for drain()
  node::BridgeTokens tokens_;
  std::map<queue::BridgeName, BridgePtr> bridges_;
  std::weak_ptr<const std::uint64_t> log_checks_;  // alive while a round runs
  std::uint64_t log_check_rounds_ = 0;
  BridgeCounts counted_;
  net::LogLimit log_;
};

}  // namespace canopy::detail
