#include "gateway/aws/pending_call.hpp"

#include <variant>

#include <boost/asio/post.hpp>

namespace canopy::gateway {

void Mailbag::ask(Ask ask) {
  asks_.push_back(std::move(ask));
  if (asks_.size() > 1) return;
  // Runs behind the handlers that are ready by now.
  boost::asio::post(*loop_, [mailbag = weak_from_this()] {
    if (const auto self = mailbag.lock()) self->send();
  });
}

void Mailbag::send() {
  std::erase_if(asks_, [](const Ask& ask) { return ask.call->cancelled(); });
  service_.call_all(asks_);
  asks_.clear();
}

void Mailbag::put(std::shared_ptr<PendingCall> call, queue::Outcome outcome) {
  auto task = [call = std::move(call), outcome = std::move(outcome)]() mutable {
    call->deliver(std::move(outcome));
  };
  if (outcomes_->enqueue(std::move(task))) outcomes_->wake();
}

void PendingCall::begin(Owner& owner, queue::Caller caller, queue::Action action) {
  owner_ = &owner;
  const auto* receive = get_if<queue::ReceiveMessage>(&action);
  received_from_ = receive ? std::optional(receive->queue) : std::nullopt;
  mailbag_->ask({std::move(caller), std::move(action), shared_from_this()});
}

void PendingCall::abandon() {
  owner_ = nullptr;
  cancelled_.store(true, std::memory_order_release);
  service_.cancelled(shared_from_this());
}

void PendingCall::deliver(queue::Outcome outcome) {
  if (Owner* owner = std::exchange(owner_, nullptr))
    owner->on_outcome(std::move(outcome));
  else
    give_back(outcome);
}

void PendingCall::give_back(const queue::Outcome& outcome) {
  if (!received_from_) return;
  if (auto handles = receipt_handles(outcome); !handles.empty())
    service_.give_back(*received_from_, std::move(handles));
}

}  // namespace canopy::gateway
