#include "storage/dispatch/copy_stream.hpp"

#include "storage/dispatch/migrator.hpp"

namespace canopy::routing {

namespace {

// A step has about 1 MiB of the queue, and up to 4 MiB of changes.
constexpr std::size_t copy_steps_max = 12;

// Returns false if the call was not executed. Throws for any other failure.
bool was_executed(const Outcome& outcome) {
  if (!outcome && !outcome.error().not_executed) throw CommandFailed(outcome.error());
  return outcome.has_value();
}

}  // namespace

// Belongs to the loop.
struct CopyStream::Answers {
  using Answer = std::pair<std::shared_ptr<Call>, Outcome>;

  void hand_over() {
    if (!waiter || ready.empty()) return;
    std::exchange(waiter, nullptr)(std::move(ready.front()));
    ready.pop_front();
  }

  std::deque<Answer> ready;
  std::function<void(Answer)> waiter;
};

CopyStream::CopyStream(Loop& loop, Dispatcher& dispatcher, Route route, Copied copied)
    : loop_(loop),
      dispatcher_(dispatcher),
      route_(std::move(route)),
      copied_(std::move(copied)),
      answers_(std::make_shared<Answers>()),
      window_(1, copy_steps_max) {}

std::vector<Outcome> CopyStream::run() {
  const RequestPtr read = operation(route_.name, op::ReadCopy{route_.session});
  const auto in_flight = [this] { return reading_.size() + writing_.size(); };
  while (!ending_ || in_flight() != 0) {
    while (!ending_ && in_flight() < window_.size())
      reading_.push_back({{loop_.now(), in_flight() + 1}, start(route_.source, *read)});
    await_answer();
    for (; !reading_.empty() && reading_.front().read->outcome; reading_.pop_front())
      on_read(reading_.front());
    for (; !writing_.empty() && writing_.front().write->outcome; writing_.pop_front())
      on_written(writing_.front());
  }
  return std::move(unapplied_);
}

std::shared_ptr<CopyStream::Call> CopyStream::start(const PartitionId& partition, Request request) {
  request.in_order = true;
  auto call = std::make_shared<Call>();
  loop_.post([&dispatcher = dispatcher_, answers = answers_, call, partition,
              shared = std::make_shared<const Request>(std::move(request))] {
    dispatcher.send(partition, shared, [answers, call](Outcome outcome) {
      answers->ready.emplace_back(call, std::move(outcome));
      answers->hand_over();
    });
  });
  return call;
}

void CopyStream::await_answer() {
  auto [call, outcome] = loop_.await<Answers::Answer>([answers = answers_](const auto& done) {
    answers->waiter = done;
    answers->hand_over();
  });
  call->outcome = std::move(outcome);
}

void CopyStream::on_read(Step step) {
  const Outcome& read = step.read->outcome.value();
  if (!was_executed(read)) {
    ending_ = true;
    return;
  }
  const op::Copy copy = op::result<op::Copy>(read).value();
  ending_ |= copy.caught_up;
  step.messages = copy.messages;
  const auto has_failed = [](const Step& earlier) {
    return earlier.write->outcome && earlier.write->outcome->has_error();
  };
  if (unapplied_.empty() && std::ranges::none_of(writing_, has_failed))
    step.write = start(route_.target, *relay(route_.name, op::Copy{}, read));
  else
    step.write = std::make_shared<Call>(Call{queue::not_executed_because("a step is missing")});
  writing_.push_back(std::move(step));
}

void CopyStream::on_written(const Step& step) {
  if (!was_executed(step.write->outcome.value())) {
    ending_ = true;
    unapplied_.push_back(step.read->outcome.value());
    return;
  }
  if (!unapplied_.empty())
    throw CommandFailed(queue::unavailable_because("the migration was interrupted"));
  window_.acknowledged(step.mark, 1, loop_.now());
  copied_(step.messages);
}

}  // namespace canopy::routing
