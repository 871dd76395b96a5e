// A call on its way to a partition, and helpers for its outcome.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "storage/partition/service.hpp"
#include "storage/placement/ownership.hpp"
#include "storage/placement/pools.hpp"

namespace canopy::routing {

namespace op = queue::op;
using gateway::make_call;
using gateway::receipt_handles;
using placement::GatewayAddress;
using placement::GatewayId;
using queue::ErrorCode;
using queue::Home;
using queue::Outcome;
using queue::PartitionId;
using queue::QueueName;

struct Request {
  queue::Caller caller;
  queue::Action action;
  std::shared_ptr<gateway::Call> client = {};  // only asked whether it is cancelled
  bool repeatable = false;                     // after an unknown outcome
  std::vector<queue::Action> prelude = {};     // facts that the partition needs for it
  MonoTime started = {};
  // If set, the request rests on what the database had at this time. A partition that was opened
  // later refuses it, because a failover may have lost that. Nobody repeats it but its author.
  std::optional<MonoTime> basis = {};
  bool in_order = false;  // the dispatcher does not retry it, because later calls would overtake it
  bool has_private_attempt = false;  // the router made the attempt id, so no client repeats it
};
using RequestPtr = std::shared_ptr<const Request>;

// Called exactly once, possibly within the call that takes it.
using Reply = std::function<void(Outcome)>;

RequestPtr operation(const QueueName& queue, const op::Any& what);
// An operation of the same kind as `kind`, whose content is one partition's successful `result`.
// The bytes pass unchanged, so they keep the fields that only later versions know.
RequestPtr relay(const QueueName& queue, const op::Any& kind, const Outcome& result);
RequestPtr based_on(MonoTime basis, Request request);

// The queue that an action is about. It is null for listings and move tasks.
const QueueName* queue_of(const queue::Action& action);
QueueName* queue_of(queue::Action& action);

// The hidden queue of a durable group, whose name is the group's id.
inline bool is_durable_log(const QueueName& name) { return name.region == "durable/groups"; }

// Whether an action or an operation is of one of these types.
template <class... T>
bool holds_any(const auto& value) {
  return (holds_alternative<T>(value) || ...);
}

bool failed_with(const Outcome& outcome, ErrorCode code);
std::string to_string(const PartitionId& partition);

// Calls `start` for each index, and then `done` with all outcomes in that order.
void gather(std::size_t count, const std::function<void(std::size_t, Reply)>& start,
            std::function<void(std::vector<Outcome>)> done);
// Null if all succeeded.
const Outcome* first_failure(const std::vector<Outcome>& outcomes);

// Stands for a client that routing itself can cancel.
class Cancellation final : public gateway::Call {
 public:
  bool cancelled() const noexcept override { return cancelled_; }
  void done(Outcome /*outcome*/) override {}
  void cancel() { cancelled_ = true; }

 private:
  std::atomic<bool> cancelled_ = false;
};

}  // namespace canopy::routing
