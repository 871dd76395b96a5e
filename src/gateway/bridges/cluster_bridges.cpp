#include "gateway/bridges/cluster_bridges.hpp"

#include <boost/asio/post.hpp>

#include "base/error_text.hpp"
#include "storage/dispatch/request.hpp"

namespace canopy::detail {

using boost::system::error_code;

namespace {

struct BridgeReport {
  int error = 0;  // an errc
  std::string text;
  std::vector<BridgeInfo> bridges;
};

// Listing bridges also starts the new ones and ends those that are gone.
void ignore_list(error_code /*error*/, const std::vector<BridgeInfo>& /*bridges*/) {}

}  // namespace

struct ClusterBridges::Order {
  // `feed` carries a part of a backlog.
  enum class Verb : std::uint8_t { list, add, remove, feed, discard };
  Verb verb = Verb::list;
  GroupName group;
  std::string queue;  // with `feed`, the packed SendMulticasts instead
  std::optional<ReplayStart> from = {};
};

class ClusterBridges::OfPartition final : public node::Extension {
 public:
  OfPartition(ClusterBridges& all, gateway::Service& local, std::shared_ptr<Bridges> bridges)
      : all_(all), local_(local), bridges_(std::move(bridges)) {
    const std::lock_guard lock(all_.mutex_);
    all_.running_.insert(bridges_);
    if (all_.router_ == nullptr) bridges_->stop({});
    if (all_.is_closed_) bridges_->close();
    bridges_->set_tokens(all_.tokens_);
    bridges_->start(all_.pause_.lock());
  }

  ~OfPartition() override { bridges_->retire(); }

  void call(queue::Caller caller, queue::ExtensionCall request,
            std::shared_ptr<gateway::Call> call) override {
    const Order order = queue::unpack<Order>(request.body).value_or(Order());
    if (request.queue.name.empty()) return execute(*bridges_, order, call);
    // If the queue is not here, the router needs the partition's own error.
    local_.call(std::move(caller), queue::op::call(request.queue, queue::op::Describe{}),
                routing::make_call([bridges = bridges_, order, call](const queue::Outcome& found) {
                  if (!found) return call->done(found);
                  execute(*bridges, order, call);
                }));
  }

 private:
  static void execute(Bridges& bridges, const Order& order,
                      const std::shared_ptr<gateway::Call>& call) {
    const auto report = [call](error_code error, std::vector<BridgeInfo> infos) {
      if (error == errc::shutting_down)
        return call->done(queue::not_executed_because("the queue's owner is changing"));
      call->done(queue::op::reply(
          BridgeReport{error.value(), error ? error.message() : "", std::move(infos)}));
    };
    if (order.verb == Order::Verb::feed) {
      auto action = queue::unpack<queue::SendMulticasts>(queue::buffer_from(order.queue));
      if (!action) return report(errc::protocol, {});
      bridges.store_forwarded(std::move(*action), [report](errc error) {
        report(error == errc{} ? error_code() : error, {});
      });
    } else if (order.verb == Order::Verb::add)
      bridges.add(order.group, order.queue, order.from,
                  [report](error_code error, const BridgeInfo& info) { report(error, {info}); });
    else if (order.verb == Order::Verb::remove || order.verb == Order::Verb::discard)
      bridges.remove(
          order.group, order.queue,
          order.verb == Order::Verb::remove ? UnstoredMessages::keep : UnstoredMessages::discard,
          [report](error_code error) { report(error, {}); });
    else
      bridges.list(report);
  }

  ClusterBridges& all_;
  gateway::Service& local_;
  const std::shared_ptr<Bridges> bridges_;
};

std::unique_ptr<node::Extension> ClusterBridges::make_extension(gateway::Service& local) {
  auto running = std::make_shared<Bridges>(node_, executor_, local, place_, cluster_, mark_, false,
                                           &all_queues_);
  running->join_cluster(waiting_);
  return std::make_unique<OfPartition>(*this, local, std::move(running));
}

void ClusterBridges::send(const std::optional<queue::QueueName>& queue, const Order& order,
                          const Done& done) {
  const std::lock_guard lock(mutex_);
  if (router_ == nullptr) return done(errc::shutting_down, {});
  if (!queue || (queue->name.empty() && order.verb != Order::Verb::list))
    return done(errc::no_such_queue, {});
  router_->call(
      queue::Caller::local_root(queue->account),
      queue::ExtensionCall{extension, *queue, queue::buffer_from(queue::pack(order))},
      routing::make_call([done](const queue::Outcome& outcome) {
        if (!outcome)
          return done(routing::failed_with(outcome, queue::ErrorCode::queue_does_not_exist)
                          ? errc::no_such_queue
                          : errc::unavailable,
                      {});
        std::vector<BridgeInfo> all;
        for (const Buffer& body : get<queue::ExtensionResult>(*outcome).bodies) {
          const auto report = queue::unpack<BridgeReport>(body);
          if (!report) return done(errc::protocol, {});
          if (report->error != 0)
            return done(with_text(static_cast<errc>(report->error), ErrorCause::none, report->text),
                        {});
          all.insert(all.end(), report->bridges.begin(), report->bridges.end());
        }
        done({}, std::move(all));
      }));
}

void ClusterBridges::add(GroupName group, const std::string& queue, std::optional<ReplayStart> from,
                         Completion<BridgeInfo> done) {
  send(bridged_queue(queue, place_), {Order::Verb::add, std::move(group), queue, from},
       [operation = node::Operation<BridgeInfo>::start(executor_, std::move(done))](
           error_code error, const auto& infos) {
         operation->complete(error, infos.empty() ? BridgeInfo() : infos.front());
       });
}

void ClusterBridges::remove(GroupName group, const std::string& queue, UnstoredMessages unstored,
                            Completion<> done) {
  const auto verb = unstored == UnstoredMessages::keep ? Order::Verb::remove : Order::Verb::discard;
  send(bridged_queue(queue, place_), {verb, std::move(group), queue},
       [operation = node::Operation<>::start(executor_, std::move(done))](
           error_code error, const auto&) { operation->complete(error); });
}

void ClusterBridges::list(Completion<std::vector<BridgeInfo>> done) {
  send(queue::QueueName(), {},
       [operation = node::Operation<std::vector<BridgeInfo>>::start(executor_, std::move(done))](
           error_code error, const auto& infos) { operation->complete(error, infos); });
}

void ClusterBridges::reconcile_at(const queue::QueueName& queue) { send(queue, {}, ignore_list); }

// The answer is posted, because it may come while the lock is held.
void ClusterBridges::send_for_backlog(const WaitingBridges::Ticket& ticket, const Order& order) {
  const auto go_on = [weak = weak_from_this(), ticket](error_code error) {
    const auto self = weak.lock();
    if (!self) return;
    if (const auto part = self->waiting_->answered(ticket, error))
      self->send_for_backlog(ticket, {Order::Verb::feed, {}, queue::pack(*part)});
  };
  send(ticket.first.queue, order, [executor = executor_, go_on](error_code error, const auto&) {
    boost::asio::post(executor, std::bind_front(go_on, error));
  });
}

void ClusterBridges::reconcile() {
  // A backlog begins with a listing. If its queue is served here, that makes a bridge take it over.
  for (const WaitingBridges::Ticket& ticket : waiting_->start_requests())
    send_for_backlog(ticket, {});
  const std::lock_guard lock(mutex_);
  if (router_ == nullptr) return;
  std::erase_if(running_, [this](const auto& bridges) {
    if (!bridges->is_over()) return false;
    counted_before_ += bridges->counted();
    return true;
  });
  for (const auto& bridges : running_) bridges->list(&ignore_list);
}

void ClusterBridges::set_tokens(node::BridgeTokens tokens) {
  const std::lock_guard lock(mutex_);
  tokens_ = std::move(tokens);
  for (const auto& bridges : running_) bridges->set_tokens(tokens_);
}

BridgeCounts ClusterBridges::counted() const {
  const std::lock_guard lock(mutex_);
  BridgeCounts sum = counted_before_;
  for (const auto& bridges : running_) sum += bridges->counted();
  return sum;
}

std::set<GroupName> ClusterBridges::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  std::set<GroupName> groups;
  for (const auto& bridges : running_) groups.merge(bridges->close());
  return groups;
}

bool ClusterBridges::drain(std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  const auto all = running_;
  lock.unlock();
  for (const auto& bridges : all) bridges->drain({});  // so that all end at the same time
  bool is_done = true;
  for (const auto& bridges : all) is_done &= bridges->drain(deadline);
  return is_done;
}

void ClusterBridges::stop(std::chrono::steady_clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  router_ = nullptr;
  const auto all = running_;
  lock.unlock();
  for (const auto& bridges : all) bridges->stop(deadline);
  waiting_->clear();
}

}  // namespace canopy::detail
