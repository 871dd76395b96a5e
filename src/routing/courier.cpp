#include "routing/courier.hpp"

namespace canopy::routing {

namespace {

constexpr Duration courier_pause = std::chrono::milliseconds(250);

// The partition asks again if these calls fail.
void ignore_outcome(const Outcome& /*outcome*/) {}

}  // namespace

Reply Courier::while_alive(Reply reply) {
  return [weak = weak_from_this(), reply = std::move(reply)](Outcome outcome) {
    if (!weak.expired()) reply(std::move(outcome));
  };
}

void Courier::after_pause(Loop::Task task) {
  loop_.after(courier_pause, [weak = weak_from_this(), task = std::move(task)] {
    if (!weak.expired()) task();
  });
}

// This bypasses the lease check, which could drop an answer that is given only once.
void Courier::poll() {
  const Reply answered = while_alive([this](const Outcome& outcome) {
    const auto work = op::result<op::Work>(outcome);
    if (!work) return after_pause([this] { poll(); });
    take(*work);
    poll();
  });
  service_.call(queue::Caller::local_root({}), op::call({}, op::Poll{}),
                make_call([mailbox = loop_.mailbox(), answered](const Outcome& outcome) {
                  mailbox->post_always([answered, outcome] { answered(outcome); });
                }));
}

void Courier::take(const op::Work& work) {
  for (const QueueName& target : work.export_targets)
    if (carrying_.insert_or_assign(target, true).second) carry(target);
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
    dispatcher_.send(arrival.source, operation(arrival.name, op::Resolve{arrival.session}),
                     while_alive([this, arrival](const Outcome& outcome) {
                       if (const auto committed = op::result<bool>(outcome))
                         dispatcher_.send(
                             partition_,
                             operation(arrival.name, op::EndArrival{arrival.session, *committed}),
                             ignore_outcome);
                     }));
}

void Courier::carry(const QueueName& target) {
  carrying_[target] = false;
  dispatcher_.send(partition_, operation(target, op::ReadExports{}),
                   while_alive([this, target](const Outcome& outcome) {
                     const auto window = op::result<op::Import>(outcome);
                     if (!window) return after_pause([this, target] { carry(target); });
                     if (!window->messages.empty()) return deliver(target, *window);
                     if (carrying_[target]) return carry(target);
                     carrying_.erase(target);
                   }));
}

void Courier::deliver(const QueueName& target, const op::Import& window) {
  op::AcknowledgeExports done;
  for (const op::ExportedMessage& message : window.messages)
    done.sequences.push_back(message.sequence);
  locator_.send(target, operation(target, window),
                while_alive([this, target, done](const Outcome& outcome) mutable {
                  done.undeliverable = failed_with(outcome, ErrorCode::queue_does_not_exist);
                  if (!outcome && !done.undeliverable)
                    return after_pause([this, target] { carry(target); });
                  dispatcher_.send(partition_, operation(target, done),
                                   while_alive([this, target](const Outcome&) { carry(target); }));
                }));
}

}  // namespace canopy::routing
