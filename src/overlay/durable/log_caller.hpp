// The interface through which an Appender or a ReadAhead reaches a log. Client implements it. No
// completion or task runs within the call.
#pragma once

#include "base/id.hpp"
#include "base/quota.hpp"
#include "base/time.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

class LogCaller {
 public:
  // Retries, and completes within about 20 s, or 25 s for an append. Besides the log's own errors,
  // it can fail with no_storage (the call had no effect), timed_out (it may have had one),
  // unsupported (the group is not durable), no_such_group and shutting_down.
  virtual void call(Call call, OnAnswer done) = 0;
  // Makes one attempt, at the gateway that is known to serve the log. After any error, the call may
  // or may not have had an effect.
  virtual void call_once(Call call, OnAnswer done) = 0;

  // The round trip to the log's gateway. It is zero if the gateway is unknown, or is this node.
  virtual Duration round_trip(const Id& group) = 0;
  // What a busy publisher asks of the gateway.
  virtual Call::Keep keep_for(const Id& /*group*/) { return Call::YES; }
  // The windows of all transfers share this budget. One call of each transfer needs no room in it.
  virtual Quota& budget() = 0;

  virtual MonoTime now() const = 0;
  virtual void after(Duration delay, std::function<void()> task) = 0;

 protected:
  ~LogCaller() = default;
};

}  // namespace canopy::durable
