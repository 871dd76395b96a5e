#include "storage/dispatch/local_partitions.hpp"

namespace canopy::routing {

namespace {

bool proves_commit(const Outcome& outcome) {
  return outcome && (holds_alternative<queue::Sent>(*outcome) ||
                     holds_alternative<queue::SendMessageBatchResult>(*outcome));
}

}  // namespace

class LocalPartitions::LeasedCall final : public gateway::Call,
                                          public std::enable_shared_from_this<LeasedCall> {
 public:
  bool cancelled() const noexcept override { return client && client->cancelled(); }

  void done(Outcome outcome) override {
    const bool valid = !has_lease || (*has_lease)() || proves_commit(outcome);
    mailbox->post_always(
        [self = shared_from_this(), valid, outcome = std::move(outcome)]() mutable {
          if (valid) return self->reply(std::move(outcome));
          if (self->give_back) self->give_back(std::move(outcome));
          self->reply(queue::unavailable_because("the owner's lease on the partition has expired"));
        });
  }

  std::shared_ptr<node::Mailbox> mailbox;
  std::shared_ptr<const HasLease> has_lease;
  std::shared_ptr<gateway::Call> client;
  Reply reply;
  Reply give_back;
};

void LocalPartitions::attach(const PartitionId& id, gateway::Service& service, HasLease has_lease) {
  flush();
  served_[id] = {&service, std::make_shared<const HasLease>(std::move(has_lease)), {}, loop_.now()};
}

void LocalPartitions::detach(const PartitionId& id) {
  flush();
  served_.erase(id);
}

bool LocalPartitions::serves(const PartitionId& id) const {
  const auto found = served_.find(id);
  return found != served_.end() && (*found->second.has_lease)();
}

bool LocalPartitions::was_attached_after(const PartitionId& id, MonoTime time) const {
  const auto found = served_.find(id);
  return found != served_.end() && found->second.attached > time;
}

std::string LocalPartitions::problem() const {
  for (const auto& [id, served] : served_)
    if (std::string text = served.service->problem(); !text.empty()) return text;
  return {};
}

std::shared_ptr<gateway::Call> LocalPartitions::submit(const PartitionId& id, queue::Caller caller,
                                                       queue::Action action,
                                                       std::shared_ptr<gateway::Call> client,
                                                       Reply reply) {
  auto call = std::make_shared<LeasedCall>();
  call->mailbox = loop_.mailbox();
  call->client = std::move(client);
  call->reply = std::move(reply);
  const auto* extension = get_if<queue::ExtensionCall>(&action);
  if (!serves(id)) {
    call->done(queue::not_executed_because(to_string(id) +
                                           " is changing its owner, or its database is away"));
  } else if (extension != nullptr && handlers_.contains(extension->extension)) {
    call->done(handlers_.at(extension->extension)(*extension));
  } else {
    Served& served = served_.at(id);
    call->has_lease = served.has_lease;
    if (const auto* receive = get_if<queue::ReceiveMessage>(&action))
      call->give_back = [this, id, name = receive->queue](const Outcome& outcome) {
        give_back(id, name, receipt_handles(outcome));
      };
    served.asks.push_back({std::move(caller), std::move(action), call});
    if (!std::exchange(flush_due_, true)) loop_.defer([this] { flush(); });
  }
  return call;
}

void LocalPartitions::flush() {
  flush_due_ = false;
  for (auto& [id, served] : served_) {
    if (!served.asks.empty()) served.service->call_all(served.asks);
    served.asks.clear();
  }
}

void LocalPartitions::cancel(const PartitionId& id, const std::shared_ptr<gateway::Call>& call) {
  flush();
  if (const auto found = served_.find(id); found != served_.end())
    found->second.service->cancelled(call);
}

void LocalPartitions::give_back(const PartitionId& id, const QueueName& queue,
                                std::vector<std::string> handles) {
  flush();
  if (const auto found = served_.find(id); found != served_.end() && !handles.empty())
    found->second.service->give_back(queue, std::move(handles));
}

}  // namespace canopy::routing
