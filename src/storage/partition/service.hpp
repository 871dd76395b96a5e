// What a gateway asks: the queue service, as its I/O threads see it.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/queue/api/actions.hpp"

namespace canopy::node {
class PartitionClock;
}  // namespace canopy::node

namespace canopy::gateway {

// One action under way, on the side of who asked.
class Call {
 public:
  virtual ~Call() = default;

  // Whether nobody waits for the outcome any more: the client has hung up. A
  // service looks just before it takes messages for a receive, so that none is
  // given to a dead connection. Any thread.
  virtual bool cancelled() const noexcept = 0;

  // Once, from any thread, also from within Service::call(). Does not block.
  virtual void done(queue::Outcome outcome) = 0;
};

// A Call that runs `then(outcome)` on the thread that completes it. It counts as cancelled when
// `client` does.
template <class Then>
std::shared_ptr<Call> make_call(Then then, std::shared_ptr<Call> client = {}) {
  class Adapter final : public Call {
   public:
    Adapter(Then function, std::shared_ptr<Call> origin)
        : then_(std::move(function)), client_(std::move(origin)) {}
    bool cancelled() const noexcept override { return client_ && client_->cancelled(); }
    void done(queue::Outcome outcome) override { then_(std::move(outcome)); }

   private:
    Then then_;
    const std::shared_ptr<Call> client_;
  };
  return std::make_shared<Adapter>(std::move(then), std::move(client));
}

// Empty unless a receive has got messages.
inline std::vector<std::string> receipt_handles(const queue::Outcome& outcome) {
  std::vector<std::string> handles;
  if (const auto* received = outcome ? get_if<queue::ReceiveMessageResult>(&*outcome) : nullptr)
    for (const queue::Message& message : received->messages)
      handles.push_back(message.receipt_handle);
  return handles;
}

struct Ask {
  queue::Caller caller;
  queue::Action action;
  std::shared_ptr<Call> call;
};

// All functions can be called from any thread and do not block.
class Service {
 public:
  virtual ~Service() = default;

  // Ends with call->done(), at the latest when the wait time of a receive is
  // over. A service that has no room answers service_unavailable at once.
  virtual void call(queue::Caller caller, queue::Action action, std::shared_ptr<Call> call) = 0;

  // Several at once, which may cost less. They are moved from.
  virtual void call_all(std::vector<Ask>& asks) {
    for (Ask& ask : asks) call(std::move(ask.caller), std::move(ask.action), std::move(ask.call));
  }

  // The call, which may wait, has become cancelled(): it need not be kept, and
  // done() will be ignored. It may be over already.
  virtual void cancelled(const std::shared_ptr<Call>& call) = 0;

  // The answer to a receive reached nobody: its messages are available again as
  // if they had not been received.
  virtual void give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) = 0;

  // Why the service does not work at the moment; empty: it does.
  virtual std::string problem() const { return {}; }
  // Whether the problem is a lack of space. Only the service of one partition knows.
  virtual bool is_full() const { return false; }
  // Only the service of one partition has a clock.
  virtual std::shared_ptr<node::PartitionClock> clock() const { return nullptr; }
};

}  // namespace canopy::gateway
