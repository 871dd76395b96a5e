#include "storage/dispatch/forwarder.hpp"

#include "storage/placement/call_codec.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {

// Ten messages of the default maximum size.
constexpr std::uint64_t forwarded_receive_bytes_max = std::uint64_t{10} << 20;

queue::Error too_large_to_forward() {
  return {
      ErrorCode::internal_failure,
      "The request or its answer is too large to pass between gateways. Use the queue's owner."};
}

}  // namespace

Forwarder::Forwarder(Loop& loop, LocalPartitions& local, GatewayId self, std::string secret,
                     placement::Channel::Send send)
    : loop_(loop),
      local_(local),
      self_(self),
      channel_(self, std::move(secret), std::move(send),
               std::bind_front(&Forwarder::deliver, this)) {
  loop_.every(100ms, [this] {
    channel_.tick(loop_.now());
    repeat_withdrawals();
  });
  loop_.every(1s, [this] {
    cancel_orphans();
    sent_.expire(loop_.now());
  });
}

void Forwarder::post(GatewayId to, const std::string& message) {
  channel_.post(to, message, loop_.now());
  if (std::exchange(flush_due_, true)) return;
  loop_.defer([this] {
    flush_due_ = false;
    channel_.flush(loop_.now());
  });
}

void Forwarder::call(GatewayId to, CallId id, const PartitionId& partition,
                     const queue::Caller& caller, const queue::Action& action,
                     std::optional<MonoTime> basis) {
  if (to == self_) return serve(self_, id, partition, caller, action, basis);
  ++forwarded_;
  const std::string message = placement::encode_call(
      id, partition, caller, action, basis ? std::optional(loop_.now() - *basis) : std::nullopt);
  if (message.size() > placement::Channel::message_bytes_max)
    return loop_.defer([this, id] { answer(self_, id, too_large_to_forward()); });
  repeat_withdrawals();  // before a receive that is tried again
  post(to, message);
}

void Forwarder::cancel(GatewayId to, CallId id) {
  if (to == self_) return cancel_receive(self_, id);
  post(to, placement::encode_cancel(id));
}

void Forwarder::withdraw(GatewayId to, CallId id) {
  if (to == self_) return cancel_receive(self_, id);
  post(to, placement::encode_cancel(id, true));
  if (channel_.is_reachable(to, loop_.now())) return;
  Withdrawals& waiting = withdrawals_[to];
  waiting.calls.push_back(id);
  waiting.expiry = loop_.now() + SentReceipts::lifetime;
}

void Forwarder::repeat_withdrawals() {
  std::erase_if(withdrawals_, [this](const auto& entry) {
    const auto& [to, waiting] = entry;
    if (!channel_.is_reachable(to, loop_.now())) return loop_.now() > waiting.expiry;
    for (const CallId id : waiting.calls) post(to, placement::encode_cancel(id, true));
    return true;
  });
}

void Forwarder::take_back(GatewayId from, CallId id) {
  if (const placement::GiveBack* back = sent_.withdraw({from, id}))
    local_.give_back(back->partition, back->queue, back->handles);
}

void Forwarder::give_back(GatewayId to, const PartitionId& partition, const QueueName& queue,
                          std::vector<std::string> handles) {
  if (to == self_) return local_.give_back(partition, queue, std::move(handles));
  post(to, placement::encode_give_back({partition, queue, std::move(handles)}));
}

void Forwarder::answer(GatewayId to, CallId id, Outcome outcome) {
  if (id == 0) return;
  const auto receive = receives_.extract({to, id});
  if (to == self_) return answered_(id, std::move(outcome));
  if (!receive.empty())
    sent_.add({to, id},
              {std::move(receive.mapped().partition), std::move(receive.mapped().queue),
               receipt_handles(outcome)},
              loop_.now());
  std::string message = placement::encode_answer(id, outcome);
  if (message.size() > placement::Channel::message_bytes_max) {
    take_back(to, id);
    message = placement::encode_answer(id, too_large_to_forward());
  }
  post(to, message);
}

void Forwarder::deliver(GatewayId from, const Buffer& message, MonoTime sent_after) {
  auto [id, content] = placement::decode_forwarded(message);
  if (auto* call = std::get_if<placement::ForwardedCall>(&content)) {
    serve(from, id, call->partition, std::move(call->caller), std::move(call->action),
          call->basis_age ? std::optional(sent_after - *call->basis_age) : std::nullopt);
  } else if (auto* outcome = std::get_if<Outcome>(&content)) {
    answered_(id, std::move(*outcome));
  } else if (auto* back = std::get_if<placement::GiveBack>(&content)) {
    if (!sent_.was_withdrawn(*back))
      local_.give_back(back->partition, back->queue, std::move(back->handles));
  } else if (const auto* cancellation = std::get_if<placement::Cancel>(&content)) {
    cancel_receive(from, id);
    if (cancellation->withdraws) take_back(from, id);
  } else if (std::holds_alternative<placement::UnknownCall>(content)) {
    answer(from, id, queue::unavailable_because("the owner does not support the call"));
  }
}

void Forwarder::serve(GatewayId from, CallId id, const PartitionId& partition, queue::Caller caller,
                      queue::Action action, std::optional<MonoTime> basis) {
  if (basis && local_.was_attached_after(partition, *basis))
    return loop_.defer([this, from, id, partition] {
      answer(from, id, queue::not_executed_because(to_string(partition) + " has just been opened"));
    });
  auto* receive = get_if<queue::ReceiveMessage>(&action);
  const auto client = receive != nullptr ? std::make_shared<Cancellation>() : nullptr;
  QueueName name;
  if (receive != nullptr && from != self_) {
    name = receive->queue;
    receive->bytes_max = receive->bytes_max.value_or(forwarded_receive_bytes_max);
  }
  auto call =
      local_.submit(partition, std::move(caller), std::move(action), client,
                    [this, from, id](Outcome outcome) { answer(from, id, std::move(outcome)); });
  if (client)
    receives_[{from, id}] = {partition, client, std::move(call), loop_.now(), std::move(name)};
}

void Forwarder::cancel_receive(GatewayId from, CallId id) {
  const auto receive = receives_.extract({from, id});
  if (receive.empty()) return;
  receive.mapped().client->cancel();
  local_.cancel(receive.mapped().partition, receive.mapped().call);
}

void Forwarder::cancel_orphans() {
  constexpr Duration longer_than_any_wait = 2h;
  const MonoTime now = loop_.now();
  for (auto next = receives_.begin(); next != receives_.end();) {
    const auto [from, id] = next->first;
    const bool forgotten = now - next++->second.started > longer_than_any_wait;
    if (from == self_ || (!forgotten && channel_.is_reachable(from, now))) continue;
    cancel_receive(from, id);
    answer(from, id, queue::unavailable_because("the link between two gateways was interrupted"));
  }
}

}  // namespace canopy::routing
