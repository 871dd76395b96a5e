#include "overlay/scribe/loan/enrolments.hpp"

#include "base/find.hpp"
#include "base/prefetch.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::scribe::loan {
namespace {

// Receipts that nobody waits for are collected up to these limits.
constexpr Duration receipt_delay = std::chrono::milliseconds(20);
constexpr std::size_t unconfirmed_cost_max = std::size_t{128} << 10;
// The first batch waits at most this many heartbeats for the tree's earlier messages.
constexpr int tree_heartbeats = 2;
// An enrolment whose loan the tree no longer knows ends after this much silence of the borrower.
constexpr int expiry_heartbeats = 6;
// An enrolment in a steady state needs no review until the borrower has been quiet for longer.
constexpr unsigned unreviewed_quiet_max = 3;
// A batch counts for this many bytes more than its messages do.
constexpr std::size_t batch_overhead = 384;

std::size_t cost_of(const Batch& batch) {
  return wire::flow_bytes(batch.size, batch.count) + batch_overhead;
}

}  // namespace

// --- The tree ---

Enrolments::Enrolment& Enrolments::enrol(const Group& group, const Id& id) {
  const auto [found, is_new] =
      enrolments_.try_emplace(key_of(group.loan()), Enrolment{id, group.loan()});
  if (is_new) report(group, id, group.loan());
  return found->second;
}

void Enrolments::report(const Group& group, const Id& id, const wire::LoanRef& loan) {
  wire::LoanCall call = call_of(id, loan, step::report);
  call.count = group.is_member() ? 1 : 0;
  call.drops = spares_link(core_.config, group);
  for (const Child& child : group.children)
    if (group.may_get(child) && call.children.size() < wire::limit::peers)
      call.children.push_back(child.peer);
  post_.send(loan.holder, std::move(call));
}

void Enrolments::on_tree_news(Group& group, const Id& id, const wire::LoanRef& before,
                              std::uint64_t latest) {
  const bool has_changed = before != group.loan();
  if (Enrolment* ended = has_changed && before ? find(before) : nullptr) {
    note(group, *ended);
    ended->lacks_last = false;
    // After a borrower's failure, only the members have the last message.
    const auto last = table_.last.find(id);
    if (last && group.parent() && ended->next != 0 && !same_reign(ended->number, latest))
      core_.send(group.parent(), *last);
    for (LastFetch& fetch : fetches_) {
      // The fetch leaves time for the last messages that other members offer to the tree.
      if (fetch.loan == before)
        fetch.not_before = core_.now() + core_.operation_time(post_.review_interval());
    }
    finish_join(group, *ended);
    finish_fetches();
  }
  if (!group.loan()) return;
  if (!group.is_member()) {
    if (has_changed) report(group, id, group.loan());
    return;
  }
  if (has_changed && find(group.loan())) report(group, id, group.loan());
  Enrolment& enrolment = enrol(group, id);
  enrolment.orphaned = false;
  enrolment.tree_number = latest - count_of(latest);
  note(group, enrolment);
}

void Enrolments::on_tree_multicast(const Id& id) {
  Group* group = held_bytes_ != 0 ? table_.find(id) : nullptr;
  Enrolment* enrolment = group && group->loan() ? find(group->loan()) : nullptr;
  if (!enrolment || !enrolment->welcomed) return;
  if (!group_or_erase(*enrolment)) return;
  enrolment->waiting_reviews = 0;
  deliver_held(*group, *enrolment);
}

// --- This node's membership ---

bool Enrolments::admits_join(const Group& group, const Id& id) {
  Enrolment& enrolment = enrol(group, id);
  if (enrolment.welcomed || enrolment.joining == Joining::late) return true;
  enrolment.joining = Joining::waiting;
  return false;
}

// What the borrower sent before it knew of this member is no loss, unless the join did not wait.
// The reference to the enrolment is invalid afterwards.
void Enrolments::finish_join(Group& group, Enrolment& enrolment) {
  const Id id = enrolment.group;
  const Joining joining = std::exchange(enrolment.joining, Joining::no);
  if (joining == Joining::no) return;
  losses_.begin_membership(group);
  if (joining == Joining::waiting) losses_.recovery()->receiver().begin_membership(group, id);
  if (joining == Joining::late) losses_.tell(group, id, 0, LossCause::peer_failure);
  tree_.complete_joins(id);
}

bool Enrolments::is_in_step(const Group& group) {
  const Enrolment* enrolment = find(group.loan());
  return enrolment && enrolment->welcomed &&
         (enrolment->number == 0 ||
          same_reign(enrolment->number, LossReports::state(group).latest));
}

void Enrolments::survey_start(Group& group, const Id& id) {
  const Enrolment* enrolment = find(group.loan());
  if (!enrolment || !enrolment->welcomed) return;
  if (enrolment->lacks_last) {
    post_.send(group.loan().holder, call_of(id, group.loan(), step::want_last));
  } else if (enrolment->next == 0) {
    losses_.recovery()->receiver().survey_start(group, id);
  }
}

void Enrolments::room_changed(const Group& group) {
  if (Enrolment* enrolment = find(group.loan())) confirm(group, *enrolment);
}

void Enrolments::fetch_last(const Group& group, const Id& id, std::function<void(bool)> then) {
  const Enrolment* enrolment = find(group.loan());
  if (!enrolment || !awaits_last(*enrolment)) return then(true);
  post_.send(group.loan().holder, call_of(id, group.loan(), step::want_last));
  // This time outlasts the root's patience with a borrower that has failed.
  const Duration time = core_.operation_time(2 * core_.config.last_timeout);
  fetches_.push_back({group.loan(), core_.now() + time, std::move(then)});
}

bool Enrolments::awaits_last(const Enrolment& enrolment) {
  return enrolment.lacks_last || enrolment.joining == Joining::late;
}

void Enrolments::on_last(const wire::LoanCall& call) {
  Enrolment* enrolment = find(call.loan());
  if (!enrolment || enrolment->group != call.group || !enrolment->lacks_last) return;
  enrolment->lacks_last = false;
  const wire::Multicast last = last_message_of(call, table_.peers());
  if (last.body.empty()) {
    table_.last.heard_of(call.group, stamp_of(last));
  } else {
    table_.passed_on_loan(last);
  }
  if (Group* group = table_.find(call.group); group && call.number == enrolment->number) {
    losses_.recovery()->receiver().on_loan_start(
        *group, {.group = call.group, .id = last.id, .chain = call.chain});
  }
  finish_fetches();
}

void Enrolments::finish_fetches() {
  fetches_.remove_if([this](LastFetch& fetch) {
    const Enrolment* enrolment = find(fetch.loan);
    const bool waits = enrolment && (awaits_last(*enrolment) || core_.now() < fetch.not_before);
    if (waits && core_.now() < fetch.deadline) return false;
    fetch.then(!waits);
    return true;
  });
}

void Enrolments::leave(const Group& group) {
  if (Enrolment* enrolment = find(group.loan())) erase(*enrolment);
}

void Enrolments::leave_all() {
  for (const wire::LoanRef& loan : all()) erase(*find(loan));
  finish_fetches();
}

void Enrolments::erase(Enrolment& enrolment) {
  // A borrower that has closed the loan need not be told.
  if (enrolment.end == UINT64_MAX)
    post_.send(enrolment.loan.holder, call_of(enrolment.group, enrolment.loan, step::leave));
  for (const auto& [index, batch] : enrolment.held) held_bytes_ -= cost_of(batch.first);
  enrolments_.erase(key_of(enrolment.loan));
}

// Erases the enrolment and returns null if this node no longer takes the borrower's messages.
Group* Enrolments::group_or_erase(Enrolment& enrolment) {
  const Id id = enrolment.group;
  Group* group = table_.find(id);
  if (group && group->is_member() && is_lendable(*group)) return group;
  const bool was_joining = enrolment.joining == Joining::waiting;
  erase(enrolment);
  if (group && group->is_member() && was_joining) tree_.complete_joins(id);
  return nullptr;
}

// --- Batches ---

// Whether messages that the root has numbered before this batch have yet to come through the tree.
bool Enrolments::is_ahead_of_tree(const Group& group, const Enrolment& enrolment,
                                  const Batch& batch) {
  if (!enrolment.follows_tree) return false;
  const std::uint64_t latest = LossReports::state(group).latest;
  return same_reign(latest, batch.number) && latest < batch.number - batch.count;
}

Id Enrolments::prefetch(const wire::LoanRef& loan) {
  const Enrolment* enrolment = find(loan);
  if (!enrolment) return {};
  prefetch_objects(*enrolment);
  return enrolment->group;
}

// Three steps run ahead of the batch: a group's slots in the tables, its entries, and its parts.
void Enrolments::prefetch(std::span<const Id> groups, std::ptrdiff_t next) const {
  const auto ahead = [&](std::ptrdiff_t distance) {
    const auto index = static_cast<std::size_t>(next + distance);
    return index < groups.size() ? &groups[index] : nullptr;
  };
  if (const Id* id = ahead(prefetch_distance)) {
    table_.groups.prefetch_slot(*id);
    table_.last.prefetch_slot(*id);
  }
  if (const Id* id = ahead(4)) {
    table_.groups.prefetch_entry(*id);
    table_.last.prefetch_entry(*id);
  }
  if (const Group* group = ahead(1) ? table_.find(*ahead(1)) : nullptr) {
    if (group->losses) prefetch_objects(*group->losses);
    if (group->recovery.inbox) prefetch_objects(*group->recovery.inbox);
  }
}

void Enrolments::on_batch(PeerRef from, const Batch& batch, Buffer body) {
  Enrolment* enrolment = find({from, batch.serial});
  Group* group = enrolment ? group_or_erase(*enrolment) : nullptr;
  if (!group || batch.index < enrolment->next || body.size() > core_.config.body_max) return;
  enrolment->quiet_reviews = 0;
  if ((batch.flags & Batch::skips) != 0 && enrolment->welcomed) skip_to(*group, *enrolment, batch);
  if (!enrolment->welcomed || batch.index != enrolment->next ||
      is_ahead_of_tree(*group, *enrolment, batch)) {
    // A batch that finds no room is dropped, and the borrower's probe will find it missing.
    if (held_bytes_ >= core_.config.held_bytes_max) return;
    const bool is_new = enrolment->held.try_emplace(batch.index, batch, std::move(body)).second;
    if (is_new) held_bytes_ += cost_of(batch);
    return;
  }
  deliver(*group, *enrolment, batch, std::move(body));
  if (!enrolment->held.empty()) deliver_held(*group, *enrolment);
  if ((batch.flags & Batch::unhurried) == 0) {
    confirm(*group, *enrolment);
  } else {
    confirm_later(*enrolment, batch);
  }
}

void Enrolments::confirm_later(Enrolment& enrolment, const Batch& batch) {
  if (!enrolment.unconfirmed) unconfirmed_.push_back(enrolment.loan);
  enrolment.unconfirmed = true;
  if (receipts_at_ == never) receipts_at_ = core_.start_timer(core_.now() + receipt_delay);
  unconfirmed_cost_ += cost_of(batch);
  if (unconfirmed_cost_ < unconfirmed_cost_max) return;
  // The subscribers come first, so that the receipt says whether they are full.
  unconfirmed_cost_ = 0;
  core_.upcalls.call([this] { send_receipts(); });
}

// The borrower keeps nothing for a lagging member, so earlier batches will not be sent again.
void Enrolments::skip_to(Group& group, Enrolment& enrolment, const Batch& batch) {
  // The report that withdrew the policy may have been lost.
  if (!group.local.drops) report(group, enrolment.group, enrolment.loan);
  if (batch.index == enrolment.next) return;
  enrolment.next = batch.index;
  enrolment.follows_tree = false;
}

void Enrolments::deliver(Group& group, Enrolment& enrolment, const Batch& batch, Buffer body) {
  const bool follows_gap = enrolment.number != batch.number - batch.count;
  const bool after_congestion = follows_gap && (batch.flags & Batch::after_congestion) != 0;
  if (follows_gap) enrolment.unnoted = 0;
  const bool is_reported_lost = group.losses && group.losses->has_accounted_for(batch.number);
  ++enrolment.next;
  enrolment.follows_tree = false;
  enrolment.number = batch.number;
  enrolment.unnoted += batch.count;
  enrolment.orphaned =
      group.loan() != enrolment.loan && !same_reign(batch.number, LossReports::state(group).latest);
  note(group, enrolment, after_congestion ? LossCause::congestion : LossCause::peer_failure);
  if (is_reported_lost) return;
  const PeerDescriptor& borrower = table_.peers()[enrolment.loan.holder];
  wire::Multicast message{.group = enrolment.group,
                          .id = {borrower.id, borrower.incarnation, batch.last_id},
                          .sequence = batch.number,
                          .body = std::move(body),
                          .reign = batch.reign,
                          .count = batch.count,
                          .after_congestion = after_congestion,
                          .in_filters = (batch.flags & Batch::in_filters) != 0,
                          .in_routes = (batch.flags & Batch::in_routes) != 0,
                          .chain = batch.chain};
  message.chain.continues = batch.index != 0;
  group.orders.ignore_subscribers = (batch.flags & Batch::ignores_subscribers) != 0;
  table_.passed(message, &group);
  losses_.recovery()->receiver().offer(group, std::move(message));
  if (enrolment.lacks_last) {
    enrolment.lacks_last = false;
    finish_fetches();
  }
}

// Tells the LossMeter of the delivered messages. That waits until the meter knows their reign,
// because it would take an unknown reign for the latest one.
void Enrolments::note(Group& group, Enrolment& enrolment, LossCause cause) {
  if (enrolment.unnoted == 0 || !group.losses || !group.losses->knows_reign_of(enrolment.number))
    return;
  losses_.received(group, enrolment.group, enrolment.number, enrolment.unnoted, cause);
  enrolment.unnoted = 0;
}

void Enrolments::deliver_held(Group& group, Enrolment& enrolment) {
  const std::uint64_t before = enrolment.next;
  auto& held = enrolment.held;
  for (; !held.empty() && held.begin()->first <= enrolment.next; held.erase(held.begin())) {
    auto& [batch, body] = held.begin()->second;
    if (is_ahead_of_tree(group, enrolment, batch)) break;
    held_bytes_ -= cost_of(batch);
    if (batch.index == enrolment.next) deliver(group, enrolment, batch, std::move(body));
  }
  if (enrolment.next != before) confirm(group, enrolment);
}

// The borrower will not send the batches before `sync.first`.
void Enrolments::skip_to(Group& group, Enrolment& enrolment, const Sync& sync) {
  enrolment.next = sync.first;
  enrolment.number = sync.number;
  enrolment.unnoted = 0;
  enrolment.follows_tree = false;
  enrolment.lacks_last = true;
  if (find_by(fetches_, enrolment.loan, &LastFetch::loan))
    post_.send(enrolment.loan.holder, call_of(enrolment.group, enrolment.loan, step::want_last));
  // A loan ends without waiting for a lagging member. Fetching would add to its congestion.
  const bool is_congested = sync.closed && group.local.drops;
  if (is_congested) losses_.recovery()->receiver().loosen(group, enrolment.group);
  if (group.losses && group.losses->knows_reign_of(sync.number)) {
    losses_.received(group, enrolment.group, sync.number, 0,
                     is_congested ? LossCause::congestion : LossCause::peer_failure);
  } else if (enrolment.joining == Joining::no) {
    losses_.tell(group, enrolment.group, 0, LossCause::peer_failure);
  }
}

void Enrolments::on_sync(PeerRef from, const Sync& sync) {
  Enrolment* enrolment = find({from, sync.serial});
  Group* group = enrolment ? group_or_erase(*enrolment) : nullptr;
  if (!group) return;
  enrolment->quiet_reviews = 0;
  if (sync.closed) enrolment->end = sync.end;
  const bool was_welcomed = enrolment->welcomed;
  enrolment->welcomed = true;
  if (sync.first > enrolment->next) skip_to(*group, *enrolment, sync);
  if (!was_welcomed) enrolment->waiting_reviews = 0;
  // A new subscription takes its position before it gets a message.
  if (enrolment->joining != Joining::no) return finish_join(*group, *enrolment);
  deliver_held(*group, *enrolment);
  const auto held = std::distance(enrolment->held.begin(), enrolment->held.lower_bound(sync.end));
  const bool lacks_some = enrolment->next + static_cast<std::uint64_t>(held) < sync.end;
  // The welcome to a loan without batches needs no receipt, unless this member is already full.
  const bool needs_receipt = was_welcomed || sync.end != 0 || group->local.is_full;
  if (needs_receipt && !sync.closed) confirm(*group, *enrolment, lacks_some ? sync.probe : 0);
}

void Enrolments::confirm(const Group& group, Enrolment& enrolment, std::uint32_t failed_probe) {
  enrolment.unconfirmed = false;
  const bool full = group.wants_pause();
  post_.add(enrolment.loan.holder,
            Receipt{enrolment.loan.serial, enrolment.next, full, failed_probe});
}

void Enrolments::send_receipts() {
  if (receipts_at_ <= core_.now()) receipts_at_ = never;
  unconfirmed_cost_ = 0;
  for (const wire::LoanRef& loan : unconfirmed_) {
    Enrolment* enrolment = find(loan);
    if (!enrolment || !enrolment->unconfirmed) continue;
    if (const Group* group = group_or_erase(*enrolment)) confirm(*group, *enrolment);
  }
  unconfirmed_.clear();
}

// --- Time ---

bool Enrolments::on_beat(const wire::LoanRef& loan) {
  Enrolment* enrolment = find(loan);
  if (enrolment) enrolment->quiet_reviews = 0;
  return enrolment != nullptr;
}

std::vector<wire::LoanRef> Enrolments::all() const {
  std::vector<wire::LoanRef> loans;
  for (const auto& [key, enrolment] : enrolments_) loans.push_back(enrolment.loan);
  return loans;
}

bool Enrolments::review() {
  std::vector<std::uint64_t> due;
  for (auto& [key, enrolment] : enrolments_) {
    ++enrolment.quiet_reviews;
    if (enrolment.quiet_reviews > unreviewed_quiet_max || !enrolment.welcomed ||
        !enrolment.held.empty() || enrolment.tree_number != 0)
      due.push_back(key);
  }
  std::ranges::sort(due);  // The order of the hash table must not affect what is sent.
  for (const std::uint64_t key : due) review(enrolments_.at(key));
  finish_fetches();
  return !enrolments_.empty();
}

void Enrolments::review(Enrolment& enrolment) {
  Group* group = group_or_erase(enrolment);
  if (!group) return;
  const Id id = enrolment.group;
  const Duration heartbeat = core_.config.heartbeat_interval;
  ++enrolment.waiting_reviews;
  if (enrolment.held.empty() && enrolment.welcomed) enrolment.waiting_reviews = 0;
  if (enrolment.waiting_reviews > post_.reviews_in(tree_heartbeats * heartbeat))
    enrolment.follows_tree = false;
  if (enrolment.welcomed) deliver_held(*group, enrolment);

  // Once the tree no longer knows the loan, the enrolment lasts until all batches have been
  // delivered, or until the borrower falls silent.
  if (group->loan() != enrolment.loan) {
    enrolment.tree_number = 0;
    if (enrolment.next >= enrolment.end && !enrolment.orphaned) return erase(enrolment);
    if (enrolment.quiet_reviews <= post_.reviews_in(expiry_heartbeats * heartbeat)) return;
    if (enrolment.orphaned) {
      // The borrower may have failed before it could tell the root of its messages.
      wire::LoanCall call = call_of(id, {core_.self, 0}, step::give_back);
      call.number = enrolment.number;
      call.children = {enrolment.loan.holder};
      post_.route(id, std::move(call));
    }
    return erase(enrolment);
  }
  // A meter ignores the return of an earlier reign until it has reported the later one.
  if (same_reign(enrolment.tree_number, LossReports::state(*group).latest))
    enrolment.tree_number = 0;
  losses_.expect(*group, id, {enrolment.tree_number});
  const unsigned unheard = enrolment.welcomed ? enrolment.quiet_reviews : enrolment.waiting_reviews;
  const bool is_overdue = unheard > post_.reviews_in(heartbeat);
  const bool may_repeat = unheard % 2 == 0;
  if (may_repeat && (is_overdue || !enrolment.welcomed)) report(*group, id, enrolment.loan);
  if (may_repeat && is_overdue) post_.send(core_.self, call_of(id, enrolment.loan, step::complain));
  if (is_overdue && enrolment.joining == Joining::waiting) {
    enrolment.joining = Joining::late;
    tree_.complete_joins(id);
  }
}

}  // namespace canopy::scribe::loan
