#include "overlay/delivery/deleted_names.hpp"

namespace canopy::delivery {
namespace {

constexpr int deletion_wait_heartbeats = 3;
constexpr Duration deletion_review_interval = std::chrono::milliseconds(2);

}  // namespace

void DeletedNames::add(const wire::GroupName& name, channel::PendingBatch& pending, Indices items) {
  const MonoTime deadline = host_.env.now() + deletion_wait_heartbeats * host_.heartbeat();
  const auto line = lines_.try_emplace({name.name, name.creator}, Line{deadline}).first;
  line->second.waiting.emplace_back(&pending, std::move(items));
  if (review(name, line->second)) lines_.erase(line);
}

// A line outlasts its deadline, so that the route of a dead peer causes only one delay.
bool DeletedNames::review(const wire::GroupName& name, Line& line) {
  const interest::Targets* own = index_.find(name, true);
  const bool is_settled = (!own || own->routes.empty()) && !gates_.holds(name);
  if (!is_settled && host_.env.now() < line.deadline) {
    host_.env.wake_after(deletion_review_interval);
    return false;
  }
  for (const auto& [pending, items] : std::exchange(line.waiting, {})) release_(*pending, items);
  return is_settled || host_.env.now() > line.deadline + host_.config.child_expiry;
}

void DeletedNames::tick() {
  for (auto next = lines_.begin(); next != lines_.end();) {
    const bool is_over = review({next->first.first, next->first.second}, next->second);
    next = is_over ? lines_.erase(next) : std::next(next);
  }
}

}  // namespace canopy::delivery
