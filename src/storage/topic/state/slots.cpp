#include "storage/topic/state/slots.hpp"

namespace canopy::topic {

void Slots::acquire(std::function<void(const Slot&)> granted) {
  waiting_.push_back(std::move(granted));
  schedule();
}

void Slots::set_paused(bool paused) {
  paused_ = paused;
  schedule();
}

Slot Slots::take() {
  ++used_;
  return {this, lifetime_.guard([](Slots* slots) {
            --slots->used_;
            slots->schedule();
          })};
}

void Slots::schedule() {
  if (waiting_.empty() || std::exchange(scheduled_, true)) return;
  host_.after(0, lifetime_.guard([this] {
    while (!paused_ && used_ < capacity_ && !waiting_.empty()) {
      const auto granted = std::move(waiting_.front());
      waiting_.pop_front();
      granted(take());
    }
    scheduled_ = false;
  }));
}

}  // namespace canopy::topic
