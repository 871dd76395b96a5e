// Keeps a transient node that has lost all its peers from confirming anything, because what it
// alone knows ends with it. Its publishes and their outcomes wait here, in order, until the ring is
// back. A node that founded its ring, or whose last peer said goodbye, is never offline.
//
// Publishes also wait here while the bridges of a starting gateway join their groups.
#pragma once

#include <map>

#include "overlay/peer/operation_context.hpp"

namespace canopy::node {

class OfflineHold {
 public:
  // Gets errc{} when the ring is back, or else timed_out, queue_full or shutting_down.
  using Task = std::function<void(errc)>;

  explicit OfflineHold(const OperationContext& node) : node_(node) {}

  void activated();
  void after_input();
  bool is_offline() const;

  // Whether a new publish must be held.
  bool is_holding() const { return !held_.empty() || must_wait(); }
  // Holds publishes until resume(), but no longer than `time_max` from the first one.
  void pause(Duration time_max) { pause_max_ = time_max; }
  void resume();
  void hold(std::size_t bytes, Duration timeout, Task task);
  void shut_down();

 private:
  struct Held {
    std::size_t bytes = 0;
    Task task;
  };

  bool must_wait() const { return pause_max_ != Duration() || (applies_ && is_unsettled()); }
  bool is_unsettled() const;
  void release();
  void review();
  void review_later();
  void finish(std::uint64_t number, errc error);

  const OperationContext& node_;
  bool applies_ = false;
  bool is_review_due_ = false;
  std::uint64_t evictions_ = 0;  // when this node last had a peer
  MonoTime merged_at_ = {};
  Duration pause_max_ = {};  // zero unless paused
  MonoTime pause_end_ = never;
  std::map<std::uint64_t, Held> held_;
  std::multimap<MonoTime, std::uint64_t> deadlines_;
  std::uint64_t last_number_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::node
