// The queue service of a gateway whose queues are spread over several partitions. It admits a
// bounded amount of calls, gathers the facts about other queues that an action needs, and sends
// the action to its queue. The functions of gateway::Service are thread-safe.
#pragma once

#include <mutex>

#include "storage/dispatch/shards.hpp"

namespace canopy::routing {

struct RouterOptions {
  queue::Limits limits;
  std::size_t request_bytes_max = 0;  // of all calls under way
  bool create_on_first_use = false;
  bool sharding = false;
  GatewayId self = 0;
};

class Router final : public gateway::Service {
 public:
  Router(Loop& loop, Dispatcher& dispatcher, Directory& directory, Locator& locator,
         const RouterOptions& options);

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override;
  void cancelled(const std::shared_ptr<gateway::Call>& call) override;
  void give_back(QueueName queue, std::vector<std::string> receipt_handles) override;
  std::string problem() const override;
  std::uint64_t refused() const { return refused_; }

  void set_problem(std::string problem);
  // Until then, calls wait: the queues that they name may not be declared or registered yet.
  void open() { open_ = true; }
  // Lets the calls on these queues pass before open().
  void admit(std::set<QueueName> names) { admitted_ = std::move(names); }
  bool has_calls() const { return request_bytes_ != 0; }  // thread-safe
  bool is_open() const { return open_; }
  // For the start-up's declarations, which do not wait for open().
  void declare(const std::shared_ptr<Request>& request, Reply reply);

 private:
  void route(const std::shared_ptr<Request>& request, Reply reply);
  void route_when_open(const std::shared_ptr<Request>& request, Reply reply);
  void add_sources(const QueueName& name, const std::shared_ptr<Request>& request,
                   const Reply& reply);
  void add_target(const QueueName& name, const std::shared_ptr<Request>& request, Reply reply);
  void deliver(const QueueName& name, const RequestPtr& request, Reply reply);
  void deliver_to_queue(const QueueName& name, const RequestPtr& request, Reply reply);

  Loop& loop_;
  Dispatcher& dispatcher_;
  Directory& directory_;
  Locator& locator_;
  const RouterOptions options_;
  Shards shards_;
  bool open_ = false;
  bool declaring_ = false;
  std::set<QueueName> admitted_;
  std::uint64_t attempts_ = 0;

  std::atomic<std::size_t> request_bytes_ = 0;
  std::atomic<std::uint64_t> refused_ = 0;
  mutable std::mutex mutex_;
  std::string problem_ = "the gateway is starting";
};

}  // namespace canopy::routing
