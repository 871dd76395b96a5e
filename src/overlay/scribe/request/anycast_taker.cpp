#include "overlay/scribe/request/anycast_taker.hpp"

#include <algorithm>
#include <utility>

#include "base/find.hpp"
#include "base/lazy.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/scribe/request/standby.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe {
namespace {

// A waiter that is called has two round trips to answer, plus a retry interval divided by this.
constexpr int call_wait_share = 4;
constexpr Duration place_kept_max = 1min;
// An origin reports the age of its message. This cap keeps a wrong one from overflowing a time.
constexpr std::uint64_t waited_us_max = std::uint64_t{24} * 3600 * 1'000'000;

wire::MessageId id_at(const wire::AnycastOffer& offer, std::uint32_t index) {
  return {offer.id.publisher, offer.id.incarnation, offer.id.sequence - (offer.count - 1) + index};
}

// Returns what the messages of an offer have in common. The caller adds the id and the body.
wire::Anycast message_of(Environment& core, PeerRef from, const wire::AnycastOffer& offer) {
  wire::Anycast message;
  message.group = offer.group;
  message.origin = from;
  message.within_ms = from == core.self ? offer.within_ms : core.left_of(offer.within_ms);
  message.wants_reply = offer.wants_reply;
  return message;
}

}  // namespace

AnycastTaker::State::State(AnycastTaker& taker)
    : held(taker.core_, taker.replier_, [&taker](const HeldRequests::Held& request) {
        taker.note_taken(request.offer.id, 1);
        taker.tell(request.origin, request.receipt);
      }) {}

AnycastTaker::State& AnycastTaker::ensure() { return get_or_make(state_, *this); }

Group* AnycastTaker::served_group(const Id& id) {
  Group* group = table_.find(id);
  return group && group->is_member() && group->been_in_tree() && !core_.departing ? group : nullptr;
}

AnycastRoom AnycastTaker::room_of(const Service& service, bool notify) {
  if (!served_group(service.first)) return {0};
  AnycastRoom room = core_.events.anycast_room(service.first, service.second, notify);
  if (service.second) room.messages = std::min(room.messages, replier_.room());
  return room;
}

void AnycastTaker::tell(PeerRef origin, wire::Message message) {
  if (origin == core_.self) {
    local_(std::move(message));
  } else {
    core_.send(origin, std::move(message));
  }
}

// --- Searches ---

bool AnycastTaker::has_taken(const wire::MessageId& id) {
  release_if_held(id);
  if (planted_bug == PlantedBug::anycast_retaken || !state_ || !state_->taken.contains(id))
    return false;
  rare<"anycasts: a message that was taken comes again">();
  ++core_.counters.anycasts_known;
  return true;
}

bool AnycastTaker::invite(const wire::Anycast& search) {
  const Service service{search.group, search.wants_reply};
  const AnycastRoom room = room_of(service, false);
  // A search looks for a responder that is free, unless it answers a call.
  const Waiter* known = find(service, search.origin, search.sender.line);
  const bool may_hold = known && known->called && room_to_hold(service, room, *known) != 0;
  const std::uint32_t free =
      search.sender.patient
          ? room_for(service, waiter_for(search), std::max(room.messages, may_hold ? 1U : 0U))
          : room.messages;
  if (free == 0) return false;
  tell(search.origin,
       wire::AnycastInvitation{.group = search.group,
                               .line = search.sender.line,
                               .wants_reply = search.wants_reply,
                               .search = search.id,
                               .room = free,
                               .backlog = room.backlog,
                               .in_turn = !search.met_busy,
                               .sharers = search.balance.sharers,
                               .alone = search.balance.alone && room.backlog != standby_backlog,
                               .metered = search.sender.metered});
  return true;
}

void AnycastTaker::note_waiting(const wire::Anycast& search) {
  if (search.sender.line == 0 || !search.sender.patient) return;
  const Service service{search.group, search.wants_reply};
  Waiter waiter = waiter_for(search);
  if (room_for(service, waiter, room_of(service, false).messages) != 0) return;
  if (Waiter* known = find(service, waiter.origin, waiter.line)) {
    if (known->called) return;
    if (known->sequence <= waiter.sequence) {
      known->expires = std::max(known->expires, waiter.expires);
      return;
    }
    waiter.refused_series = known->refused_series;
  }
  add_waiter(service, waiter);
  call_waiters(service);
}

bool AnycastTaker::take(const wire::Anycast& message) {
  Group* group = served_group(message.group);
  if (!group) return false;
  const bool is_taken = hand_to_subscriber(message);
  if (!is_taken) return false;
  if (!message.wants_reply) ++group->anycasts_taken;
  note_taken(message.id, 1);
  return true;
}

void AnycastTaker::note_taken(const wire::MessageId& last, std::uint32_t count) {
  core_.counters.anycasts_taken += count;
  ensure().taken.insert(last, core_.config.anycast_window, false, count);
}

bool AnycastTaker::hand_to_subscriber(const wire::Anycast& message) {
  if (message.wants_reply && replier_.room() == 0) return false;
  const bool is_taken = core_.events.anycast(message);
  if (!is_taken) return false;
  if (!message.wants_reply) return true;
  const MonoTime now = core_.now();
  replier_.open(message.id, message.origin, now + std::chrono::milliseconds(message.within_ms),
                {message.group, now});
  return true;
}

// --- Offers ---

void AnycastTaker::on(PeerRef from, const wire::AnycastOffer& offer) {
  if (offer.id.publisher != core_.env.peers().id(from) || offer.within_ms == 0 ||
      offer.body.size() > core_.config.body_max || (offer.wants_reply && offer.count != 1)) {
    ++core_.counters.malformed;
    return;
  }
  // The offer arrived while this process was stopped, and its origin has given up.
  if (from != core_.self && core_.left_of(offer.within_ms) == 0) {
    ++core_.counters.anycasts_late;
    return;
  }
  const bool is_latest = note_copy(offer);
  if (!is_latest) return;
  release_if_held(offer.id);
  wire::AnycastReceipt receipt{offer.line, id_at(offer, 0), offer.serial};
  const bool is_held = judge(from, offer, receipt);
  if (is_held) {
    state_->held.add(from, offer, receipt);
  } else {
    tell(from, receipt);
  }
  call_waiters({offer.group, offer.wants_reply});
}

// Returns false if this copy of the offer has been overtaken by a later one, which can happen if
// the link was replaced in between. The origin may by then have given the refused messages to
// another member, so the copy must be ignored.
bool AnycastTaker::note_copy(const wire::AnycastOffer& offer) {
  State& state = ensure();
  const wire::MessageId first = id_at(offer, 0);
  const std::pair copy{offer.line, offer.serial};
  if (const auto known = state.repeated.find(first); known != state.repeated.end()) {
    if (copy < known->second) return false;
    known->second = copy;
  } else if (offer.repeated) {
    state.repeated.emplace(first, copy);
    state.repeated_order.push(first);
    if (state.repeated.size() > core_.config.anycast_window)
      state.repeated.erase(state.repeated_order.pop());
  }
  return true;
}

// Returns true if the offer begins with messages that were taken before. Otherwise lowers `count`
// to the messages in front of the first such one.
bool AnycastTaker::answer_repeated(const wire::AnycastOffer& offer, std::uint32_t& count,
                                   wire::AnycastReceipt& receipt) {
  const DuplicateWindow& taken = state_->taken;
  if (!taken.contains(offer.id) && !taken.overlaps_partly(offer.id, offer.count)) return false;
  while (receipt.taken < offer.count && has_taken(id_at(offer, receipt.taken))) ++receipt.taken;
  if (receipt.taken != 0) return true;
  count = 1;
  while (count < offer.count && !taken.contains(id_at(offer, count))) ++count;
  return false;
}

// Takes as much of the offer as there is room for, and fills in the receipt. Returns true if the
// offer is a request that is now held, in which case the receipt must not be sent yet.
bool AnycastTaker::judge(PeerRef from, const wire::AnycastOffer& offer,
                         wire::AnycastReceipt& receipt) {
  using Refusal = wire::AnycastRefusal;
  const Service service{offer.group, offer.wants_reply};
  Group* group = served_group(offer.group);
  const AnycastRoom room = room_of(service, false);
  if (group) receipt.processed = group->anycasts_taken - room.unprocessed;
  std::uint32_t count = offer.count;
  const bool is_answered = answer_repeated(offer, count, receipt);
  if (is_answered) return false;
  if (!group ||
      !core_.access.allows(group->list(), wire::Right::publish, offer.group, from, offer.proof)) {
    if (group) ++core_.counters.publishes_denied;
    receipt.refusal = group ? Refusal::denied : Refusal::absent;
    remove_waiter(service, from, offer.line);
    return false;
  }
  const Waiter* known = find(service, from, offer.line);
  if (known && offer.series <= known->refused_series) {
    receipt.refusal = Refusal::waits;
    return false;
  }
  Waiter waiter =
      waiter_for(service, from, offer.line, receipt.id.sequence, offer.waited_us, offer.within_ms);
  remove_waiter(service, from, offer.line);
  if (offer.wants_reply && offer.patient) {
    const std::uint32_t requests_known = offer.next_sequence != 0 ? 2 : 1;
    state_->held.note_offer(offer, room.messages < requests_known);
  }
  const auto room_with = [&](std::uint32_t windows) {
    if (!offer.patient) return room.messages;
    return room_for(service, waiter, room.messages + room_to_hold(service, room, waiter, windows));
  };
  receipt.room = room_with(1);
  // The origin goes by an earlier window, which may have been somewhat larger. Two windows are
  // therefore held, unless other origins are waiting.
  const std::uint32_t free = state_->waiting.contains(service) ? receipt.room : room_with(2);
  const std::uint32_t below_backlog =
      offer.backlog_max == 0 ? UINT32_MAX
                             : offer.backlog_max - std::min(offer.backlog_max, room.backlog);
  count = std::min({count, free, below_backlog});
  bool is_held = false;
  if (count != 0 && room.messages == 0) {
    wire::Anycast request = message_of(core_, from, offer);
    request.id = offer.id;
    request.body = offer.body;
    is_held = core_.events.hold_request(request);
    receipt.taken = is_held ? 1 : 0;
    if (!is_held) release(offer.group);
  } else if (count != 0) {
    receipt.taken = take(from, offer, count);
  }
  if (!offer.wants_reply) group->anycasts_taken += receipt.taken;

  const bool all_taken = receipt.taken == offer.count;
  const bool subscribers_refused = receipt.taken < count;
  if (subscribers_refused && room_of(service, false).messages != 0) {
    receipt.refusal = Refusal::declined;
  } else if (subscribers_refused || receipt.taken == free) {
    // There is no room left. The origin waits with the first message that was not taken, which may
    // be the one behind this offer.
    if (all_taken && (!offer.patient || offer.next_sequence == 0)) return is_held;
    if (all_taken) {
      waiter = waiter_for(service, from, offer.line, offer.next_sequence, offer.next_waited_us,
                          offer.within_ms);
    } else {
      waiter.sequence += receipt.taken;
    }
    waiter.refused_series = offer.series;
    bool waits = false;
    if (offer.patient) waits = add_waiter(service, waiter);
    receipt.refusal = waits ? Refusal::waits : Refusal::full;
  } else if (!all_taken && receipt.taken == below_backlog) {
    receipt.refusal = Refusal::backlog;
  }
  return is_held;
}

// Gives up to `count` messages from the front of the offer to subscribers, and returns how many.
std::uint32_t AnycastTaker::take(PeerRef from, const wire::AnycastOffer& offer,
                                 std::uint32_t count) {
  std::optional<std::uint32_t> taken;
  if (count > 1) taken = core_.events.anycast_batch(offer, count);
  if (!taken) {
    wire::Anycast message = message_of(core_, from, offer);
    wire::BatchReader reader(offer.body.view(), offer.count);
    for (taken = 0; *taken < count; ++*taken) {
      const std::string_view content = reader.next();
      message.id = id_at(offer, *taken);
      message.body =
          offer.count == 1
              ? offer.body
              : offer.body.slice(static_cast<std::size_t>(content.data() - offer.body.data()),
                                 content.size());
      const bool is_taken = hand_to_subscriber(message);
      if (!is_taken) break;
    }
  }
  if (*taken != 0) note_taken(id_at(offer, *taken - 1), *taken);
  return *taken;
}

// --- Held requests ---

// Returns how many more requests may be held for this waiter. The window is the smallest among it
// and the origins that have waited longer. Otherwise a near origin, whose window is small, would
// never find the responder free.
std::uint32_t AnycastTaker::room_to_hold(const Service& service, const AnycastRoom& room,
                                         const Waiter& waiter, std::uint32_t windows) const {
  if (!room.holds_requests) return 0;
  const HeldRequests& held = state_->held;
  std::uint32_t window = held.window(service.first, waiter.origin);
  if (const auto* waiters = find_mapped(state_->waiting, service)) {
    for (const Waiter& other : *waiters) {
      if (window == 0 || other.since >= waiter.since) break;
      window = std::min(window, held.window(service.first, other.origin));
    }
  }
  const auto rest = [](std::uint32_t limit, std::size_t used) {
    return limit - static_cast<std::uint32_t>(std::min<std::size_t>(limit, used));
  };
  return std::min(rest(windows * window, held.count(service.first)),
                  rest(replier_.room(), held.size() + room.messages));
}

void AnycastTaker::answering(const wire::MessageId& request,
                             std::optional<std::size_t> reply_bytes) {
  if (!state_) return;
  const std::optional<Id> group = state_->held.confirm(request);
  if (reply_bytes) state_->held.note_reply(request, *reply_bytes);
  if (group) call_waiters({*group, true});
}

// A held request that arrives again is released, so that it counts either as taken or as unknown.
void AnycastTaker::release_if_held(const wire::MessageId& id) {
  if (const auto group = state_ ? state_->held.group_of(id) : std::nullopt) release(*group);
}

// Refuses the held requests that the responder has not begun. Their origins become waiters.
void AnycastTaker::release(const Id& group) {
  using Refusal = wire::AnycastRefusal;
  const Service service{group, true};
  std::list<HeldRequests::Held> returned = state_->held.release(group);
  for (HeldRequests::Held& held : returned) {
    const wire::AnycastOffer& offer = held.offer;
    Waiter waiter = waiter_for(service, held.origin, offer.line, offer.id.sequence, offer.waited_us,
                               offer.within_ms);
    waiter.since -= core_.now() - held.since;
    const Waiter* known = find(service, held.origin, offer.line);
    waiter.refused_series = std::max(offer.series, known ? known->refused_series : 0);
    const bool waits = add_waiter(service, waiter);
    held.receipt.taken = 0;
    held.receipt.room = 0;
    held.receipt.refusal = waits ? Refusal::waits : Refusal::full;
  }
  // An origin passes each one on at once, so the oldest goes first.
  returned.reverse();
  for (const HeldRequests::Held& held : returned) tell(held.origin, held.receipt);
  call_waiters(service);
}

void AnycastTaker::shut_down() {
  if (!state_) return;
  for (const Id& group : state_->held.groups()) release(group);
}

// --- Waiters ---

// A message keeps the age that was first noted for it, because each estimate is off by the time in
// transit. Otherwise two origins could keep displacing each other.
AnycastTaker::Waiter AnycastTaker::waiter_for(const Service& service, PeerRef origin,
                                              std::uint64_t line, std::uint64_t sequence,
                                              std::uint64_t waited_us, std::uint32_t within_ms) {
  const MonoTime now = core_.now();
  const std::chrono::microseconds waited(std::min(waited_us, waited_us_max));
  Waiter waiter{origin, line, sequence, now - waited,
                now + std::min<Duration>(std::chrono::milliseconds(within_ms), place_kept_max)};
  const Waiter* known = find(service, origin, line);
  if (known && known->sequence == sequence) waiter.since = known->since;
  return waiter;
}

AnycastTaker::Waiter AnycastTaker::waiter_for(const wire::Anycast& search) {
  Waiter waiter = waiter_for({search.group, search.wants_reply}, search.origin, search.sender.line,
                             search.id.sequence, search.sender.waited_us, search.within_ms);
  waiter.metered = search.sender.metered;
  return waiter;
}

AnycastTaker::Waiter* AnycastTaker::find(const Service& service, PeerRef origin,
                                         std::uint64_t line) {
  if (!state_) return nullptr;
  const auto found = state_->waiting.find(service);
  if (found == state_->waiting.end()) return nullptr;
  for (Waiter& waiter : found->second) {
    if (waiter.origin == origin && waiter.line == line) return &waiter;
  }
  return nullptr;
}

// Returns what is left of `room` after one place for each waiter that has waited longer.
std::uint32_t AnycastTaker::room_for(const Service& service, const Waiter& waiter,
                                     std::uint32_t room) const {
  if (!state_) return room;
  const auto found = state_->waiting.find(service);
  if (found == state_->waiting.end()) return room;
  for (const Waiter& other : found->second) {
    if (room == 0 || other.since >= waiter.since) break;
    if (other.origin != waiter.origin || other.line != waiter.line) --room;
  }
  return room;
}

// Replaces any earlier waiter of the same line. Returns false if too many wait, or timers are off.
// The origin then depends on its own searches.
bool AnycastTaker::add_waiter(const Service& service, const Waiter& waiter) {
  State& state = ensure();
  remove_waiter(service, waiter.origin, waiter.line);
  if (state.waiters >= core_.config.anycast_waiters_max || !core_.config.maintenance) return false;
  std::vector<Waiter>& waiters = state.waiting[service];
  waiters.insert(std::ranges::upper_bound(waiters, waiter.since, {}, &Waiter::since), waiter);
  ++state.waiters;
  expire_at(service, waiter.expires);
  return true;
}

template <class Predicate>
void AnycastTaker::remove_waiters(const Service& service, Predicate is_gone) {
  const auto found = state_->waiting.find(service);
  if (found == state_->waiting.end()) return;
  state_->waiters -= std::erase_if(found->second, is_gone);
  if (found->second.empty()) state_->waiting.erase(found);
}

void AnycastTaker::remove_waiter(const Service& service, PeerRef origin, std::uint64_t line) {
  remove_waiters(service, [&](const Waiter& waiter) {
    return waiter.origin == origin && waiter.line == line;
  });
}

void AnycastTaker::expire_at(const Service& service, MonoTime time) {
  if (time < state_->timers.deadline_of(service)) core_.start_timer(state_->timers, service, time);
}

// Invites as many of the oldest waiters as there is room for, and divides the room among them.
void AnycastTaker::call_waiters(const Service& service) {
  const auto found = state_->waiting.find(service);
  if (found == state_->waiting.end()) return;
  std::vector<Waiter>& waiters = found->second;
  const AnycastRoom room = room_of(service, true);
  for (std::uint32_t place = 0; place < waiters.size(); ++place) {
    Waiter& waiter = waiters[place];
    if (waiter.called) continue;
    const std::uint32_t free = room.messages + room_to_hold(service, room, waiter);
    if (place >= free) return;
    const auto served = static_cast<std::uint32_t>(std::min<std::size_t>(free, waiters.size()));
    waiter.called = true;
    // An origin that hangs must not keep the member idle.
    waiter.expires = core_.now() + core_.config.request_retry_interval / call_wait_share +
                     2 * core_.pastry.round_trip(waiter.origin).value_or(Duration::zero());
    expire_at(service, waiter.expires);
    ++core_.counters.anycast_calls;
    const wire::AnycastInvitation call{.group = service.first,
                                       .line = waiter.line,
                                       .wants_reply = service.second,
                                       .room = (free - 1 - place) / served + 1,
                                       .backlog = room.backlog,
                                       .metered = waiter.metered};
    if (waiter.origin == core_.self) {
      core_.upcalls.call([this, call] { local_(call); });
    } else {
      core_.send(waiter.origin, call);
    }
  }
}

void AnycastTaker::on(PeerRef from, const wire::AnycastWithdrawal& withdrawal) {
  const Service service{withdrawal.group, withdrawal.wants_reply};
  const Waiter* known = find(service, from, withdrawal.line);
  // The withdrawal may be late, and the origin may be waiting again with a newer message.
  if (!known || !known->called) return;
  remove_waiter(service, from, withdrawal.line);
  call_waiters(service);
}

void AnycastTaker::resume(const Id& group) {
  if (!state_) return;
  for (const bool wants_reply : {false, true}) call_waiters({group, wants_reply});
}

void AnycastTaker::peer_failed(PeerRef peer) {
  if (!state_) return;
  std::vector<Service> affected;
  for (const auto& [service, waiters] : state_->waiting) {
    if (std::ranges::find(waiters, peer, &Waiter::origin) != waiters.end())
      affected.push_back(service);
  }
  for (const Service& service : affected) {
    remove_waiters(service, [peer](const Waiter& waiter) { return waiter.origin == peer; });
    call_waiters(service);
  }
}

void AnycastTaker::tick() {
  if (!state_) return;
  const MonoTime now = core_.now();
  for (const Id& group : state_->held.take_overdue()) release(group);
  for (const Service& service : state_->timers.take_due(now)) {
    remove_waiters(service, [now](const Waiter& waiter) { return waiter.expires <= now; });
    const auto found = state_->waiting.find(service);
    if (found == state_->waiting.end()) continue;
    expire_at(service, std::ranges::min(found->second, {}, &Waiter::expires).expires);
    call_waiters(service);
  }
}

}  // namespace canopy::scribe
