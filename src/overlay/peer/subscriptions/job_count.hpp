// Counts the jobs of one subscription against JoinOptions::prefetch. A job counts while it is
// queued, and again from when the subscriber takes it until it has finished it. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>

namespace canopy::detail {

class JobCount {
 public:
  void enqueue(std::uint64_t count) noexcept { queued_ += count; }
  // The jobs have left the queue, whether they were taken, dropped or withdrawn.
  void dequeue(std::uint64_t count) noexcept { queued_ -= count; }
  // The subscriber has got these jobs. They may have bypassed the queue.
  void start(std::uint64_t count) noexcept { running_ += count; }
  // Finishes up to `count` running jobs, and returns whether there were any.
  bool finish(std::uint64_t count) noexcept {
    const std::uint64_t finished = std::min(count, running_);
    running_ -= finished;
    return finished != 0;
  }

  std::uint64_t running() const noexcept { return running_; }
  // How many more jobs the subscriber wants now. A `prefetch` of 0 means no limit.
  std::uint64_t room(std::uint64_t prefetch) const noexcept {
    return prefetch == 0 ? UINT64_MAX : prefetch - std::min(prefetch, queued_ + running_);
  }

 private:
  std::uint64_t queued_ = 0;
  std::uint64_t running_ = 0;
};

}  // namespace canopy::detail
