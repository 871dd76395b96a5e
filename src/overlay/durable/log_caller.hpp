// What a transfer needs to reach a log. No completion or task runs within the call.
#pragma once

#include "base/id.hpp"
#include "base/quota.hpp"
#include "base/time.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

class LogCaller {
 public:
  // Retries, and completes within about 20 s. Besides the log's own errors: no_storage (it had no
  // effect), timed_out (it may have), unsupported (the group is not durable), no_such_group,
  // shutting_down.
  virtual void call(Call call, OnAnswer done) = 0;
  // Makes one attempt, at the gateway that is known to serve the log. After any error, the call may
  // or may not have had an effect.
  virtual void call_once(Call call, OnAnswer done) = 0;

  // Of the link to the log's gateway; zero if that is unknown or this node.
  virtual Duration round_trip(const Id& group) = 0;
  // What a busy publisher asks of the gateway.
  virtual Call::Keep keep_for(const Id& /*group*/) { return Call::YES; }
  // Shared by the windows of all transfers. One call of each transfer needs no room in it.
  virtual Quota& budget() = 0;

  virtual MonoTime now() const = 0;
  virtual void after(Duration delay, std::function<void()> task) = 0;

 protected:
  ~LogCaller() = default;
};

}  // namespace canopy::durable
