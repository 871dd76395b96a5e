#include "overlay/scribe/request/anycast_line.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "overlay/scribe/request/anycast_search.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::scribe {
namespace {

constexpr int retry_pause_max = 8;  // The unit is Config::request_retry_interval.
// These two divide that interval.
constexpr int order_wait_share = 16;
constexpr int renewal_share = 16;
constexpr Duration scan_interval_min = 1ms;
// A round's search delays a message that a known member could take by at most this time.
constexpr Duration round_wait_max = 25ms;

std::uint64_t microseconds_of(Duration time) {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(time).count());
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
      rounds_(core.now()),
      backoff_(core.config.request_retry_interval) {}

wire::MessageId AnycastLine::id_of(std::uint64_t sequence) const {
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  return {self.id, self.incarnation, sequence};
}

// --- The queue ---

void AnycastLine::add(Run run) {
  if (empty()) backoff_.resume();
  added_at_ = run.since;
  enqueue(std::move(run));
  dispatch();
}

void AnycastLine::finish(const Run& run, boost::system::error_code error, PeerRef member) {
  if (run.caller) host_.finish(run, error, member);
}

void AnycastLine::enqueue(Run run) {
  if (!run.caller) return;
  wake(run.deadline);
  queue_.insert(std::move(run));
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
    const bool is_first_of_stream = told.insert(run.caller->stream).second;
    // An outcome with a count of 0 reports the renewal.
    if (is_first_of_stream)
      core_.upcalls.call([caller = run.caller] { caller->done({{}, {}, {}, 0, 0}); });
  };
  queue_.for_each(renew);
  for (auto& [first, search] : searches_) renew(search.run);
  for (auto& [first, offer] : offers_) renew(offer.run);
}

std::optional<AnycastLine::Run> AnycastLine::remove(std::uint64_t sequence) {
  std::optional<Run> run = queue_.remove(sequence);
  if (!run) {
    if (const auto search = searches_.find(sequence); search != searches_.end()) {
      run = searches_.remove(search);
    } else if (const auto offer = offers_.find(sequence); offer != offers_.end()) {
      return OpenOffers::withdraw(offer->second);
    }
  }
  // The next messages leave from the timer, because the caller may be about to remove them too.
  wake(core_.now());
  return run;
}

void AnycastLine::fail_all(errc error) {
  while (!offers_.empty()) enqueue(offers_.remove(offers_.begin(), members_));
  while (!searches_.empty()) enqueue(searches_.remove(searches_.begin()));
  while (!queue_.empty()) finish(queue_.take_front(), error, {});
}

void AnycastLine::dispatch() {
  const MonoTime now = core_.now();
  const std::uint32_t share = members_.share_of(queue_.message_count());
  while (!queue_.empty()) {
    const bool has_moved = dispatch_next(now, share);
    if (!has_moved) return;
  }
  if (searches_.awaits_any()) return;
  // Members that have called are keeping room for this line, which has nothing left for them.
  for (Member& member : members_.all()) {
    if (!member.called || member.draining) continue;
    member.called = false;
    host_.transmit(member.peer, wire::AnycastWithdrawal{terms_.group, number_, terms_.wants_reply});
  }
  if (empty()) wake(spent_at());
}

// Whether each message needs a search of its own, although members may be known.
bool AnycastLine::searches_each() const { return metered_ || !core_.config.balances_anycasts; }

// Takes one step for the oldest message, and returns false if that has to wait. The choices are, in
// this order: this node's own member, the search of an open round, a known member, another search.
bool AnycastLine::dispatch_next(MonoTime now, std::uint32_t share) {
  const Run& oldest = queue_.oldest();
  if (core_.is_due(oldest.deadline)) {
    const errc error = timeout_of(oldest);
    finish(queue_.take_front(), error, {});
    return true;
  }
  // A declined message needs a search, which passes over the members that have declined it.
  const bool may_offer = !searches_.awaits_any() && oldest.declined_by.empty();
  if (may_offer) {
    // An older message must not be overtaken because its search is slow.
    if (const auto slow = searches_.begin();
        slow != searches_.end() && slow->first < oldest.first && may_release(slow->second)) {
      release(slow);
      return true;
    }
    const OwnMember own = offer_to_own_member();
    if (own != OwnMember::unavailable) return own == OwnMember::offered;
  }
  rounds_.expire_released(now, core_.config.request_timeout);
  if (rounds_.is_next_due(now) && !searches_.awaits_any()) {
    rounds_.begin_round();
    if (rounds_.is_conclusive()) members_.begin_round();
  }
  const bool in_round = rounds_.is_open();
  const bool is_paused = now < backoff_.paused_until();
  const bool may_search = !is_paused && (searches_.has_room(in_round ? rounds_.sharers() : 1) ||
                                         !core_.config.maintenance);
  if (may_offer && !searches_each() && !(in_round && may_search)) {
    const Duration overdue_after =
        std::max(core_.config.request_retry_interval / 4, 8 * rounds_.search_time());
    const bool overdue = now - oldest.since > overdue_after;
    if (Member* member = members_.next(overdue)) {
      make_offer(*member, queue_.take_front(std::min(share, members_.credit(*member))),
                 members_.backlog_max(*member));
      return true;
    }
    // A member that is faster than its round trip never refuses, so no refusal starts a search for
    // further members. An overdue message starts one instead.
    if (overdue && may_search && backoff_.may_widen(now) && !members_.saturated().empty()) {
      backoff_.pause_widening(now + overdue_after / 2);
      begin_search(now, members_.saturated());
      return true;
    }
    if (members_.expects_receipt()) return false;
  }
  if (is_paused) wake(backoff_.paused_until());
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
  make_offer(own, queue_.take_front(limit - own.in_flight),
             terms_.wants_reply || own.alone ? 0 : own.window);
  return OwnMember::offered;
}

// --- Searches ---

// Starts a search for the oldest message. It passes over the `saturated` members.
void AnycastLine::begin_search(MonoTime now, const wire::Peers& saturated) {
  Search& search = searches_.add(queue_.take_front(1));
  if (!searches_each()) search.known_busy = members_.take_callers();
  search.known_busy.insert(search.known_busy.end(), saturated.begin(), saturated.end());
  search.widens = !saturated.empty();
  search.pause = core_.retry_interval();
  if (!terms_.wants_reply && core_.config.balances_anycasts)
    searches_.take_turn(search, host_.next_turn(terms_.group));
  if (rounds_.is_open() && !search.widens && may_release(search)) {
    search.release_at = rounds_.search_time() > round_wait_max ? now : now + round_wait_max;
    wake(search.release_at);
  }
  rounds_.note_search(now);
  wake(now + order_wait());
  launch(search);
}

// Whether a known member may get the message while its search goes on.
bool AnycastLine::may_release(const Search& search) {
  const auto could_take = [this](const Member& member) { return members_.credit(member) != 0; };
  return search.run.declined_by.empty() && !searches_each() &&
         std::ranges::any_of(members_.all(), could_take);
}

void AnycastLine::release(OpenSearches::Iterator search) {
  rounds_.release(search->first, search->second.launched);
  enqueue(searches_.remove(search));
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
  for (const wire::Peers* busy : {&run.declined_by, &std::as_const(search.known_busy)}) {
    for (const PeerRef peer : *busy) {
      if (message.passed_over.size() < wire::limit::passed_over)
        message.passed_over.push_back(peer);
      message.met_busy = true;
    }
  }
  message.balance = search.balance;
  if (core_.config.balances_anycasts)
    message.sender = {number_, terms_.patience != Patience::none, microseconds_of(now - run.since)};
  searches_.note_launch(search, now);
  search.due = now + search.pause + transfer_time(core_.config, run.body);
  search.pause = std::min(2 * search.pause, retry_pause_max * core_.config.request_retry_interval);
  wake(search.due);
  host_.launch(number_, message);
}

// How long later messages wait for a search or a receipt, which may have been lost.
Duration AnycastLine::order_wait() const {
  const Duration retry = core_.config.request_retry_interval;
  return std::clamp(2 * rounds_.search_time(), retry / order_wait_share, retry);
}

MonoTime AnycastLine::awaited_until(const Search& search) const {
  return search.launched + order_wait() + transfer_time(core_.config, search.run.body);
}

void AnycastLine::on(const wire::AnycastReply& reply) {
  const std::uint64_t sequence = reply.id.sequence;
  const auto error = static_cast<errc>(reply.error);
  // A released search may meet the member that has taken its message meanwhile. That member
  // reports success instead of inviting the line, so its reply stands in for the invitation.
  const Member* taker =
      reply.error == 0 && !reply.searching ? members_.find(reply.member) : nullptr;
  if (taker && rounds_.is_released(sequence) && !searches_.contains(sequence)) {
    wire::AnycastInvitation invitation;
    invitation.search = reply.id;
    invitation.sharers = rounds_.sharers();
    invitation.in_turn = taker->turn_in != 0;
    invitation.alone = taker->alone && members_.all().size() == 1;
    on(reply.member, invitation);
    return;
  }
  const bool has_retry_time = reply.retry_after_ms != 0;
  // A tree under repair answers `busy` with a retry time (anycast_visits.hpp).
  if (!reply.searching) rounds_.note_reply(sequence, error == errc::busy && has_retry_time);
  const auto found = searches_.find(sequence);
  if (found == searches_.end()) return;
  const Duration retry = core_.config.request_retry_interval;
  if (reply.searching) {
    Search& search = found->second;
    search.due = core_.now() + retry + transfer_time(core_.config, search.run.body);
    wake(search.due);
    return;
  }
  searches_.grow_window();
  if (error == errc::busy || error == errc::no_member) {
    found_nobody(found, error == errc::busy, has_retry_time);
  } else if (reply.error == 0) {
    // A member has taken the message from this search, or has had it already.
    backoff_.reset(retry);
    finish(searches_.remove(found), {}, reply.member);
  } else if (error == errc::limit) {
    wait_out_rate_limit(found, reply.retry_after_ms);
  } else {
    finish(searches_.remove(found), error, {});
  }
  dispatch();
}

// The message fails unless the rate limit leaves room for it before its deadline.
void AnycastLine::wait_out_rate_limit(OpenSearches::Iterator found, std::uint32_t retry_after_ms) {
  constexpr double jitter = 0.1;
  Search& search = found->second;
  metered_ = true;
  const Duration wait = std::chrono::milliseconds(retry_after_ms);
  // The extra eighth keeps the jitter from making the retry too early.
  search.due = retry_after_ms == 0 ? never : core_.due_after(wait + wait / 8, jitter);
  if (search.due >= search.run.deadline) {
    finish(searches_.remove(found), errc::limit, {});
    return;
  }
  search.last_refusal = errc::limit;
  searches_.note_refusal(search);
  wake(search.due);
}

// Whether a search that has found nobody is repeated although its caller does not wait. After a
// failure, members may still be rejoining, and one of them may even have taken the message.
bool AnycastLine::doubts_refusal(const Search& search, MonoTime now) const {
  const bool may_be_taken = search.run.in_doubt || searches_each();
  return search.met_failure &&
         (may_be_taken || now < search.refused_at + 2 * core_.retry_interval());
}

void AnycastLine::found_nobody(OpenSearches::Iterator found, bool busy, bool under_repair) {
  Search& search = found->second;
  const MonoTime now = core_.now();
  const Duration retry = core_.config.request_retry_interval;
  if (search.widens) {
    backoff_.pause_widening(now + std::max(rounds_.interval(), retry / 4));
    enqueue(searches_.remove(found));
    return;
  }
  const bool waits = under_repair || terms_.patience == Patience::until_deadline ||
                     (busy && terms_.patience == Patience::while_busy);
  search.run.declined_by.clear();
  rounds_.end_round();
  search.refused_at = waits ? never : std::min(search.refused_at, now);
  if (!core_.config.maintenance || (!waits && !doubts_refusal(search, now))) {
    finish(searches_.remove(found), errc::no_member, {});
    return;
  }
  if (!waits) {
    search.last_refusal = errc::no_member;
    searches_.renew_attempt(search);
    search.due = now + SearchBackoff::longest_pause(retry);
    searches_.note_refusal(search);
    wake(search.due);
    return;
  }
  searches_.reset_window();
  // A member that has called since this search passed it is found by the next one, so that search
  // does not pause.
  bool was_called = false;
  if (searches_each()) was_called = members_.forget_calls();
  if (!was_called) backoff_.pause(now, retry);
  starved_until_ = std::max(now, backoff_.paused_until());
  enqueue(searches_.remove(found));
}

void AnycastLine::on(PeerRef from, const wire::AnycastInvitation& invitation) {
  const std::uint64_t sequence = invitation.search.sequence;
  const bool is_call = invitation.search == wire::MessageId{};
  const auto found = searches_.find(sequence);
  const bool is_open = found != searches_.end();
  const bool is_known = is_open || rounds_.is_released(sequence);
  if (!is_call && (!is_known || invitation.search != id_of(sequence))) return;
  if (is_among(terms_.passed_over, from)) return;
  const MonoTime now = core_.now();
  metered_ |= invitation.metered;
  Member& member = members_.invited(from, invitation);
  if (is_call) {
    if (searches_each()) backoff_.resume();
    dispatch();
    return;
  }
  std::optional<MonoTime> launched;
  if (is_open && !found->second.met_failure) launched = found->second.launched;
  rounds_.note_invitation(sequence, invitation.sharers, launched, now);
  if (searches_each()) {
    searches_.grow_window();
  } else {
    searches_.reset_window();
  }
  backoff_.resume();  // There may be more members like this one.
  if (is_open) offer_after_search(member, searches_.remove(found));
  dispatch();
}

// --- Offers ---

void AnycastLine::offer_after_search(Member& member, Run run) {
  if (member.draining) {
    enqueue(std::move(run));
    return;
  }
  // An older message may have returned to the queue during the search, and then goes first. That
  // is not allowed under a rate limit, which has counted only the message of the search.
  const bool yields = !metered_ && !queue_.empty() && queue_.oldest().first < run.first &&
                      queue_.oldest().declined_by.empty();
  if (yields) {
    Run newer = std::exchange(run, queue_.take_front(1));
    enqueue(std::move(newer));
  }
  make_offer(member, std::move(run), members_.backlog_max(member));
}

void AnycastLine::make_offer(Member& member, Run run, std::uint32_t backlog_max) {
  const MonoTime late_at = core_.now() + order_wait();
  wake(late_at);
  const Duration retry = core_.config.request_retry_interval;
  const Duration pause = std::clamp(4 * rounds_.search_time(), retry, 2 * retry);
  send(offers_.add(member, std::move(run), backlog_max, late_at, pause));
}

void AnycastLine::send(Offer& offer) {
  const MonoTime now = core_.now();
  const Run& run = offer.run;
  offers_.note_copy(offer, now, retry_pause_max * core_.config.request_retry_interval);
  wire::AnycastOffer message{.group = terms_.group,
                             .line = number_,
                             .wants_reply = terms_.wants_reply,
                             .id = id_of(run.first + run.count - 1),
                             .count = run.count,
                             .body = run.body,
                             .proof = terms_.proof,
                             .within_ms = time_left(run.deadline, now),
                             .serial = offer.serial,
                             .repeated = offer.serial != offer.first_serial,
                             .backlog_max = offer.backlog_max,
                             .series = offer.series,
                             .patient = terms_.patience != Patience::none,
                             .waited_us = microseconds_of(now - run.since)};
  if (!queue_.empty()) {
    const Run& next = queue_.oldest();
    message.next_sequence = next.first;
    message.next_waited_us = microseconds_of(now - next.since);
  }
  ++core_.counters.anycast_offers;
  wake(offer.due);
  host_.transmit(offer.member, std::move(message));
}

void AnycastLine::on(PeerRef from, const wire::AnycastReceipt& receipt) {
  using Refusal = wire::AnycastRefusal;
  const auto found = offers_.find(receipt.id.sequence);
  if (found == offers_.end() || receipt.id != id_of(found->first)) return;
  const Offer& offer = found->second;
  const PeerTable& peers = core_.env.peers();
  if (peers.id(from) != peers.id(offer.member) || !offer.is_settled_by(receipt)) return;
  Member& member = members_[offer.member];
  member.answered_serial = std::max(member.answered_serial, receipt.serial);
  member.answered_at = core_.now();
  if (receipt.taken != 0 && offer.run.caller && offer.run.caller->stream != 0) renew_streams();
  members_.answered(member, receipt, offer.series, offer.processed_before);
  if (receipt.refusal == Refusal::waits) starved_until_ = std::max(starved_until_, core_.now());
  Run run = offers_.remove(found, members_);
  if (receipt.taken >= run.count) {
    finish(run, {}, from);
    dispatch();
    return;
  }
  if (receipt.taken != 0) finish(run.split_front(receipt.taken), {}, from);
  const bool declined = receipt.refusal == Refusal::declined;
  if (receipt.refusal == Refusal::denied) {
    finish(run, errc::denied, {});
  } else if (declined &&
             run.declined_by.size() + terms_.passed_over.size() >= wire::limit::passed_over) {
    finish(run, errc::no_member, {});  // A search has no room to pass over a further member.
  } else {
    if (declined) run.declined_by.push_back(from);
    enqueue(std::move(run));
  }
  dispatch();
}

// --- Failures and time ---

// Makes Pastry check whether the peer is alive.
void AnycastLine::probe(PeerRef peer) {
  core_.upcalls.call([&pastry = core_.pastry, peer] { pastry.suspect(peer); });
}

// The member gets no new offers, but keeps its open ones until Pastry has found that it has failed.
void AnycastLine::suspect(PeerRef peer) {
  members_[peer].state = KnownMembers::State::absent;
  probe(peer);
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
  for (auto next = offers_.begin(); next != offers_.end();) {
    const auto offer = next++;
    if (offer->second.member != peer) continue;
    offer->second.run.in_doubt = true;
    enqueue(offers_.remove(offer, members_));
  }
  wake(core_.now());
}

// `no_member` tells the caller that nobody has the message, so a run in doubt never gets it.
errc AnycastLine::timeout_of(const Run& run) const {
  return run.since <= starved_until_ && !run.in_doubt ? errc::no_member : errc::timed_out;
}

// The line has one timer, and looks at all its messages when that fires.
void AnycastLine::tick() {
  const MonoTime now = core_.now();
  timer_at_ = MonoTime::min();  // This disables wake() until the next deadline is known.
  tick_offers(now);
  tick_searches(now);
  MonoTime due = queue_.expire(now, [this](const Run& run) { finish(run, timeout_of(run), {}); });
  due = std::min(due, offers_.next_deadline());
  for (const auto& [first, search] : searches_) {
    due = std::min({due, search.due, search.run.deadline, search.release_at});
    if (search.stage == OpenSearches::Stage::awaited) due = std::min(due, awaited_until(search));
  }
  timer_at_ = never;
  wake(std::max(due, now + scan_interval_min));
  dispatch();
}

// An offer that is still queued on its way to the member is not repeated. That is the case while
// the group's bytes wait for the link, and while receipts for earlier offers keep arriving.
void AnycastLine::postpone_if_queued(Offer& offer) {
  const Member& member = members_[offer.member];
  const bool waits_for_link = core_.pastry.group_backlog(offer.member, terms_.group) != 0;
  if (offer.serial <= member.answered_serial) return;
  if (waits_for_link) {
    offer.due = core_.now() + core_.retry_interval();
    // A probe shows whether the member has stopped reading.
    if (core_.now() >= member.answered_at + core_.retry_interval()) probe(offer.member);
  }
  offer.due = std::max(offer.due, member.answered_at + core_.config.request_retry_interval);
}

void AnycastLine::tick_offers(MonoTime now) {
  wire::Peers silent;
  for (auto next = offers_.begin(); next != offers_.end();) {
    const auto entry = next++;
    Offer& offer = entry->second;
    if (now >= offer.due) postpone_if_queued(offer);
    if (now >= offer.late_at) {
      offer.late_at = never;
      members_[offer.member].late = true;
    }
    const bool is_due = now >= offer.due;
    if (is_due && !is_among(silent, offer.member)) silent.push_back(offer.member);
    if (now >= offer.run.deadline || (is_due && !offer.run.caller)) {
      finish(offers_.remove(entry, members_), errc::timed_out, {});
    } else if (is_due) {
      send(offer);
    }
  }
  for (const PeerRef peer : silent) suspect(peer);
}

void AnycastLine::tick_searches(MonoTime now) {
  for (auto next = searches_.begin(); next != searches_.end();) {
    const auto entry = next++;
    Search& search = entry->second;
    if (now >= awaited_until(search)) searches_.stop_awaiting(search);
    if (now >= search.run.deadline) {
      const bool refused = search.last_refusal != errc{} && !search.run.in_doubt;
      const errc error = refused ? search.last_refusal : timeout_of(search.run);
      finish(searches_.remove(entry), error, {});
    } else if (now >= search.release_at) {
      release(entry);
    } else if (now >= search.due) {
      if (search.stage != OpenSearches::Stage::refused) search.met_failure = true;
      ++core_.counters.anycasts_repeated;
      launch(search);
    }
  }
}

MonoTime AnycastLine::spent_at() const {
  return std::max(rounds_.next_round_at(), added_at_) + core_.config.request_retry_interval;
}

bool AnycastLine::is_spent() const {
  return empty() && (core_.now() >= spent_at() || !core_.config.maintenance);
}

void AnycastLine::wake(MonoTime at) {
  if (at >= timer_at_) return;
  timer_at_ = at;
  host_.wake(number_, at);
}

}  // namespace canopy::scribe
