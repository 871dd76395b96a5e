// Carries calls to the gateway that serves a partition, and serves the calls of other gateways.
// A call to this gateway takes the same path, without being encoded.
#pragma once

#include "storage/dispatch/local_partitions.hpp"
#include "storage/dispatch/sent_receipts.hpp"
#include "storage/placement/channel.hpp"

namespace canopy::routing {

class Forwarder {
 public:
  // Call 0 wants no answer.
  using CallId = std::uint64_t;
  using Answered = std::function<void(CallId call, Outcome outcome)>;

  Forwarder(Loop& loop, LocalPartitions& local, GatewayId self, std::string secret,
            placement::Channel::Send send);

  GatewayId self() const { return self_; }
  placement::Channel& channel() { return channel_; }
  void on_answer(Answered answered) { answered_ = std::move(answered); }

  // The answer never comes within the call, and may not come at all.
  void call(GatewayId to, CallId id, const PartitionId& partition, const queue::Caller& caller,
            const queue::Action& action, std::optional<MonoTime> basis = {});
  void cancel(GatewayId to, CallId id);
  // Cancels a receive, and has the owner give its messages back if it has already answered.
  void withdraw(GatewayId to, CallId id);
  void give_back(GatewayId to, const PartitionId& partition, const QueueName& queue,
                 std::vector<std::string> handles);

  std::uint64_t forwarded() const { return forwarded_; }

 private:
  struct Receive {
    PartitionId partition;
    std::shared_ptr<Cancellation> client;
    std::shared_ptr<gateway::Call> call;
    MonoTime started;
    QueueName queue;  // only if another gateway has asked
  };
  struct Withdrawals {
    std::vector<CallId> calls;  // at most those that were under way
    MonoTime expiry;
  };

  void post(GatewayId to, const std::string& message);
  void deliver(GatewayId from, const Buffer& message, MonoTime sent_after);
  void serve(GatewayId from, CallId id, const PartitionId& partition, queue::Caller caller,
             queue::Action action, std::optional<MonoTime> basis);
  void answer(GatewayId to, CallId id, Outcome outcome);
  void cancel_receive(GatewayId from, CallId id);
  void cancel_orphans();
  void take_back(GatewayId from, CallId id);
  void repeat_withdrawals();

  Loop& loop_;
  LocalPartitions& local_;
  const GatewayId self_;
  placement::Channel channel_;
  Answered answered_;
  std::map<std::pair<GatewayId, CallId>, Receive> receives_;  // being served
  SentReceipts sent_;
  std::map<GatewayId, Withdrawals> withdrawals_;  // for gateways that cannot be reached
  bool flush_due_ = false;
  std::uint64_t forwarded_ = 0;
};

}  // namespace canopy::routing
