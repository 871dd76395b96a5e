// The groups with routes whose root this peer is, and whose copies it has not waived yet.
//
// Before a root waives its copies, it *checks* that every peer has put its members of the group
// into the table. One check runs at a time, for all groups that have asked for one. Its result
// holds only at the moment when it ends. A group that is not waived then is tried again later. No
// I/O. Not thread-safe.
#pragma once

#include <set>
#include <utility>

#include "base/id.hpp"
#include "base/time.hpp"

namespace canopy::interest {

class PendingWaivers {
 public:
  // Returns false if the group is already waiting for the next check.
  bool request_check(const Id& group) { return unchecked_.insert(group).second; }
  bool needs_check() const noexcept { return !unchecked_.empty() && !is_checking_; }
  // Returns the groups for finish_check().
  std::set<Id> begin_check() {
    is_checking_ = true;
    return std::exchange(unchecked_, {});
  }
  // Calls `decide` for each group. is_checked() is true only during these calls.
  template <class Decide>
  void finish_check(const std::set<Id>& groups, const Decide& decide) {
    is_checking_ = false;
    checked_ = groups;
    for (const Id& group : groups) {
      unchecked_.erase(group);
      decide(group);
    }
    checked_.clear();
  }
  bool is_checked(const Id& group) const { return checked_.contains(group); }

  // All groups share one time for their next try. It is `never` until the caller sets it.
  void add_retry(const Id& group) { retries_.insert(group); }
  MonoTime retry_at() const noexcept { return retry_at_; }
  void set_retry_at(MonoTime time) noexcept { retry_at_ = time; }
  std::set<Id> take_retries(MonoTime now) {
    if (now < retry_at_) return {};
    retry_at_ = never;
    return std::exchange(retries_, {});
  }

 private:
  std::set<Id> unchecked_;
  std::set<Id> checked_;
  bool is_checking_ = false;
  std::set<Id> retries_;
  MonoTime retry_at_ = never;
};

}  // namespace canopy::interest
