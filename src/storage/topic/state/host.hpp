// Everything that the topics of one partition need from the outside world. All calls and callbacks
// happen on one thread, and no callback runs inside the call that takes it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/topic/message/message.hpp"
#include "storage/topic/state/counts.hpp"

namespace canopy::topic {

using queue::Millis;
using Task = std::function<void()>;
using OnOutcome = std::function<void(queue::Outcome)>;

// The result of trying to deliver one message.
struct Attempt {
  enum Verdict : std::uint8_t { delivered, retry, failed };
  Verdict verdict = delivered;
  std::string reason = {};
  std::optional<bool> is_durable = {};  // if the attempt has shown whether its group is
};
using OnAttempt = std::function<void(const Attempt&)>;
using OnAttempts = std::function<void(const std::vector<Attempt>&)>;  // one for each message

struct HttpPost {
  std::string url;
  std::vector<std::string> headers;  // "Name: value"
  Buffer body;
};

struct GroupBatch {
  std::string group;
  bool trusted = false;  // may use this peer's own right to publish
  std::vector<Delivery> deliveries;
  std::string subscription_arn;
  bool was_durable = false;
};

class Host {
 public:
  virtual Millis now() = 0;
  // The time that is known to have passed since `then`. Steps of the clock do not count.
  virtual Millis age(Millis then) { return now() - then; }
  virtual std::uint64_t entropy() = 0;  // good enough for secrets
  virtual void after(Millis delay, Task task) = 0;

  // Calls this partition's queues. Outcomes arrive in the order in which the actions took effect.
  virtual void call_local(const queue::AccountId& account, queue::Action action,
                          OnOutcome done) = 0;
  // Why this partition cannot take more data, or an empty string.
  virtual std::string storage_problem() = 0;
  // Calls whichever partition owns the action's queue.
  virtual void call_gateway(queue::Caller caller, queue::Action action, OnOutcome done) = 0;

  virtual void post(HttpPost request, OnAttempt done) = 0;
  // A batch without deliveries only looks the group up, and yields one attempt.
  virtual void publish(GroupBatch batch, OnAttempts done) = 0;
  // Adds the default creator if the name has none.
  virtual std::string full_group_name(const std::string& group) = 0;

  // The gateway's own URL. It is empty until the gateway listens.
  virtual std::string base_url() = 0;
  virtual void warn(const std::string& text) = 0;
  virtual void count(Count what, std::uint64_t amount) = 0;

 protected:
  ~Host() = default;
};

}  // namespace canopy::topic
