// The progress that a client reports, and the subscriptions that wait for it. Thread-safe.
#pragma once

#include <mutex>
#include <set>

#include "overlay/peer/subscriptions/client_progress.hpp"

namespace canopy::clients {

class ReportedProgress final : public detail::ClientProgress {
 public:
  void watch(const std::shared_ptr<detail::RoomSignal>& signal) override {
    if (prefetch == 0) return;
    const std::lock_guard lock(mutex_);
    watchers_.insert(signal);
  }
  void unwatch(const std::shared_ptr<detail::RoomSignal>& signal) override {
    const std::lock_guard lock(mutex_);
    watchers_.erase(signal);
  }
  void processed_anycasts(std::uint32_t count) {
    if (count == 0) return;
    release_anycasts(count);
    const std::lock_guard lock(mutex_);
    for (const auto& signal : std::exchange(watchers_, {})) signal->raise();
  }

 private:
  std::mutex mutex_;
  std::set<std::shared_ptr<detail::RoomSignal>> watchers_;
};

}  // namespace canopy::clients
