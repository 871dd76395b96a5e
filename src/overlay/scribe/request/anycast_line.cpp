#include "overlay/scribe/request/anycast_line.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "overlay/scribe/request/anycast_search.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::scribe {
namespace {

constexpr int retry_pause_max = 8;     // retry intervals
constexpr int first_look_share = 512;  // of a retry interval
constexpr int longest_look_share = 8;  // likewise
constexpr int order_wait_share = 16;   // likewise
constexpr int renewal_share = 16;      // likewise
constexpr std::uint32_t sharers_max = 64;
constexpr std::uint32_t young_searches_max = 256;
constexpr Duration scan_interval_min = 1ms;
constexpr Duration round_wait_max = 25ms;  // of a message that a known member could take

// A round holds the line up, so rounds are far apart compared with the duration of a search.
Duration round_interval(Duration search_time) {
  const Duration longest = std::clamp<Duration>(16 * search_time, 2s, 10s);
  return std::clamp<Duration>(32 * search_time, 20ms, longest);
}

std::uint64_t microseconds_of(Duration time) {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}

// Removes the first `count` messages from the run, which must have more, and returns them.
AnycastLine::Run split_front(AnycastLine::Run& run, std::uint32_t count) {
  AnycastLine::Run front = run;
  front.count = count;
  front.body = wire::slice_batch(run.body, run.count, 0, count);
  front.charged = std::min(run.charged, front.body.size());
  run.body = wire::slice_batch(run.body, run.count, count, run.count - count);
  run.first += count;
  run.count -= count;
  run.charged -= front.charged;
  run.declined_by.clear();
  return front;
}

}  // namespace

Duration transfer_time(const Config& config, const Buffer& body) {
  if (body.size() <= wire::batch_bytes_max) return Duration::zero();
  const Duration time = config.flow.period * static_cast<Duration::rep>(body.size()) /
                        static_cast<Duration::rep>(config.flow.min_bytes);
  return std::min(time, retry_pause_max * config.request_retry_interval);
}

AnycastLine::AnycastLine(Environment& core, const GroupTable& table, Host& host,
                         std::uint64_t number, Terms terms)
    : core_(core),
      table_(table),
      host_(host),
      number_(number),
      terms_(std::move(terms)),
      members_(terms_.wants_reply),
      look_pause_(core.config.request_retry_interval / first_look_share),
      fresh_until_(core.now()) {}

wire::MessageId AnycastLine::id_of(std::uint64_t sequence) const {
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  return {self.id, self.incarnation, sequence};
}

// --- The queue ---

void AnycastLine::add(Run run) {
  if (empty()) look_at_ = MonoTime::min();
  added_at_ = run.since;
  put_back(std::move(run));
  dispatch();
}

void AnycastLine::finish(const Run& run, boost::system::error_code error, PeerRef member) {
  if (run.caller) host_.finish(run, error, member);
}

void AnycastLine::put_back(Run run) {
  if (!run.caller) return;
  wake(run.deadline);
  queued_ += run.count;
  const std::uint64_t first = run.first;
  queue_.emplace_hint(queue_.end(), first, std::move(run));
}

// A stream's window suits the rate at which members took its messages. If they slow down, the
// messages at its end must not expire while they wait for their turn.
void AnycastLine::renew_streams() {
  const MonoTime now = core_.now();
  if (now < renew_from_) return;
  renew_from_ = now + core_.config.request_retry_interval / renewal_share;
  std::set<std::uint64_t> told;
  const auto renew = [&](Run& run) {
    if (!run.caller || run.caller->stream == 0) return;
    run.deadline = now + run.caller->within;
    if (told.insert(run.caller->stream).second)
      core_.upcalls.call([caller = run.caller] { caller->done({{}, {}, {}, 0, 0}); });
  };
  for (auto& [first, run] : queue_) renew(run);
  for (auto& [first, search] : searches_) renew(search.run);
  for (auto& [first, flight] : flights_) renew(flight.run);
}

AnycastLine::Run AnycastLine::take_front(std::uint32_t count_max) {
  auto node = queue_.extract(queue_.begin());
  Run& run = node.mapped();
  queued_ -= std::min(run.count, count_max);
  if (run.count <= count_max) return std::move(run);
  Run front = split_front(run, count_max);
  node.key() = run.first;
  queue_.insert(queue_.begin(), std::move(node));
  return front;
}

std::optional<AnycastLine::Run> AnycastLine::remove(std::uint64_t sequence) {
  std::optional<Run> run;
  if (auto queued = queue_.extract(sequence)) {
    run = std::move(queued.mapped());
    queued_ -= run->count;
  } else if (const auto search = searches_.find(sequence); search != searches_.end()) {
    run = end_search(search);
  } else if (const auto flight = flights_.find(sequence); flight != flights_.end()) {
    // Its receipt will still tell of the member's room.
    run = flight->second.run;
    flight->second.run.caller = nullptr;
    flight->second.run.body = {};
    return run;
  }
  wake(core_.now());  // the caller may be removing many, so the next ones leave afterwards
  return run;
}

void AnycastLine::fail_all(errc error) {
  while (!flights_.empty()) put_back(end_flight(flights_.begin()));
  while (!searches_.empty()) put_back(end_search(searches_.begin()));
  while (!queue_.empty()) finish(take_front(UINT32_MAX), error, {});
}

void AnycastLine::dispatch() {
  const MonoTime now = core_.now();
  const std::uint32_t share = members_.share_of(queued_);
  while (!queue_.empty() && dispatch_next(now, share)) {
  }
  if (!queue_.empty() || young_ != 0) return;
  for (Member& member : members_.all()) {
    if (!member.called || member.draining) continue;
    member.called = false;
    host_.transmit(member.peer, wire::AnycastWithdrawal{terms_.group, number_, terms_.wants_reply});
  }
  if (empty()) wake(spent_at());
}

bool AnycastLine::searches_each(MonoTime now) const {
  return metered_ || now < older_peer_until_ || !core_.config.balances_anycasts;
}

// Returns false if the oldest message has to wait.
bool AnycastLine::dispatch_next(MonoTime now, std::uint32_t share) {
  const Run& oldest = queue_.begin()->second;
  if (core_.is_due(oldest.deadline)) {
    const errc error = timeout_of(oldest);
    finish(take_front(UINT32_MAX), error, {});
    return true;
  }
  const bool may_offer = young_ == 0 && oldest.declined_by.empty();
  if (may_offer) {
    // An older message must not be overtaken because its search is slow.
    if (const auto slow = searches_.begin();
        slow != searches_.end() && slow->first < oldest.first && may_release(slow->second, now)) {
      release(slow);
      return true;
    }
    const OwnMember own = offer_to_own_member();
    if (own != OwnMember::unavailable) return own == OwnMember::offered;
  }
  if (now >= released_launch_ + core_.config.request_timeout) released_.clear();
  if (searched_ >= sharers_ && now >= fresh_until_ && young_ == 0 && released_.empty()) {
    searched_ = 0;
    if (!inconclusive_) members_.begin_round();
  }
  const bool in_round = searched_ < sharers_ && released_.empty();
  const bool may_search =
      now >= look_at_ &&
      (young_ < std::max(young_max_, in_round ? sharers_ : 1) || !core_.config.maintenance);
  if (may_offer && !searches_each(now) && !(in_round && may_search)) {
    const Duration patience = std::max(core_.config.request_retry_interval / 4, 8 * search_time_);
    const bool overdue = now - oldest.since > patience;
    if (Member* member = members_.next(overdue)) {
      offer(*member, take_front(std::min(share, members_.credit(*member))),
            members_.backlog_max(*member));
      return true;
    }
    // A member that is faster than its round trip never refuses, which would start a search.
    if (overdue && may_search && now >= widen_at_ && !members_.saturated().empty()) {
      widen_at_ = now + patience / 2;
      begin_search(now, members_.saturated());
      return true;
    }
    if (members_.expects_receipt()) return false;
  }
  if (now < look_at_) wake(look_at_);
  if (may_search) begin_search(now);
  return may_search;
}

// This node's own member is the nearest, and is preferred while it has room and no backlog.
AnycastLine::OwnMember AnycastLine::offer_to_own_member() {
  const Group* group = table_.find(terms_.group);
  if (!group || !group->is_member() || !group->in_tree() || !core_.config.balances_anycasts ||
      is_among(terms_.passed_over, core_.self))
    return OwnMember::unavailable;
  const AnycastRoom room = core_.events.anycast_room(terms_.group, terms_.wants_reply, false);
  if (room.messages == 0 || room.backlog >= anycast_backlog_from) return OwnMember::unavailable;
  Member& own = members_[core_.self];
  if (own.state == KnownMembers::State::full) return OwnMember::unavailable;
  const std::uint32_t limit =
      terms_.wants_reply ? room.messages : std::min(room.messages, own.window - room.backlog);
  if (own.draining || own.in_flight >= limit) return OwnMember::answering;
  offer(own, take_front(limit - own.in_flight), terms_.wants_reply || own.alone ? 0 : own.window);
  return OwnMember::offered;
}

// --- Searches ---

void AnycastLine::begin_search(MonoTime now, const wire::Peers& saturated) {
  Run run = take_front(1);
  const std::uint64_t sequence = run.first;
  Search& search = searches_.emplace(sequence, Search{std::move(run)}).first->second;
  search.lost_one = search.run.in_doubt;
  if (!searches_each(now)) search.callers = members_.take_callers();
  search.callers.insert(search.callers.end(), saturated.begin(), saturated.end());
  search.widens = !saturated.empty();
  search.pause = core_.retry_interval();
  if (!terms_.wants_reply && core_.config.balances_anycasts) {
    // Other groups may share the host's counter, which would make a round skip members.
    const std::uint32_t turn = host_.next_turn(terms_.group);
    turn_ = turn_ ? *turn_ + 1 : turn;
    search.balance = {.phase = wire::AnycastPhase::ascend, .turn = *turn_, .attempt = ++attempts_};
  }
  if (searched_ < sharers_ && released_.empty() && !search.widens && may_release(search, now)) {
    search.release_at = search_time_ > round_wait_max ? now : now + round_wait_max;
    wake(search.release_at);
  }
  ++young_;
  searched_ = std::min(searched_ + 1, sharers_max);
  fresh_until_ = now + round_interval(search_time_);
  wake(now + order_wait());
  launch(search);
}

// An older peer might deliver the message during the search.
bool AnycastLine::may_release(const Search& search, MonoTime now) {
  const auto could_take = [this](const Member& member) { return members_.credit(member) != 0; };
  return search.run.declined_by.empty() && !searches_each(now) && core_.events.allows_loans() &&
         std::ranges::any_of(members_.all(), could_take);
}

void AnycastLine::release(Searches::iterator search) {
  released_.insert(search->first);
  released_launch_ = search->second.launched;
  inconclusive_ = true;
  put_back(end_search(search));
}

void AnycastLine::launch(Search& search) {
  const MonoTime now = core_.now();
  const Run& run = search.run;
  wire::Anycast message;
  message.group = terms_.group;
  message.id = id_of(run.first);
  message.origin = core_.self;
  message.body = run.body;
  message.proof = terms_.proof;
  message.within_ms = time_left(run.deadline, now);
  message.wants_reply = terms_.wants_reply;
  message.passed_over = terms_.passed_over;
  for (const wire::Peers* busy : {&run.declined_by, &std::as_const(search.callers)}) {
    for (const PeerRef peer : *busy) {
      if (message.passed_over.size() < wire::limit::passed_over)
        message.passed_over.push_back(peer);
      message.met_busy = true;
    }
  }
  message.balance = search.balance;
  if (core_.config.balances_anycasts)
    message.sender = {number_, terms_.patience != Patience::none, microseconds_of(now - run.since)};
  search.answered = false;
  search.launched = now;
  search.due = now + search.pause + transfer_time(core_.config, run.body);
  search.pause = std::min(2 * search.pause, retry_pause_max * core_.config.request_retry_interval);
  wake(search.due);
  host_.launch(number_, message);
}

// How long later messages wait for a search or a receipt, which may have been lost.
Duration AnycastLine::order_wait() const {
  const Duration retry = core_.config.request_retry_interval;
  return std::clamp(2 * search_time_, retry / order_wait_share, retry);
}

void AnycastLine::stop_waiting_for(Search& search) {
  if (std::exchange(search.young, false)) --young_;
}

AnycastLine::Run AnycastLine::end_search(Searches::iterator search) {
  stop_waiting_for(search->second);
  return std::move(searches_.extract(search).mapped().run);
}

void AnycastLine::on(const wire::AnycastReply& reply) {
  // A released search may meet the member that has taken its message meanwhile.
  const Member* taker =
      reply.error == 0 && !reply.searching ? members_.find(reply.member) : nullptr;
  if (taker && released_.contains(reply.id.sequence) && !searches_.contains(reply.id.sequence)) {
    wire::AnycastInvitation invitation;
    invitation.search = reply.id;
    invitation.sharers = sharers_;
    invitation.in_turn = taker->turn_in != 0;
    invitation.alone = taker->alone && members_.all().size() == 1;
    return on(reply.member, invitation);
  }
  if (!reply.searching) {
    released_.erase(reply.id.sequence);
    // The tree is being repaired.
    inconclusive_ = static_cast<errc>(reply.error) == errc::busy && reply.retry_after_ms != 0;
  }
  const auto found = searches_.find(reply.id.sequence);
  if (found == searches_.end()) return;
  Search& search = found->second;
  const Duration retry = core_.config.request_retry_interval;
  if (reply.searching) {
    search.due = core_.now() + retry + transfer_time(core_.config, search.run.body);
    return wake(search.due);
  }
  const auto error = static_cast<errc>(reply.error);
  young_max_ = std::min(young_max_ + 1, young_searches_max);
  search.answered = true;
  if (error == errc::busy || error == errc::no_member) {
    found_nobody(found, error == errc::busy, reply.retry_after_ms != 0);
  } else if (reply.error == 0) {
    older_peer_until_ = core_.now() + retry;
    look_pause_ = retry / first_look_share;
    look_at_ = MonoTime::min();
    finish(end_search(found), {}, reply.member);
  } else if (error != errc::limit || !back_off(search, reply)) {
    finish(end_search(found), error, {});
  }
  dispatch();
}

// Returns false if the rate limit leaves no room before the deadline.
bool AnycastLine::back_off(Search& search, const wire::AnycastReply& reply) {
  metered_ = true;
  if (reply.retry_after_ms == 0) return false;
  const Duration wait = std::chrono::milliseconds(reply.retry_after_ms);
  search.due = core_.due_after(wait + wait / 8, 0.1);
  if (search.due >= search.run.deadline) return false;
  search.last_refusal = errc::limit;
  stop_waiting_for(search);
  wake(search.due);
  return true;
}

// After a lost search, members may still be rejoining. An older peer may even have taken its
// message.
bool AnycastLine::doubts_refusal(const Search& search, MonoTime now) const {
  const bool may_be_taken =
      search.run.in_doubt || searches_each(now) || !core_.events.allows_loans();
  return search.lost_one && (may_be_taken || now < search.refused_at + 2 * core_.retry_interval());
}

void AnycastLine::found_nobody(Searches::iterator found, bool busy, bool under_repair) {
  Search& search = found->second;
  const MonoTime now = core_.now();
  if (search.widens) {
    widen_at_ =
        now + std::max(round_interval(search_time_), core_.config.request_retry_interval / 4);
    return put_back(end_search(found));
  }
  const Duration pause_max = core_.config.request_retry_interval / longest_look_share;
  const bool waits = under_repair || terms_.patience == Patience::until_deadline ||
                     (busy && terms_.patience == Patience::while_busy);
  search.run.declined_by.clear();
  searched_ = sharers_;
  search.refused_at = waits ? never : std::min(search.refused_at, now);
  if (!core_.config.maintenance || (!waits && !doubts_refusal(search, now)))
    return finish(end_search(found), errc::no_member, {});
  if (!waits) {
    search.last_refusal = errc::no_member;
    if (search.balance.attempt != 0) search.balance.attempt = ++attempts_;
    search.due = now + pause_max;
    stop_waiting_for(search);
    return wake(search.due);
  }
  young_max_ = 1;
  // A member that has called since this search passed it is found by the next one.
  bool was_called = false;
  if (searches_each(now)) {
    for (Member& member : members_.all()) was_called |= std::exchange(member.called, false);
  }
  if (!was_called && now >= look_at_) {
    look_at_ = now + look_pause_;
    look_pause_ = std::min(2 * look_pause_, pause_max);
  }
  starved_until_ = std::max(now, look_at_);
  put_back(end_search(found));
}

void AnycastLine::on(PeerRef from, const wire::AnycastInvitation& invitation) {
  const bool is_call = invitation.search == wire::MessageId{};
  const auto found = searches_.find(invitation.search.sequence);
  const bool is_released =
      found == searches_.end() && released_.contains(invitation.search.sequence);
  if (!is_call && ((found == searches_.end() && !is_released) ||
                   invitation.search != id_of(invitation.search.sequence)))
    return;
  if (is_among(terms_.passed_over, from)) return;
  const MonoTime now = core_.now();
  metered_ |= invitation.metered;
  Member& member = members_.invited(from, invitation);
  if (is_call) {
    if (searches_each(now)) look_at_ = MonoTime::min();
    return dispatch();
  }
  if (released_.erase(invitation.search.sequence) != 0) {
    search_time_ = now - released_launch_;
  } else if (!found->second.lost_one) {
    search_time_ = now - found->second.launched;
  }
  fresh_until_ = now + round_interval(search_time_);
  sharers_ = std::clamp(invitation.sharers, 1U, sharers_max);
  young_max_ = searches_each(now) ? std::min(young_max_ + 1, young_searches_max) : 1;
  look_at_ = MonoTime::min();  // there may be more members like this one
  inconclusive_ = false;
  if (is_released) return dispatch();
  Run run = end_search(found);
  if (member.draining) {
    put_back(std::move(run));
  } else {
    // An older message may have come back meanwhile. A rate limit has counted only this one.
    if (!metered_ && !queue_.empty() && queue_.begin()->first < run.first &&
        queue_.begin()->second.declined_by.empty())
      put_back(std::exchange(run, take_front(1)));
    offer(member, std::move(run), members_.backlog_max(member));
  }
  dispatch();
}

// --- Offers ---

void AnycastLine::offer(Member& member, Run run, std::uint32_t backlog_max) {
  member.in_flight += run.count;
  member.given += run.count;
  member.called = false;
  const std::uint64_t first = run.first;
  Flight flight{std::move(run), member.peer, backlog_max, member.series, member.processed};
  flight.first_serial = serial_ + 1;
  flight.late_at = core_.now() + order_wait();
  wake(flight.late_at);
  const Duration retry = core_.config.request_retry_interval;
  flight.pause = std::clamp(4 * search_time_, retry, 2 * retry);
  send(flights_.emplace_hint(flights_.end(), first, std::move(flight))->second);
}

void AnycastLine::send(Flight& flight) {
  const MonoTime now = core_.now();
  const Run& run = flight.run;
  flight.serial = ++serial_;
  flight.due = now + flight.pause;
  flight.pause = std::min(2 * flight.pause, retry_pause_max * core_.config.request_retry_interval);
  wire::AnycastOffer offer{.group = terms_.group,
                           .line = number_,
                           .wants_reply = terms_.wants_reply,
                           .id = id_of(run.first + run.count - 1),
                           .count = run.count,
                           .body = run.body,
                           .proof = terms_.proof,
                           .within_ms = time_left(run.deadline, now),
                           .serial = flight.serial,
                           .repeated = flight.serial != flight.first_serial,
                           .backlog_max = flight.backlog_max,
                           .series = flight.series,
                           .patient = terms_.patience != Patience::none,
                           .waited_us = microseconds_of(now - run.since)};
  if (!queue_.empty()) {
    offer.next_sequence = queue_.begin()->first;
    offer.next_waited_us = microseconds_of(now - queue_.begin()->second.since);
  }
  ++core_.counters.anycast_offers;
  wake(flight.due);
  host_.transmit(flight.member, std::move(offer));
}

AnycastLine::Run AnycastLine::end_flight(Flights::iterator flight) {
  KnownMembers::landed(members_[flight->second.member], flight->second.run.count);
  return std::move(flights_.extract(flight).mapped().run);
}

void AnycastLine::on(PeerRef from, const wire::AnycastReceipt& receipt) {
  using Refusal = wire::AnycastRefusal;
  const auto found = flights_.find(receipt.id.sequence);
  if (found == flights_.end() || receipt.id != id_of(found->first)) return;
  const Flight& flight = found->second;
  const PeerTable& peers = core_.env.peers();
  if (peers.id(from) != peers.id(flight.member) || receipt.serial < flight.first_serial) return;
  // The member may yet take from a later copy what it has refused of this one.
  const bool all_taken = receipt.taken >= flight.run.count;
  if (!all_taken && receipt.serial != flight.serial) return;
  Member& member = members_[flight.member];
  member.answered_serial = std::max(member.answered_serial, receipt.serial);
  member.answered_at = core_.now();
  if (receipt.taken != 0 && flight.run.caller && flight.run.caller->stream != 0) renew_streams();
  members_.answered(member, receipt, flight.series, flight.processed_before);
  if (receipt.refusal == Refusal::waits) starved_until_ = std::max(starved_until_, core_.now());
  Run run = end_flight(found);
  if (all_taken) {
    finish(run, {}, from);
    return dispatch();
  }
  if (receipt.taken != 0) finish(split_front(run, receipt.taken), {}, from);
  const bool declined = receipt.refusal == Refusal::declined;
  if (receipt.refusal == Refusal::denied) {
    finish(run, errc::denied, {});
  } else if (declined &&
             run.declined_by.size() + terms_.passed_over.size() >= wire::limit::passed_over) {
    finish(run, errc::no_member, {});
  } else {
    if (declined) run.declined_by.push_back(from);
    put_back(std::move(run));
  }
  dispatch();
}

// --- Failures and time ---

// Its offers stay with it until Pastry has found that it has failed.
void AnycastLine::suspect(PeerRef peer) {
  members_[peer].state = KnownMembers::State::absent;
  core_.upcalls.call([&pastry = core_.pastry, peer] { pastry.suspect(peer); });
}

void AnycastLine::unreachable(PeerRef peer) {
  Member* member = members_.find(peer);
  if (!member) return;
  member->state = KnownMembers::State::absent;
  if (member->in_flight != 0) suspect(peer);
  wake(core_.now());
}

void AnycastLine::peer_failed(PeerRef peer) {
  Member* member = members_.find(peer);
  if (!member) return;
  member->state = KnownMembers::State::absent;
  member->called = false;
  for (auto next = flights_.begin(); next != flights_.end();) {
    const auto flight = next++;
    if (flight->second.member != peer) continue;
    flight->second.run.in_doubt = true;
    put_back(end_flight(flight));
  }
  wake(core_.now());
}

errc AnycastLine::timeout_of(const Run& run) const {
  return run.since <= starved_until_ && !run.in_doubt ? errc::no_member : errc::timed_out;
}

// The line has one timer, and looks at all its messages when that fires.
void AnycastLine::tick() {
  const MonoTime now = core_.now();
  due_ = MonoTime::min();  // suspends wake()
  tick_flights(now);
  tick_searches(now);
  MonoTime due = never;
  for (auto next = queue_.begin(); next != queue_.end();) {
    const Run& run = next->second;
    if (now < run.deadline) {
      due = std::min(due, run.deadline);
      ++next;
    } else {
      queued_ -= run.count;
      finish(run, timeout_of(run), {});
      next = queue_.erase(next);
    }
  }
  for (const auto& [first, flight] : flights_)
    due = std::min({due, flight.late_at, flight.due, flight.run.deadline});
  for (const auto& [first, search] : searches_) {
    due = std::min({due, search.due, search.run.deadline, search.release_at,
                    search.young ? search.launched + order_wait() +
                                       transfer_time(core_.config, search.run.body)
                                 : never});
  }
  due_ = never;
  wake(std::max(due, now + scan_interval_min));
  dispatch();
}

// While receipts for earlier offers keep arriving, this one is still queued behind them.
void AnycastLine::postpone_if_queued(Flight& flight) {
  const Member& member = members_[flight.member];
  // So is one whose bytes have not left. A probe shows whether the member has stopped reading.
  if (core_.pastry.group_backlog(flight.member, terms_.group) != 0 &&
      flight.serial > member.answered_serial) {
    flight.due = core_.now() + core_.retry_interval();
    if (core_.now() >= member.answered_at + core_.retry_interval())
      core_.upcalls.call([&pastry = core_.pastry, peer = flight.member] { pastry.suspect(peer); });
  }
  if (flight.serial <= member.answered_serial) return;
  flight.due = std::max(flight.due, member.answered_at + core_.config.request_retry_interval);
}

void AnycastLine::tick_flights(MonoTime now) {
  wire::Peers silent;
  for (auto next = flights_.begin(); next != flights_.end();) {
    const auto entry = next++;
    Flight& flight = entry->second;
    if (now >= flight.due) postpone_if_queued(flight);
    if (now >= flight.late_at) {
      flight.late_at = never;
      members_[flight.member].late = true;
    }
    if (now >= flight.due && !is_among(silent, flight.member)) silent.push_back(flight.member);
    if (now >= flight.run.deadline || (now >= flight.due && !flight.run.caller)) {
      finish(end_flight(entry), errc::timed_out, {});
    } else if (now >= flight.due) {
      send(flight);
    }
  }
  for (const PeerRef peer : silent) suspect(peer);
}

void AnycastLine::tick_searches(MonoTime now) {
  for (auto next = searches_.begin(); next != searches_.end();) {
    const auto entry = next++;
    Search& search = entry->second;
    if (now >= search.launched + order_wait() + transfer_time(core_.config, search.run.body))
      stop_waiting_for(search);
    if (now >= search.run.deadline) {
      const bool refused = search.last_refusal != errc{} && !search.run.in_doubt;
      const errc error = refused ? search.last_refusal : timeout_of(search.run);
      finish(end_search(entry), error, {});
    } else if (now >= search.release_at) {
      release(entry);
    } else if (now >= search.due) {
      search.lost_one |= !search.answered;
      ++core_.counters.anycasts_repeated;
      launch(search);
    }
  }
}

MonoTime AnycastLine::spent_at() const {
  return std::max(fresh_until_, added_at_) + core_.config.request_retry_interval;
}

bool AnycastLine::is_spent() const {
  return empty() && (core_.now() >= spent_at() || !core_.config.maintenance);
}

void AnycastLine::wake(MonoTime at) {
  if (at >= due_) return;
  due_ = at;
  host_.wake(number_, at);
}

}  // namespace canopy::scribe
