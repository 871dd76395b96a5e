// The part of Bridges that moves a bridge with its queue or partition, without a gap.
//
// Only a durable group can replay everything. So the previous owner stays subscribed until the new
// one listens, and feeds its messages to it. The new owner holds its own messages back until the
// feed has reached them. A feed that comes too late for that is still stored, and lowers LOST.
#include "gateway/bridges/bridge.hpp"
#include "io/log.hpp"
#include "overlay/scribe/state/loss_meter.hpp"

namespace canopy::detail {
namespace {

constexpr std::chrono::milliseconds feed_patience{1500};
constexpr std::chrono::milliseconds feed_pause{50};

// How many messages lie between two positions; nothing if they are of different roots.
std::optional<std::uint64_t> messages_between(const StreamPosition& from,
                                              const StreamPosition& to) {
  if (!scribe::same_reign(from.sequence | scribe::accounted_bit,
                          to.sequence | scribe::accounted_bit))
    return std::nullopt;
  return scribe::count_of(to.sequence) -
         std::min(scribe::count_of(to.sequence), scribe::count_of(from.sequence));
}

bool has_reached(const StreamPosition& fed, const StreamPosition& target) {
  if (target.epoch == 0) return fed.epoch == 0 && messages_between(fed, target) == 0U;
  return fed.epoch == target.epoch && fed.sequence >= target.sequence;
}

bool is_resume_loss(const Event& event) {
  if (const auto* gap = std::get_if<Gap>(&event)) return gap->cause == LossCause::not_subscribed;
  const auto* lost = std::get_if<Lost>(&event);
  return lost && lost->cause == LossCause::not_subscribed;
}

}  // namespace

void Bridges::join_cluster(Forward forward, bool is_movable) {
  const std::lock_guard lock(mutex_);
  forward_ = std::move(forward);
  is_movable_ = is_movable;
}

// --- The previous owner ---

void Bridges::retire() {
  const std::lock_guard lock(mutex_);
  service_ = nullptr;
  pause_.reset();
  for (const auto& [name, bridge] : std::map(bridges_)) hand_over(bridge);
}

bool Bridges::is_over() const {
  const std::lock_guard lock(mutex_);
  return service_ == nullptr && handed_over_.empty();
}

// The queue is no longer here. If it has been deleted, the router says so.
void Bridges::hand_over(const BridgePtr& bridge) {
  if (service_ != nullptr)
    log::info("the bridge from {} ends here: the queue {} was deleted or has moved",
              bridge->shown_group, bridge->name.queue.name);
  if (forward_) bridge->fail_requests(errc::shutting_down);  // so the router repeats them
  if (!forward_ || bridge->reads_log() || bridge->stage == Bridge::Stage::over) return end(bridge);
  handed_over_.insert(bridge);
  bridges_.erase(bridge->name);
  bridge->is_handed_over = true;
  if (bridge->stage == Bridge::Stage::removing) bridge->stage = Bridge::Stage::listening;
  bridge->progress_at = net::mono_now();
  bridge->feeds_pending = 0;
  review_feed(bridge);
  if (bridge->is_sending) send(bridge);
  if (!bridge->joined) finish(bridge);
  review(bridge);
}

void Bridges::forward(const BridgePtr& bridge, queue::SendMulticasts action) {
  const bool is_last = bridge->successor_listens && bridge->stage == Bridge::Stage::flushing &&
                       !bridge->joined && bridge->sending == bridge->received.size();
  forward_(
      std::move(action), is_last,
      bound(bridge, [attempt = bridge->attempt](Bridges& self, const BridgePtr& one, Fed result) {
        if (one->attempt != attempt) return;
        if (result == Fed::enough) return self.end(one);
        if (result == Fed::later)
          return self.later(one, one->send_timer, feed_pause, &Bridges::send);
        one->complete_part();
        if (result == Fed::listening && one->stage == Bridge::Stage::listening) {
          one->successor_listens = true;
          self.finish(one);
        }
        self.advance(one);
      }));
}

// --- The new owner ---

void Bridges::feed(queue::SendMulticasts action, bool is_last,
                   const std::function<void(Fed)>& done) {
  const std::lock_guard lock(mutex_);
  if (service_ == nullptr) return done(Fed::later);
  if (!bridges_.contains(action.bridge))
    return ask(queue::ListBridges{},
               [name = action.bridge, done](Bridges& self, const queue::Outcome& outcome) {
                 if (outcome) self.reconcile(get<queue::ListBridgesResult>(*outcome).bridges);
                 done(outcome && !self.bridges_.contains(name) ? Fed::enough : Fed::later);
               });
  const BridgePtr bridge = bridges_.at(action.bridge);
  if (!bridge->needs_feed) return done(Fed::enough);
  if (!bridge->is_resuming) action.position = {};  // its own is further
  const StreamPosition position = action.position;
  ++bridge->feeds_pending;
  ask(std::move(action),
      [bridge, position, is_last, done](Bridges& self, const queue::Outcome& outcome) {
        if (bridge->stage == Bridge::Stage::over || bridge->is_handed_over) return done(Fed::later);
        --bridge->feeds_pending;
        if (outcome) {
          self.update_counts(*bridge, get<queue::Bridge>(*outcome).counts);
          if (position != StreamPosition{}) bridge->fed = position;
          if (is_last) self.withdraw_loss(bridge);
          bridge->is_feed_complete |= is_last;
          bridge->progress_at = net::mono_now();
        }
        self.review_feed(bridge);
        if (!outcome) return done(Fed::later);
        done(bridge->joined || bridge->stand_in ? Fed::listening : Fed::taken);
      });
}

// The previous owner has listened all along, and its feed has included its own losses.
void Bridges::withdraw_loss(const BridgePtr& bridge) {
  const std::uint64_t count = std::exchange(bridge->presumed_lost, 0);
  if (count == 0) return;
  log::info("the bridge from {} to {} has got {} missing messages from its previous gateway",
            bridge->shown_group, bridge->name.queue.name, count);
  bridge->lost -= count;
  bridge->has_news = true;
  advance(bridge);
}

bool Bridges::awaits_previous_owner(const BridgePtr& bridge, std::vector<Event>& events) {
  if (events.empty() || !is_resume_loss(events.front())) {
    bridge->needs_feed = events.empty() || !std::holds_alternative<Message>(events.front());
    return bridge->is_resuming = false;
  }
  bridge->postponed = std::move(events);
  review_feed(bridge);
  return true;
}

void Bridges::review_feed(const BridgePtr& bridge) {
  if (bridge->postponed.empty()) return;
  // A loss of unknown size may not have moved the position.
  if (bridge->position != bridge->stored && has_reached(bridge->fed, bridge->position))
    bridge->needs_feed = false;
  const bool waits = bridge->needs_feed && !bridge->is_feed_complete;
  later(bridge, bridge->feed_timer, waits ? feed_patience : std::chrono::milliseconds(0),
        &Bridges::end_resuming);
}

// What the feed has covered is not lost. take() shortens the gaps of an ordered group.
void Bridges::end_resuming(const BridgePtr& bridge) {
  if (bridge->postponed.empty() || bridge->feeds_pending != 0) return;
  bridge->is_resuming = false;
  std::vector<Event> events = std::exchange(bridge->postponed, {});
  bool is_covered = !bridge->needs_feed || bridge->is_feed_complete;
  auto* first = std::get_if<Lost>(&events.front());
  if (const auto covered = messages_between(bridge->stored, bridge->fed);
      bridge->needs_feed && first != nullptr && first->count != 0 && covered) {
    first->count -= std::min(first->count, *covered);
    is_covered = first->count == 0;
  }
  const auto rest = std::ranges::find_if_not(events, is_resume_loss);
  const std::uint64_t lost_before = bridge->lost;
  if (!is_covered) take(*bridge, {events.begin(), rest});
  bridge->presumed_lost = bridge->lost - lost_before;
  events.erase(events.begin(), rest);
  received(bridge, std::move(events));
  advance(bridge);
}

}  // namespace canopy::detail
