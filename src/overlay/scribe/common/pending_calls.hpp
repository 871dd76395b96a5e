// Calls to other peers that are repeated until they are answered or reach their deadline. Each has
// a nonce, which its answer repeats. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "base/find.hpp"
#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

// `Call` has a member `deadline`.
template <class Call>
class PendingCalls {
 public:
  std::uint32_t new_nonce() noexcept { return ++last_nonce_; }
  const std::map<std::uint32_t, Call>& all() const noexcept { return calls_; }
  MonoTime next_deadline() const { return timers_.next(); }

  // The caller sends the first attempt.
  Call& add(Environment& core, std::uint32_t nonce, Call call) {
    core.start_timer(timers_, nonce, core.now() + core.retry_interval());
    return calls_.emplace(nonce, std::move(call)).first->second;
  }

  Call* find(std::uint32_t nonce) { return find_mapped(calls_, nonce); }

  // The call must exist.
  Call take(std::uint32_t nonce) {
    timers_.cancel(nonce);
    return std::move(calls_.extract(nonce).mapped());
  }

  // Calls `repeat(call)` or `expire(nonce)` for each call that is due. Both may end any call.
  template <class Repeat, class Expire>
  void tick(const Environment& core, const Repeat& repeat, const Expire& expire) {
    for (const std::uint32_t nonce : timers_.take_due(core.now())) {
      Call* call = find(nonce);
      if (!call) continue;
      if (core.now() >= call->deadline) {
        expire(nonce);
        continue;
      }
      timers_.schedule(nonce, std::min(core.now() + core.retry_interval(), call->deadline));
      repeat(*call);
    }
  }

 private:
  std::map<std::uint32_t, Call> calls_;
  DeadlineSet<std::uint32_t> timers_;
  std::uint32_t last_nonce_ = 0;
};

}  // namespace canopy::scribe
