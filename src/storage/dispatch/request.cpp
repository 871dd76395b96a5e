#include "storage/dispatch/request.hpp"

namespace canopy::routing {

namespace {

RequestPtr operation_request(const QueueName& queue, const op::Any& kind, queue::Action call) {
  const bool once =
      holds_any<op::BeginCopy, op::ReadCopy, op::Freeze, op::Commit, op::BeginArrival, op::Copy>(
          kind);
  return std::make_shared<Request>(
      Request{queue::Caller::local_root(queue.account), std::move(call), nullptr, !once});
}

}  // namespace

RequestPtr operation(const QueueName& queue, const op::Any& what) {
  return operation_request(queue, what, op::call(queue, what));
}

RequestPtr relay(const QueueName& queue, const op::Any& kind, const Outcome& result) {
  std::string body = queue::pack(kind.index());
  body += get<queue::ExtensionResult>(*result).bodies.at(0).view();
  return operation_request(
      queue, kind,
      queue::ExtensionCall{std::string(op::extension), queue, queue::buffer_from(std::move(body))});
}

RequestPtr based_on(MonoTime basis, Request request) {
  request.basis = basis;
  return std::make_shared<const Request>(std::move(request));
}

QueueName* queue_of(queue::Action& action) {
  return visit(
      [](auto& typed) -> QueueName* {
        if constexpr (requires { typed.queue.name; }) return &typed.queue;
        if constexpr (requires { typed.bridge; }) return &typed.bridge.queue;
        return nullptr;
      },
      action);
}

const QueueName* queue_of(const queue::Action& action) {
  return queue_of(const_cast<queue::Action&>(action));
}

bool failed_with(const Outcome& outcome, ErrorCode code) {
  return outcome.has_error() && outcome.error().code == code;
}

std::string to_string(const PartitionId& partition) {
  if (placement::is_embedded(partition.pool)) return "the store of " + partition.pool;
  return "partition " + std::to_string(partition.index) + " of the pool " + partition.pool;
}

void gather(std::size_t count, const std::function<void(std::size_t, Reply)>& start,
            std::function<void(std::vector<Outcome>)> done) {
  if (count == 0) return done({});
  struct Gathering {
    std::vector<Outcome> outcomes;
    std::size_t left;
    std::function<void(std::vector<Outcome>)> done;
  };
  const auto all =
      std::make_shared<Gathering>(Gathering{std::vector<Outcome>(count), count, std::move(done)});
  for (std::size_t index = 0; index < count; ++index)
    start(index, [all, index](Outcome outcome) {
      all->outcomes[index] = std::move(outcome);
      if (--all->left == 0) all->done(std::move(all->outcomes));
    });
}

const Outcome* first_failure(const std::vector<Outcome>& outcomes) {
  for (const Outcome& outcome : outcomes)
    if (outcome.has_error()) return &outcome;
  return nullptr;
}

}  // namespace canopy::routing
