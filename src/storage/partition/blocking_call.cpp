#include "storage/partition/blocking_call.hpp"

#include <future>
#include <utility>

namespace canopy::node {

queue::Outcome call_and_wait(gateway::Service& service, const std::string& account,
                             queue::Action action) {
  std::promise<queue::Outcome> promise;
  auto outcome = promise.get_future();
  const auto call =
      gateway::make_call([promise = std::move(promise)](queue::Outcome result) mutable {
        promise.set_value(std::move(result));
      });
  service.call(queue::Caller::local_root(account), std::move(action), call);
  return outcome.get();
}

}  // namespace canopy::node
