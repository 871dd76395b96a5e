#include "overlay/scribe/loan/lender.hpp"

#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/state/membership.hpp"

namespace canopy::scribe::loan {
namespace {

// Further changes are dropped, and their askers repeat them.
constexpr std::size_t changes_max = 1024;
constexpr int recalls_counted_max = 5;
// What a complaint adds to Lent::complaints, of which every review takes 1 away.
constexpr unsigned complaint_weight = 4;
constexpr unsigned reviews_per_recall = 2;
constexpr unsigned reviews_per_contest_sweep = 16;

// A loan is revoked after this many heartbeats without a beat, depending on whether it is recalled.
constexpr int recall_heartbeats = 2;
constexpr int silence_heartbeats = 5;
// A loan is recalled once its members have complained for about this long.
constexpr int complaint_heartbeats = 4;
// An unused Contest is remembered for this long, in addition to its present delay.
constexpr int contest_heartbeats = 20;

// Whether the root's own numbers cover this one.
bool is_accounted_for(const Group& group, std::uint64_t number) {
  const auto covers = [&](std::uint64_t last) {
    return same_reign(number, last) && number <= last;
  };
  return number == 0 || covers(group.last_number) || covers(LossReports::state(group).previous);
}

}  // namespace

// Returns null if the loan has ended, or if this node is no longer the root.
Group* Lender::group_of(const Lent& lent) {
  Group* group = table_.find(lent.group);
  return group && group->serves_as_root() && group->loan() == lent.loan ? group : nullptr;
}

void Lender::watch(const Group& group, const Id& id) {
  lent_[key_of(group.loan())] = {id, group.loan()};
}

// The caller must have been the only publisher for a while. The first call for a lendable group
// starts to keep track of that.
bool Lender::may_lend(const Group& group, const wire::LoanCall& call) {
  if (!is_lendable(group) || group.orders.draining || group.unannounced ||
      core_.access.limits_rates() || (group.loan() && group.loan() != call.loan()) ||
      find_by(changes_, call.group, &Change::group))
    return false;
  Contest& contest = contests_.try_emplace(call.group, Contest{call.origin}).first->second;
  contest.used_at = core_.now();
  return contest.latest == call.origin &&
         contest.changed_at + core_.config.heartbeat_interval * (1 << contest.recalls) <
             core_.now();
}

// A loan's batches would overtake those that wait for the child. But if this node's own link is not
// to limit the group, that may be why the child lags.
bool Lender::keeps_for_lagging_child(const Group& group, const Id& id) const {
  return flow_.has_lagging_child(id) && !spares_link(core_.config, group);
}

void Lender::answer(const Group& group, const wire::LoanCall& call, std::uint32_t call_step) {
  wire::LoanCall reply = call_of(call.group, call.loan(), call_step);
  reply.count = call_step == step::grant ? tally_of(group, core_.now()).members : call.count;
  reply.number = group.last_number;
  const wire::GroupState& state = roots_.record(call.group)->state;
  reply.reign = state.epoch;
  reply.ignore_subscribers = state.ignore_subscribers;
  post_.send(call.origin, std::move(reply));
}

void Lender::on_call(Group& group, const wire::LoanCall& call, bool is_busy) {
  const bool is_current = group.loan() == call.loan();
  switch (call.step) {
    case step::ask: return on_ask(group, call);
    case step::take: return on_take(group, call, is_busy);
    case step::withdraw:
      if (is_current && !group.is_lent()) losses_.set_loan(group, call.group, {});
      // This root has adopted a delayed claim to a loan that has ended.
      if (is_current && group.is_lent()) lent_.at(key_of(group.loan())).borrower_failed = true;
      return;
    case step::claim: return on_claim(group, call);
    case step::give_back: return take_back(group, call);
    case step::complain:
      if (is_current) lent_.at(key_of(group.loan())).complained = true;
      return;
    default: return;
  }
}

// A `recall` also serves as the refusal of an `ask`, a `take` or a `claim`.
void Lender::on_ask(Group& group, const wire::LoanCall& call) {
  const bool has_no_members = !group.is_member() && group.children.empty();
  const bool needs_its_plan = group.has_plans && (call.count & ask_flag::replaces_plan) == 0 &&
                              !spares_link(core_.config, group);
  const bool is_unsuitable = has_no_members || needs_its_plan ||
                             keeps_for_lagging_child(group, call.group) ||
                             tally_of(group, core_.now()).members > core_.config.loan_members_max;
  if (is_unsuitable) return answer(group, call, step::recall);
  if (!may_lend(group, call)) return answer(group, call, step::recall);
  if ((call.count & ask_flag::seeks_root) != 0) answer(group, call, step::adopt);
  losses_.set_loan(group, call.group, call.loan());
}

void Lender::on_take(Group& group, const wire::LoanCall& call, bool is_busy) {
  const PeerDescriptor& borrower = table_.peers()[call.origin];
  const bool is_current = group.loan() == call.loan();
  const bool is_refused = LossReports::state(group).latest != group.last_number ||
                          keeps_for_lagging_child(group, call.group);
  if (!is_current || (!group.is_lent() && is_refused)) return answer(group, call, step::recall);
  // Earlier publishes must get their numbers first. The borrower repeats its call.
  if (is_busy) return;
  if (call.last_id != 0 && !group.has_seen({borrower.id, borrower.incarnation, call.last_id}))
    return;
  group.grant_loan();
  answer(group, call, step::grant);
}

// The borrower has lost its root, and asks this one to adopt the loan.
void Lender::on_claim(Group& group, const wire::LoanCall& call) {
  if (group.is_lent() && group.loan() == call.loan()) {
    Lent& lent = lent_.at(key_of(group.loan()));
    if (call.count < lent.claim) return;
    const bool is_repeat = call.count == lent.claim;
    // A repeated claim does not show that the borrower can hear this root.
    if (!is_repeat) lent.quiet_reviews = 0;
    lent.claim = call.count;
    if (is_repeat || same_reign(call.number, group.last_number))
      return answer(group, call, step::adopt);
  }
  if (is_accounted_for(group, call.number) || !may_lend(group, call))
    return answer(group, call, step::recall);
  if (roots_.continue_loan(group, call)) {
    losses_.inherit_loan(group, call.group, call.number, call.loan());
  } else {
    start_anew(group, call.group);
    losses_.set_loan(group, call.group, call.loan());
    group.grant_loan();
  }
  lent_.at(key_of(group.loan())).claim = call.count;
  answer(group, call, step::adopt);
}

// Handles a `give_back`. One without a serial comes from a member that has lost the borrower, and
// gets no answer.
void Lender::take_back(Group& group, const wire::LoanCall& call) {
  const Id& id = call.group;
  const bool is_current = group.loan() == call.loan();
  const bool continues = is_current && group.is_lent() &&
                         same_reign(call.number, group.last_number) &&
                         call.number >= group.last_number;
  Contest& contest = contests_.try_emplace(id, Contest{call.origin}).first->second;
  contest.used_at = core_.now();
  const bool is_repeat = contest.given_back == call.number;
  contest.given_back = call.number;
  const bool is_new = continues || (!is_repeat && !is_accounted_for(group, call.number));
  if (is_new && call.serial != 0 && is_lendable(group)) {
    const wire::Multicast last = last_message_of(call, table_.peers());
    if (!last.body.empty() && !later(table_.last.newest(id), stamp_of(last)))
      table_.passed_on_loan(last);
    table_.last.heard_of(id, stamp_of(last));
  }
  if (is_new && !continues) {
    start_anew(group, id);
  } else if (is_current) {
    const bool expires = lent_.at(key_of(group.loan())).expires_positions;
    if (continues) group.last_number = call.number;
    group.announce_loan(call.loan());
    losses_.follow(group, id, {group.last_number}, {});
    if (expires) losses_.expire_positions(group, id);
  }
  if (is_new || is_current) losses_.recovery()->ledgers().note_returned_loan(group, call);
  if (call.serial != 0) answer(group, call, step::settled);
  release_changes();
}

// Somebody has numbered messages that this root cannot count, so members are told of a loss.
void Lender::start_anew(Group& group, const Id& id) {
  roots_.renew_epoch(id);
  losses_.begin_reign(group, id);
}

void Lender::on_publish(Group& group, const wire::Publish& publish) {
  if (Contest* contest = find_mapped(contests_, publish.group)) {
    if (contest->latest != publish.origin) {
      contest->latest = publish.origin;
      contest->used_at = core_.now();
      contest->changed_at = contest->used_at;
      if (group.is_lent() && !lent_.at(key_of(group.loan())).recalled)
        contest->recalls = std::min(contest->recalls + 1, recalls_counted_max);
    }
  }
  if (group.is_lent() || group.loan().holder != publish.origin) recall(group, publish.group);
}

// When a publisher starts on hundreds of names, their first messages alone overload some roots. A
// grant without a serial makes it borrow its next groups at once.
void Lender::offer(const Group& group, const wire::Publish& publish) {
  const bool is_first = publish.chain && publish.chain.index == publish.count;
  if (is_first && is_lendable(group) && !contests_.contains(publish.group))
    post_.send(publish.origin, call_of(publish.group, {publish.origin, 0}, step::grant));
}

void Lender::recall(Group& group, const Id& id) {
  if (!group.loan()) return;
  Lent& lent = lent_.at(key_of(group.loan()));
  if (lent.recalled) return;
  lent.recalled = true;
  post_.send(group.loan().holder, call_of(id, group.loan(), step::recall));
  if (!group.is_lent()) losses_.set_loan(group, id, {});
}

void Lender::expire_positions_afterwards(Group& group, const Id& id) {
  lent_.at(key_of(group.loan())).expires_positions = true;
  recall(group, id);
}

void Lender::postpone(Group& group, const Id& id, const wire::RoutedBody& change) {
  if (changes_.size() < changes_max) changes_.push_back({id, core_.now(), change});
  recall(group, id);
  release_changes();
}

// Routes the changes whose groups are neither lent nor open to claims any more. A change whose time
// limit has run out is dropped.
void Lender::release_changes() {
  const MonoTime now = core_.now();
  changes_.remove_if([&](Change& change) {
    Group* group = table_.find(change.group);
    if (group && group->standing() == Standing::root) {
      // A borrower that still answers has stopped numbering, and only waits for a slow link.
      if (group->is_lent() &&
          now > change.since + core_.operation_time(core_.config.request_timeout))
        start_anew(*group, change.group);
      if (group->is_lent() || now < roots_.record(change.group)->claims_until) return false;
    }
    auto* create = get_if<wire::GroupCreate>(&change.body);
    std::uint32_t& within_ms =
        create ? create->within_ms : get<wire::GroupChange>(change.body).within_ms;
    const bool has_limit = within_ms != 0;
    within_ms = left_after(within_ms, now - change.since);
    if (!has_limit || within_ms != 0) post_.route(change.group, std::move(change.body));
    return true;
  });
}

bool Lender::on_beat(const wire::LoanRef& loan) {
  Lent* lent = find_mapped(lent_, key_of(loan));
  if (!lent || !group_of(*lent)) return false;
  lent->quiet_reviews = 0;
  lent->borrower_failed = false;
  return true;
}

void Lender::unreachable(PeerRef peer) {
  const auto first = lent_.lower_bound(key_of({peer, 0}));
  if (first != lent_.end() && first->second.loan.holder == peer) core_.pastry.suspect(peer);
}

// The loans are not revoked at once. The borrower may have left in an orderly way, and the loans
// that it gave back may still be on their way.
void Lender::peer_failed(PeerRef peer) {
  for (auto& [key, lent] : lent_) {
    if (lent.loan.holder != peer || lent.borrower_failed) continue;
    lent.borrower_failed = true;
    lent.quiet_reviews = 0;
  }
}

bool Lender::review() {
  for (auto next = lent_.begin(); next != lent_.end();) {
    const bool goes_on = review(next->second);
    next = goes_on ? std::next(next) : lent_.erase(next);
  }
  release_changes();
  ++reviews_;
  if (reviews_ % reviews_per_contest_sweep == 0) {
    const MonoTime now = core_.now();
    boost::unordered::erase_if(contests_, [&](auto& entry) {
      const Group* group = table_.find(entry.first);
      const int heartbeats = contest_heartbeats + (1 << entry.second.recalls);
      return (!group || !group->loan()) &&
             now > entry.second.used_at + heartbeats * core_.config.heartbeat_interval;
    });
  }
  return !lent_.empty() || !contests_.empty() || !changes_.empty();
}

// Returns false once the loan has ended.
bool Lender::review(Lent& lent) {
  Group* group = group_of(lent);
  if (!group || group->standing() != Standing::root) return group != nullptr;
  const Duration heartbeat = core_.config.heartbeat_interval;
  Duration patience = (lent.recalled ? recall_heartbeats : silence_heartbeats) * heartbeat;
  if (lent.borrower_failed) patience = post_.review_interval();
  ++lent.quiet_reviews;
  if (lent.quiet_reviews > post_.reviews_in(patience)) {
    if (group->is_lent()) {
      ++core_.counters.loans_revoked;
      start_anew(*group, lent.group);
      roots_.note_revoked(*group, lent.group, lent.loan);
    } else {
      losses_.set_loan(*group, lent.group, {});
    }
    return group_of(lent) != nullptr;
  }
  if (lent.recalled && reviews_ % reviews_per_recall == 0)
    post_.send(lent.loan.holder, call_of(lent.group, lent.loan, step::recall));
  if (lent.complained) lent.complaints += complaint_weight;
  lent.complained = false;
  lent.complaints -= std::min(lent.complaints, 1U);
  if (!is_lendable(*group) || lent.complaints > post_.reviews_in(complaint_heartbeats * heartbeat))
    recall(*group, lent.group);
  return true;
}

}  // namespace canopy::scribe::loan
