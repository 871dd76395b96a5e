// What the bridges of one partition use beyond that partition: the node, the group tokens, and all
// queues and topics, wherever they are stored. It may outlive the gateway. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>

#include <canopy/detail/node_ref.hpp>

#include "gateway/aws/queue_url.hpp"
#include "gateway/bridges/bridge_tokens.hpp"
#include "storage/partition/service.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::detail {

// A call that completes on the executor. It counts as cancelled when `client` does.
inline std::shared_ptr<gateway::Call> call_on(const boost::asio::any_io_executor& executor,
                                              std::function<void(queue::Outcome)> done,
                                              std::shared_ptr<gateway::Call> client = {}) {
  return gateway::make_call(
      [tracked = boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked),
       done = std::move(done)](queue::Outcome outcome) mutable {
        boost::asio::post(tracked, std::bind_front(std::move(done), std::move(outcome)));
      },
      std::move(client));
}

class BridgeHost {
 public:
  BridgeHost(NodeRef own_node, boost::asio::any_io_executor own_executor, gateway::Service& router,
             gateway::Place own_place, std::string own_cluster)
      : node(std::move(own_node)),
        executor(std::move(own_executor)),
        place(std::move(own_place)),
        cluster(std::move(own_cluster)),
        router_(&router) {}

  // These are the functions of gateway::Service, called as the owner of `account`.
  void call(const queue::AccountId& account, queue::Action action,
            std::shared_ptr<gateway::Call> call) {
    queue::Caller caller = queue::Caller::local_root(account);
    caller.creates_on_first_use = false;  // a bridge must not bring its deleted queue back
    const std::lock_guard lock(mutex_);
    if (router_ == nullptr) return call->done(queue::unavailable_because("the bridge has ended"));
    router_->call(std::move(caller), std::move(action), std::move(call));
  }
  void cancelled(const std::shared_ptr<gateway::Call>& call) {
    const std::lock_guard lock(mutex_);
    if (router_ != nullptr) router_->cancelled(call);
  }
  void give_back(const queue::QueueName& queue, std::vector<std::string> receipt_handles) {
    const std::lock_guard lock(mutex_);
    if (router_ != nullptr) router_->give_back(queue, std::move(receipt_handles));
  }
  // From now on, calls fail without touching the router.
  void close() {
    const std::lock_guard lock(mutex_);
    router_ = nullptr;
  }

  void set_tokens(node::BridgeTokens tokens) {
    const std::lock_guard lock(mutex_);
    tokens_ = std::move(tokens);
  }
  // In its verbatim form (see TokenText).
  std::string token_of(const GroupName& group) const {
    const std::lock_guard lock(mutex_);
    return tokens_.of(group);
  }

  const NodeRef node;
  const boost::asio::any_io_executor executor;
  const gateway::Place place;  // whose queues are meant by a name
  const std::string cluster;   // the creator of groups that name none

 private:
  mutable std::mutex mutex_;
  gateway::Service* router_;
  node::BridgeTokens tokens_;
};

}  // namespace canopy::detail
