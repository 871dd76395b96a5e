// Puts the definitions of groups that this node keeps on disk, a batch at a time, the
// newest of each; while the disk refuses, again after growing pauses. Says so once,
// and once more when it works again.
//
// The latest changes go first. A failover gives thousands of groups a new epoch, and a caller's
// change would time out behind those.
//
// On the overlay's thread; the timers must outlive it.
#pragma once

#include <cerrno>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <boost/system/error_code.hpp>

#include "base/backoff.hpp"
#include "base/time.hpp"
#include "io/timer_queue.hpp"
#include "node/disk/group_files.hpp"

namespace canopy::node {

class GroupRecord {
 public:
  // Tries once, then calls `kept` on the overlay's thread.
  using Keep = std::function<void(std::vector<GroupFiles::Change> changes,
                                  std::function<void(boost::system::error_code)> kept)>;
  // The state is on disk.
  using Written = std::function<void(const wire::GroupState& state)>;

  // `name`: this node's, for the log.
  GroupRecord(std::string name, TimerQueue& timers, Keep keep, Written written);
  ~GroupRecord() { timers_.cancel(retry_); }
  GroupRecord(const GroupRecord&) = delete;
  GroupRecord& operator=(const GroupRecord&) = delete;

  void keep(const wire::GroupState& state);
  void forget(const Id& id);

  std::uint64_t failures() const noexcept { return failures_; }  // tries, since the start
  // Whether the last try failed for lack of space.
  bool is_full() const noexcept { return error_.value() == ENOSPC || error_.value() == EDQUOT; }

 private:
  // Each group is a file with its own sync, and the node's other writes wait for a whole batch.
  static constexpr std::size_t batch_max = 32;

  void change(const Id& id, std::optional<wire::GroupState> state);
  void write();
  void tried(boost::system::error_code error);

  const std::string name_;
  TimerQueue& timers_;
  const Keep keep_;
  const Written written_;
  std::list<GroupFiles::Change> waiting_;  // The latest is first.
  std::map<Id, std::list<GroupFiles::Change>::iterator> waiting_by_id_;
  std::vector<GroupFiles::Change> under_way_;
  TimerQueue::Entry retry_ = TimerQueue::none;
  store::Backoff backoff_{std::chrono::seconds(1), std::chrono::seconds(60)};
  boost::system::error_code error_;  // of the last try
  std::uint64_t failures_ = 0;
};

}  // namespace canopy::node
