#include "overlay/scribe/request/held_requests.hpp"

#include "base/find.hpp"

namespace canopy::scribe {
namespace {

// The pace of a responder that has not replied for this long is forgotten.
constexpr Duration pace_kept = std::chrono::seconds(10);
// Replies to held requests must not be refused for lack of room.
constexpr std::size_t reply_bytes_reserved = 16 * AnswerPace::window_bytes_max;

}  // namespace

// The round trip is capped, so that a receipt comes before the origin repeats its offer.
Duration HeldRequests::round_trip(PeerRef origin) const {
  if (origin == core_.self) return Duration::zero();
  return std::min(core_.pastry.round_trip(origin).value_or(Duration::zero()),
                  core_.config.request_retry_interval / 8);
}

void HeldRequests::note_offer(const wire::AnycastOffer& offer, bool waits) {
  Responder* responder = find_mapped(responders_, offer.group);
  if (!responder && waits) {
    // Without a timer, nothing would release the requests.
    const bool has_timer = core_.start_timer(timers_, offer.group, core_.now() + pace_kept);
    if (has_timer) responder = &responders_[offer.group];
  }
  if (responder) responder->pace.note_size(offer.body.size());
}

std::uint32_t HeldRequests::window(const Id& group, PeerRef origin) const {
  const Responder* responder = find_mapped(responders_, group);
  if (!responder || !replier_.has_room_for(reply_bytes_reserved)) return 0;
  return responder->pace.window(round_trip(origin));
}

std::uint32_t HeldRequests::count(const Id& group) const {
  const Responder* responder = find_mapped(responders_, group);
  return responder ? static_cast<std::uint32_t>(responder->held.size()) : 0;
}

std::optional<Id> HeldRequests::group_of(const wire::MessageId& id) const {
  const auto* held = find_mapped(by_id_, id);
  return held ? std::optional((*held)->offer.group) : std::nullopt;
}

std::vector<Id> HeldRequests::groups() const {
  std::vector<Id> all;
  for (const auto& [group, responder] : responders_)
    if (!responder.held.empty()) all.push_back(group);
  return all;
}

void HeldRequests::add(PeerRef origin, const wire::AnycastOffer& offer,
                       const wire::AnycastReceipt& receipt) {
  const MonoTime now = core_.now();
  const MonoTime due = now + std::min<Duration>(AnswerPace::hold_time(round_trip(origin)),
                                                std::chrono::milliseconds(offer.within_ms));
  std::list<Held>& held = responders_.at(offer.group).held;
  const auto added = held.insert(held.end(), Held{origin, offer, receipt, now, due});
  by_id_.emplace_hint(by_id_.end(), offer.id, added);
  if (due < timers_.deadline_of(offer.group)) core_.start_timer(timers_, offer.group, due);
}

std::optional<Id> HeldRequests::confirm(const wire::MessageId& id) {
  const auto entry = by_id_.extract(id);
  if (entry.empty()) return std::nullopt;
  const Held held = std::move(*entry.mapped());
  Responder& responder = responders_.at(held.offer.group);
  responder.held.erase(entry.mapped());
  replier_.open(held.offer.id, held.origin,
                held.since + std::chrono::milliseconds(held.offer.within_ms),
                {held.offer.group, std::max(held.since, responder.replied_at)});
  confirm_(held);
  return held.offer.group;
}

void HeldRequests::note_reply(const wire::MessageId& id, std::size_t bytes) {
  const Replier::Work* work = responders_.empty() ? nullptr : replier_.work_on(id);
  Responder* responder = work ? find_mapped(responders_, work->group) : nullptr;
  if (!responder) return;
  const MonoTime now = core_.now();
  responder->replied_at = now;
  responder->pace.note_answer(now - work->since);
  responder->pace.note_size(bytes);
  // The window did not allow for replies this large, so the held requests are released at once.
  if (bytes > AnswerPace::window_bytes_max / 4 && !responder->held.empty()) {
    responder->held.front().due = now;
    core_.start_timer(timers_, work->group, now);
  }
}

// Requests are taken back from the newest on. The responder may be taking them from the front
// meanwhile, and must not skip any.
std::list<HeldRequests::Held> HeldRequests::release(const Id& group) {
  Responder& responder = responders_.at(group);
  std::list<Held> returned;
  while (!responder.held.empty()) {
    const auto newest = std::prev(responder.held.end());
    const bool is_taken_back = core_.events.take_back_request(newest->offer.id);
    if (is_taken_back) {
      by_id_.erase(newest->offer.id);
      returned.splice(returned.end(), responder.held, newest);
    } else {
      confirm(newest->offer.id);
    }
  }
  responder.pace.reset();
  return returned;
}

std::vector<Id> HeldRequests::take_overdue() {
  const MonoTime now = core_.now();
  std::vector<Id> overdue;
  for (const Id& group : timers_.take_due(now)) {
    const Responder& responder = responders_.at(group);
    if (responder.held.empty() && now >= responder.replied_at + pace_kept) {
      responders_.erase(group);
      continue;
    }
    MonoTime due = now + pace_kept;
    for (const Held& held : responder.held) due = std::min(due, held.due);
    if (due <= now) overdue.push_back(group);
    core_.start_timer(timers_, group, due <= now ? now + pace_kept : due);
  }
  return overdue;
}

}  // namespace canopy::scribe
