// The part of Bridges that moves a best-effort bridge with its queue's partition, without a gap.
//
// Such a group has no history. So the previous owner stays subscribed, and feeds its messages to
// the new one. That holds its own messages back until the feed has reached them.
#include "gateway/bridges/bridge.hpp"
#include "overlay/scribe/state/loss_meter.hpp"

namespace canopy::detail {
namespace {

constexpr std::chrono::seconds retirement_time{15};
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

bool is_resume_loss(const Event& event) {
  const auto* lost = std::get_if<Lost>(&event);
  return lost && lost->cause == LossCause::not_subscribed;
}

}  // namespace

// --- The previous owner ---

void Bridges::retire(Forward forward) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(service_, nullptr) == nullptr) return;
  forward_ = std::move(forward);
  for (const auto& [name, bridge] : std::map(bridges_)) {
    for (const auto& operation : std::exchange(bridge->waiting, {}))
      operation->fail(errc::shutting_down);
    if (!bridge->joined || !bridge->postponed.empty() ||
        bridge->subscription.mode() != GroupMode::best_effort) {
      end(name);
    } else if (bridge->is_sending) {
      send(bridge);  // the outcome of the first attempt is ignored
    }
  }
  if (bridges_.empty()) return;
  retirement_.expires_after(retirement_time);
  retirement_.async_wait([self = shared_from_this()](boost::system::error_code) { self->stop(); });
}

void Bridges::forward(const BridgePtr& bridge, queue::SendMulticasts action) {
  forward_(std::move(action), bound(bridge, [](Bridges& self, const BridgePtr& one, Fed result) {
             if (result == Fed::enough) return self.end(one->name);
             if (result == Fed::later) return self.later(one, feed_pause, &Bridges::send);
             one->lost -= one->sending_lost;
             self.send_rest(one);
           }));
}

// --- The new owner ---

bool Bridges::awaits_previous_owner(const BridgePtr& bridge, std::vector<Event>& events) {
  if (events.empty() || !is_resume_loss(events.front())) return bridge->is_resuming = false;
  bridge->postponed = std::move(events);
  fed(bridge, {});
  return true;
}

void Bridges::fed(const BridgePtr& bridge, const StreamPosition& position) {
  if (position != StreamPosition{}) bridge->fed = position;
  if (bridge->postponed.empty()) return;
  if (messages_between(bridge->fed, bridge->position) == 0U) return end_resuming(bridge);
  later(bridge, feed_patience, &Bridges::end_resuming);
}

// What the feed has covered is not lost.
void Bridges::end_resuming(const BridgePtr& bridge) {
  if (!std::exchange(bridge->is_resuming, false)) return;
  bridge->timer.cancel();
  std::vector<Event> events = std::exchange(bridge->postponed, {});
  const auto losses_end = std::ranges::find_if_not(events, is_resume_loss);
  Lost& first = std::get<Lost>(events.front());
  const std::uint64_t covered = messages_between(bridge->stored, bridge->fed).value_or(0);
  if (messages_between(bridge->fed, bridge->position) == 0U ||
      (first.count != 0 && covered >= first.count)) {
    events.erase(events.begin(), losses_end);
  } else if (first.count != 0) {
    first.count -= covered;
  }
  received(bridge, {}, std::move(events));
}

}  // namespace canopy::detail
