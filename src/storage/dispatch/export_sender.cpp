#include "storage/dispatch/export_sender.hpp"

namespace canopy::routing {

namespace {

constexpr Duration export_pause = std::chrono::milliseconds(250);

// The partition asks again if these calls fail.
void ignore_outcome(const Outcome& /*outcome*/) {}

}  // namespace

Reply ExportSender::while_alive(Reply reply) {
  return [weak = weak_from_this(), reply = std::move(reply)](Outcome outcome) {
    if (!weak.expired()) reply(std::move(outcome));
  };
}

void ExportSender::after_pause(Loop::Task task) {
  loop_.after(export_pause, [weak = weak_from_this(), task = std::move(task)] {
    if (!weak.expired()) task();
  });
}

// This bypasses the dispatcher, whose lease check could drop an answer that is given only once.
// Its retries could also reach a later owner. The database may have gone back in between, and no
// longer contain what another partition has confirmed to this one.
void ExportSender::call_own(const QueueName& name, const op::Any& what, Reply reply) {
  service_.call(queue::Caller::local_root(name.account), op::call(name, what),
                make_call([mailbox = loop_.mailbox(),
                           answered = while_alive(std::move(reply))](const Outcome& outcome) {
                  mailbox->post_always([answered, outcome] { answered(outcome); });
                }));
}

void ExportSender::poll() {
  call_own({}, op::Poll{}, [this](const Outcome& outcome) {
    const auto work = op::result<op::Work>(outcome);
    if (!work) return after_pause([this] { poll(); });
    take(*work);
    poll();
  });
}

void ExportSender::take(const op::Work& work) {
  for (const QueueName& target : work.export_targets)
    if (carrying_.insert_or_assign(target, true).second) acknowledge(target, {});
  for (const QueueName& name : work.wanted_facts)
    locator_.send(name, operation(name, op::Describe{}),
                  while_alive([this, name](const Outcome& outcome) {
                    if (outcome || failed_with(outcome, ErrorCode::queue_does_not_exist))
                      dispatcher_.send(
                          partition_,
                          operation(name, op::Learn{op::result<std::string>(outcome).value_or("")}),
                          ignore_outcome);
                  }));
  for (const op::StalledArrival& arrival : work.arrivals)
    dispatcher_.send(
        arrival.source, operation(arrival.name, op::Resolve{arrival.session}),
        while_alive([this, arrival](const Outcome& outcome) {
          if (const auto committed = op::result<bool>(outcome))
            call_own(arrival.name, op::EndArrival{arrival.session, *committed}, ignore_outcome);
        }));
}

// A target drops messages that are older than those it has. A window must therefore not reach it
// if a failover has undone the delivery of the one before. Each window rests on a commit of this
// partition, if need be that of an empty acknowledgement.
void ExportSender::acknowledge(const QueueName& target, const op::AcknowledgeExports& done) {
  call_own(target, done, [this, target, basis = loop_.now()](const Outcome& outcome) {
    if (!outcome) return start_again(target);
    carry(target, basis);
  });
}

void ExportSender::start_again(const QueueName& target) {
  after_pause([this, target] { acknowledge(target, {}); });
}

void ExportSender::carry(const QueueName& target, MonoTime basis) {
  carrying_[target] = false;
  call_own(target, op::ReadExports{}, [this, target, basis](const Outcome& outcome) {
    const auto window = op::result<op::Import>(outcome);
    if (!window) return start_again(target);
    if (!window->messages.empty())
      return deliver(target, *window, based_on(basis, *relay(target, op::Import{}, outcome)));
    if (carrying_[target]) return carry(target, basis);
    carrying_.erase(target);
  });
}

void ExportSender::deliver(const QueueName& target, const op::Import& window, RequestPtr import) {
  op::AcknowledgeExports done;
  for (const op::ExportedMessage& message : window.messages)
    done.sequences.push_back(message.sequence);
  locator_.send(target, std::move(import),
                while_alive([this, target, done](const Outcome& outcome) mutable {
                  done.undeliverable = failed_with(outcome, ErrorCode::queue_does_not_exist);
                  if (!outcome && !done.undeliverable) return start_again(target);
                  acknowledge(target, done);
                }));
}

}  // namespace canopy::routing
