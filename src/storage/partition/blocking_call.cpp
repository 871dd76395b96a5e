#include "storage/partition/blocking_call.hpp"

#include <future>
#include <memory>
#include <utility>

namespace canopy::node {

namespace {

class PromisedCall final : public gateway::Call {
 public:
  bool cancelled() const noexcept override { return false; }
  void done(queue::Outcome outcome) override { outcome_.set_value(std::move(outcome)); }
  std::future<queue::Outcome> future() { return outcome_.get_future(); }

 private:
  std::promise<queue::Outcome> outcome_;
};

}  // namespace

queue::Outcome call_and_wait(gateway::Service& service, const std::string& account,
                             queue::Action action) {
  const auto call = std::make_shared<PromisedCall>();
  auto outcome = call->future();
  service.call(queue::Caller::local_root(account), std::move(action), call);
  return outcome.get();
}

}  // namespace canopy::node
