// Keeps a transient node that has lost all its peers from confirming anything, because what it
// alone knows ends with it. Its publishes and their outcomes wait here, in order, until the ring is
// back. A node that founded its ring, or whose last peer said goodbye, is never offline.
//
// Publishes also wait here until the peer is current (names/name_sync.hpp), and while the bridges
// of a starting gateway join their groups.
// For the overlay's thread.
#pragma once

#include <map>

#include "overlay/peer/common/operation_context.hpp"

namespace canopy::node {

class OfflineHold {
 public:
  // Gets errc{} when the ring is back, or else timed_out, queue_full or shutting_down.
  using Task = std::function<void(errc)>;

  explicit OfflineHold(const OperationContext& node) : node_(node) {}

  // The peer calls these when it has joined the ring, and after each input.
  void activated();
  void after_input();
  // Whether the node is transient, and has lost its last peer by eviction.
  bool is_offline() const;

  void set_current();
  bool is_current() const noexcept { return is_current_; }

  // Whether a new publish must be held. It must also wait behind earlier ones, to keep the order.
  bool is_holding() const { return !held_.empty() || must_wait(); }
  // Holds publishes until resume(), but no longer than `time_max` from the first one.
  void pause(Duration time_max) { pause_max_ = time_max; }
  void resume();
  // Runs the task once. A refusal runs it within this call. `bytes` is 0 for an outcome.
  void hold(std::size_t bytes, Duration timeout, Task task);
  // Fails all held tasks with shutting_down.
  void shut_down();

 private:
  struct Held {
    std::size_t bytes = 0;
    Task task;
  };

  bool must_wait() const {
    return !is_current_ || pause_max_ != Duration() || (applies_ && is_unsettled());
  }
  bool is_unsettled() const;
  void release();
  void review();
  void review_later();
  void finish(std::uint64_t number, errc error);

  const OperationContext& node_;
  bool applies_ = false;  // The node is transient, and had peers when it became active.
  bool is_current_ = false;
  bool is_review_scheduled_ = false;
  std::uint64_t evictions_ = 0;  // Pastry's counter when this node last had a peer
  MonoTime merged_at_ = {};      // After an outage, the rings are taken to have merged by then.
  Duration pause_max_ = {};      // zero unless paused
  MonoTime pause_end_ = never;   // The first task that is held during a pause sets it.
  std::map<std::uint64_t, Held> held_;  // by a number that gives their order
  // The timeouts of those numbers. An entry may outlast its task.
  std::multimap<MonoTime, std::uint64_t> deadlines_;
  std::uint64_t last_number_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::node
