#include "storage/topic/delivery/outbox.hpp"

#include <algorithm>

namespace canopy::topic {

Outbox::Outbox(Topic& topic, std::uint64_t id, Slots& slots, Settle settle)
    : topic_(topic),
      slots_(slots),
      backlog_(topic, id, [this] { poll(); }),
      settle_(std::move(settle)) {}

void Outbox::poll() {
  const auto due = backlog_.next_due();
  if (starting_ || !due || !has_capacity()) return;
  const Millis time = std::max(*due, earliest_start());
  const Millis now = topic_.host.now();
  if (time <= now) {
    starting_ = true;
    return slots_.acquire(lifetime_.guard([this](const Slot& slot) { start(slot); }));
  }
  if (timer_ <= time) return;
  // Timers cannot be cancelled, so short ones keep superseded timers from piling up.
  timer_ = std::min(time, now + 5 * second_ms);
  topic_.host.after(timer_ - now, lifetime_.guard([this, timer = timer_] {
    if (timer_ == timer) timer_ = no_timer;
    poll();
  }));
}

void Outbox::resume() {
  paused_until_ = 0;
  poll();
}

void Outbox::take(std::size_t count_max, Backlog::OnTaken attempt) {
  backlog_.take(count_max, then_poll(std::move(attempt)));
}

void Outbox::take_probe(Backlog::OnTaken attempt) {
  backlog_.take_probe(then_poll(std::move(attempt)));
}

Backlog::OnTaken Outbox::then_poll(Backlog::OnTaken attempt) {
  return [this, attempt = std::move(attempt)](std::vector<Backlog::Entry>& due) {
    if (!due.empty()) attempt(due);
    starting_ = false;
    poll();
  };
}

// A dead letter is committed before its original is erased.
void Outbox::settle(const Backlog::Entry& entry, const Attempt& attempt) {
  settle_(entry.delivery, attempt);
  backlog_.remove(entry.key);
}

Millis Outbox::jittered(Millis delay) {
  return delay - delay / 10 + static_cast<Millis>(topic_.context.random.below(delay / 5 + 1));
}

}  // namespace canopy::topic
