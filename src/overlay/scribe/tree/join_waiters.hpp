// The callers of Tree::join() that wait for the result, and the timeout of their wait.
//
// All callers for one group complete together, and share the timeout of the first. A group has a
// timeout only while it has callers. Completions run later, as upcalls.
//
// A part of Tree, which passes its Environment in to keep each node small. Not thread-safe.
#pragma once

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include <boost/system/error_code.hpp>

#include "overlay/scribe/common/environment.hpp"
#include "overlay/scribe/common/operations.hpp"

namespace canopy::scribe {

class JoinWaiters {
 public:
  void add(const Id& id, Completion done) { callers_[id].push_back(std::move(done)); }
  bool contains(const Id& id) const { return callers_.contains(id); }

  // Gives the result to all callers for the group, if it has any, and stops their timeout.
  void complete(Environment& core, const Id& id, boost::system::error_code error) {
    const auto waiting = callers_.find(id);
    if (waiting == callers_.end()) return;
    for (Completion& done : waiting->second) {
      core.upcalls.call([done = std::move(done), error] { done(error); });
    }
    callers_.erase(waiting);
    timeouts_.cancel(id);
  }

  // Starts the timeout of a group that has callers, unless it is already running.
  void start_timeout(Environment& core, const Id& id) {
    if (timeouts_.contains(id)) return;
    core.start_timer(timeouts_, id, core.now() + core.operation_time(core.config.join_timeout));
  }
  bool has_timeout(const Id& id) const { return timeouts_.contains(id); }

  // Makes a running timeout last at least until the next JOIN has been sent and answered.
  void extend_timeout(Environment& core, const Id& id) {
    const MonoTime retried = core.now() + core.config.join_retry_max + core.config.request_timeout;
    core.start_timer(timeouts_, id, std::max(timeouts_.deadline_of(id), retried));
  }

  // Returns the groups whose timeout has expired. Their callers still have to be completed.
  std::vector<Id> take_timed_out(MonoTime now) { return timeouts_.take_due(now); }
  MonoTime next_deadline() const { return timeouts_.next(); }

 private:
  DeadlineSet<Id> timeouts_;
  std::map<Id, std::vector<Completion>> callers_;
};

}  // namespace canopy::scribe
