#include "overlay/delivery/deleted_names.hpp"

namespace canopy::delivery {
namespace {

constexpr int deletion_wait_heartbeats = 3;
constexpr Duration deletion_review_interval = std::chrono::milliseconds(2);

}  // namespace

void DeletedNames::add(const wire::GroupName& name, channel::PendingBatch& pending, Indices items) {
  const MonoTime deadline = host_.env.now() + deletion_wait_heartbeats * host_.heartbeat();
  const auto queue = queues_.try_emplace({name.name, name.creator}, Queue{deadline}).first;
  queue->second.waiting.emplace_back(&pending, std::move(items));
  const bool is_over = review(name, queue->second);
  if (is_over) queues_.erase(queue);
}

// The queue is kept beyond its deadline, so that the route of a dead peer delays messages only
// once.
bool DeletedNames::review(const wire::GroupName& name, Queue& queue) {
  const interest::Targets* own = index_.find(name, true);
  const bool is_settled = (!own || own->routes.empty()) && !gates_.holds(name);
  if (!is_settled && host_.env.now() < queue.deadline) {
    host_.env.wake_after(deletion_review_interval);
    return false;
  }
  for (const auto& [pending, items] : std::exchange(queue.waiting, {})) release_(*pending, items);
  return is_settled || host_.env.now() > queue.deadline + host_.config.child_expiry;
}

void DeletedNames::tick() {
  for (auto next = queues_.begin(); next != queues_.end();) {
    const bool is_over = review({next->first.first, next->first.second}, next->second);
    next = is_over ? queues_.erase(next) : std::next(next);
  }
}

}  // namespace canopy::delivery
