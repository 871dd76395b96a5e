#include "overlay/peer/offline_hold.hpp"

namespace canopy::node {

void OfflineHold::activated() {
  const pastry::Pastry& ring = node_.peer.pastry();
  applies_ = is_transient(node_.peers[ring.self()]) && !ring.leaf_set().empty();
}

void OfflineHold::after_input() {
  if (!applies_) return;
  const pastry::Pastry& ring = node_.peer.pastry();
  if (!ring.leaf_set().empty()) evictions_ = ring.counters().evictions;
  // Until the rings have merged, this node may still be the root of every group.
  if (is_offline()) merged_at_ = node_.host.now() + 2 * node_.scribe().config().heartbeat_interval;
}

void OfflineHold::set_current() {
  is_current_ = true;
  release();
}

bool OfflineHold::is_offline() const {
  const pastry::Pastry& ring = node_.peer.pastry();
  return applies_ && ring.leaf_set().empty() && ring.counters().evictions != evictions_;
}

// Peers fall silent some seconds before they are evicted, so publishes already wait while the node
// is isolated.
bool OfflineHold::is_unsettled() const {
  const pastry::Pastry& ring = node_.peer.pastry();
  if (ring.leaf_set().empty()) return is_offline();
  return ring.is_isolated() || node_.host.now() < merged_at_;
}

void OfflineHold::hold(std::size_t bytes, Duration timeout, Task task) {
  constexpr std::size_t task_bytes = 1024;  // Each task is charged this beside its messages.
  if (node_.is_stopping()) return task(errc::shutting_down);
  // Outcomes have no bytes, and are limited by the publishes that were in flight.
  if (bytes != 0 && bytes_ >= node_.scribe().config().pending_bytes_max / 2)
    return task(errc::queue_full);
  if (pause_max_ != Duration()) pause_end_ = std::min(pause_end_, node_.host.now() + pause_max_);
  bytes_ += bytes + task_bytes;
  ++last_number_;
  held_[last_number_] = {bytes + task_bytes, std::move(task)};
  deadlines_.emplace(node_.host.now() + timeout, last_number_);
  review_later();
}

void OfflineHold::review_later() {
  if (held_.empty() || is_review_scheduled_) return;
  is_review_scheduled_ = true;
  node_.host.after(node_.scribe().config().heartbeat_interval / 10, [this] { review(); });
}

void OfflineHold::review() {
  is_review_scheduled_ = false;
  while (!deadlines_.empty() && deadlines_.begin()->first <= node_.host.now()) {
    const std::uint64_t number = deadlines_.begin()->second;
    deadlines_.erase(deadlines_.begin());
    finish(number, errc::timed_out);
  }
  if (node_.host.now() >= pause_end_) {
    resume();
  } else {
    release();
  }
  review_later();
}

void OfflineHold::resume() {
  pause_max_ = {};
  pause_end_ = never;
  release();
}

void OfflineHold::release() {
  while (!held_.empty() && !must_wait()) finish(held_.begin()->first, {});
  if (held_.empty()) deadlines_.clear();
}

void OfflineHold::finish(std::uint64_t number, errc error) {
  const auto entry = held_.extract(number);
  if (!entry) return;
  bytes_ -= entry.mapped().bytes;
  entry.mapped().task(error);
}

void OfflineHold::shut_down() {
  while (!held_.empty()) finish(held_.begin()->first, errc::shutting_down);
}

}  // namespace canopy::node
