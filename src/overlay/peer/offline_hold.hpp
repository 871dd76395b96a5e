// Keeps a transient node that has lost all its peers from confirming anything, because what it
// alone knows ends with it. Its publishes and their outcomes wait here, in order, until the ring is
// back. A node that founded its ring, or whose last peer said goodbye, is never offline.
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
  bool is_holding() const { return applies_ && (!held_.empty() || is_unsettled()); }
  void hold(std::size_t bytes, Duration timeout, Task task);
  void shut_down();

 private:
  struct Held {
    std::size_t bytes = 0;
    Task task;
  };

  bool is_unsettled() const;
  void review();
  void review_later();
  void finish(std::uint64_t number, errc error);

  const OperationContext& node_;
  bool applies_ = false;
  bool is_review_due_ = false;
  std::uint64_t evictions_ = 0;  // when this node last had a peer
  MonoTime merged_at_ = {};
  std::map<std::uint64_t, Held> held_;
  std::multimap<MonoTime, std::uint64_t> deadlines_;
  std::uint64_t last_number_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace canopy::node
