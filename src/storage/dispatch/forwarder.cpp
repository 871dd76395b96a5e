#include "storage/dispatch/forwarder.hpp"

#include "storage/placement/call_codec.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

Forwarder::Forwarder(Loop& loop, LocalPartitions& local, GatewayId self, std::string secret,
                     placement::Channel::Send send)
    : loop_(loop),
      local_(local),
      self_(self),
      channel_(self, std::move(secret), std::move(send),
               std::bind_front(&Forwarder::deliver, this)) {
  loop_.every(100ms, [this] { channel_.tick(loop_.now()); });
  loop_.every(1s, [this] { cancel_orphans(); });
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
  post(to, placement::encode_call(id, partition, caller, action,
                                  basis ? std::optional(loop_.now() - *basis) : std::nullopt));
}

void Forwarder::cancel(GatewayId to, CallId id) {
  if (to == self_) return cancel_receive(self_, id);
  post(to, placement::encode_cancel(id));
}

void Forwarder::give_back(GatewayId to, const PartitionId& partition, const QueueName& queue,
                          std::vector<std::string> handles) {
  if (to == self_) return local_.give_back(partition, queue, std::move(handles));
  post(to, placement::encode_give_back({partition, queue, std::move(handles)}));
}

void Forwarder::answer(GatewayId to, CallId id, Outcome outcome) {
  if (id == 0) return;
  receives_.erase({to, id});
  if (to == self_) return answered_(id, std::move(outcome));
  post(to, placement::encode_answer(id, outcome));
}

void Forwarder::deliver(GatewayId from, const Buffer& message, MonoTime sent_after) {
  auto [id, content] = placement::decode_forwarded(message);
  if (auto* call = std::get_if<placement::ForwardedCall>(&content))
    serve(from, id, call->partition, std::move(call->caller), std::move(call->action),
          call->basis_age ? std::optional(sent_after - *call->basis_age) : std::nullopt);
  else if (auto* outcome = std::get_if<Outcome>(&content))
    answered_(id, std::move(*outcome));
  else if (auto* back = std::get_if<placement::GiveBack>(&content))
    local_.give_back(back->partition, back->queue, std::move(back->handles));
  else if (std::holds_alternative<placement::Cancel>(content))
    cancel_receive(from, id);
  else if (std::holds_alternative<placement::UnknownCall>(content))
    answer(from, id,
           queue::unavailable_because(
               "the owner runs an older version that does not support the call"));
}

void Forwarder::serve(GatewayId from, CallId id, const PartitionId& partition, queue::Caller caller,
                      queue::Action action, std::optional<MonoTime> basis) {
  if (basis && local_.was_attached_after(partition, *basis))
    return loop_.defer([this, from, id, partition] {
      answer(from, id, queue::not_executed_because(to_string(partition) + " has just been opened"));
    });
  const auto client = std::holds_alternative<queue::ReceiveMessage>(action)
                          ? std::make_shared<Cancellation>()
                          : nullptr;
  auto call =
      local_.submit(partition, std::move(caller), std::move(action), client,
                    [this, from, id](Outcome outcome) { answer(from, id, std::move(outcome)); });
  if (client) receives_[{from, id}] = {partition, client, std::move(call), loop_.now()};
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
