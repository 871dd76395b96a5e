#include "overlay/scribe/publish/publish_lanes.hpp"

#include "overlay/scribe/flow/flow_control.hpp"

namespace canopy::scribe {
namespace {

// This limits the unacknowledged publishes of one group. Even the larger number that a distant
// root gets is below the number that a root remembers of a publisher, Config::duplicate_window.
constexpr std::size_t batches_in_flight_max = 256;
constexpr std::size_t distant_batches_in_flight_max = 3 * batches_in_flight_max;

}  // namespace

void PublishLanes::erase_if_idle(iterator entry) {
  const Lane& lane = entry->second;
  if (lane.queued.empty() && lane.batches_in_flight == 0) lanes_.erase(entry);
}

// --- Queues ---

PublishLanes::Lane& PublishLanes::push(PendingPublish&& publish) {
  queued_bytes_ += memory_of(publish);
  Lane& lane = lanes_[publish.message.group];
  lane.queued.push_back(std::move(publish));
  return lane;
}

PublishLanes::Lane& PublishLanes::merge(const Id& group, std::list<PendingPublish>&& publishes) {
  for (const PendingPublish& publish : publishes) queued_bytes_ += memory_of(publish);
  Lane& lane = lanes_[group];
  lane.queued.merge(std::move(publishes), [](const PendingPublish& a, const PendingPublish& b) {
    return a.message.id.sequence < b.message.id.sequence;
  });
  return lane;
}

PendingPublish PublishLanes::take_batch(Lane& lane) {
  queued_bytes_ -= memory_of(lane.queued.front());
  PendingPublish publish = std::move(lane.queued.front());
  lane.queued.pop_front();
  if (publish.followers) queue_follower(lane, publish);
  return publish;
}

PendingPublish PublishLanes::take_message(Lane& lane) {
  PendingPublish& front = lane.queued.front();
  if (front.message.count == 1) return take_batch(lane);
  queued_bytes_ -= memory_of(front);
  PendingPublish first = take_front(front, 1);
  queued_bytes_ += memory_of(front);
  return first;
}

// The next batch of a resend takes the place that `resent` has left, and inherits its followers.
void PublishLanes::queue_follower(Lane& lane, PendingPublish& resent) {
  const auto followers = std::exchange(resent.followers, nullptr);
  if (followers->empty()) return;
  PendingPublish& next = lane.queued.emplace_front(resent);
  load_kept(next.message, std::move(followers->front()));
  followers->pop_front();
  next.followers = followers;
  queued_bytes_ += memory_of(next);
}

// --- Windows ---

bool PublishLanes::is_window_full(const Lane& lane, std::size_t window,
                                  const Config& config) const {
  if (lane.bytes_in_flight >= (window != 0 ? window : config.window_min)) return true;
  // Once a quarter of the budget is in flight, the lanes share half of it equally.
  const bool has_its_share = lane.bytes_in_flight * lanes_.size() >= config.window_budget / 2;
  if (has_its_share && bytes_in_flight_ >= config.window_budget / 4) return true;
  const bool distant = window > config.window_usual;
  return lane.batches_in_flight >=
         (distant ? distant_batches_in_flight_max : batches_in_flight_max);
}

void PublishLanes::enter_window(Lane& lane, PendingPublish& publish) {
  change_stage(publish, PublishStage::in_flight);
  const std::size_t cost = credit_cost(publish.message);
  lane.bytes_in_flight += cost;
  bytes_in_flight_ += cost;
  ++lane.batches_in_flight;
}

void PublishLanes::park(PendingPublish& publish) {
  Lane& lane = lanes_.at(publish.message.group);
  lane.group_is_missing = true;
  if (publish.stage != PublishStage::parked) ++lane.parked;
  change_stage(publish, PublishStage::parked);
}

void PublishLanes::leave_window(PendingPublish& publish, PublishStage next) {
  const Id& group = publish.message.group;
  if (to_review_.empty() || to_review_.back() != group) to_review_.push_back(group);
  if (is_in_window(publish)) {
    Lane& lane = lanes_.at(group);
    const std::size_t cost = credit_cost(publish.message);
    lane.bytes_in_flight -= cost;
    bytes_in_flight_ -= cost;
    --lane.batches_in_flight;
    if (publish.stage == PublishStage::parked) --lane.parked;
  }
  change_stage(publish, next);
}

// --- Lanes that may be able to send ---

void PublishLanes::wait_for_room(const Id& group, Lane& lane) {
  if (lane.waits_for_room) return;
  lane.waits_for_room = true;
  without_room_.push(group);
}

std::optional<Id> PublishLanes::take_turn_for_room(const PublishTable& table) {
  if (without_room_.empty()) return std::nullopt;
  if (Lane* lane = find_mapped(lanes_, without_room_.front())) {
    if (!lane->queued.empty() && !table.has_room_for(lane->queued.front().message.body))
      return std::nullopt;
    lane->waits_for_room = false;
  }
  return without_room_.pop();
}

}  // namespace canopy::scribe
