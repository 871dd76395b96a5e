// The part of Roots that takes in states from other nodes and from the disk.
#include <utility>

#include "base/rare.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

constexpr std::size_t states_max = 1024;  // The codec carries no more in one message.

}  // namespace

// Whether the state's name matches its id, and the record of that name does not rule it out.
bool Roots::valid(const wire::GroupState& state) const {
  const bool fits = names(state.name, state.group, core_.pastry.config().id_bits);
  if (!fits) ++core_.counters.malformed;
  return fits && !is_obsolete(state);
}

// Merges a state into this node's record. If this node serves the group, it also applies what has
// changed, which may end its service. Returns false if there is no room for the record.
bool Roots::keep(const wire::GroupState& state) {
  const RootRecord* before = registry_.find(state.group);
  const wire::AccessRef list_before = before ? before->state.access : nullptr;
  const std::uint32_t life_before = before ? before->state.life : 0;
  const bool served = before && before->is_own();
  const wire::GroupState own = served ? before->state : wire::GroupState{};
  RootRecord* record = eviction_.store(state);
  if (!record) return false;
  keeping_.note_change(state.group);
  if (served) report_lost(own, lost_between(own, state, record->state));
  const std::uint64_t mark = mark_of(record->state.access);
  if (mark != mark_of(list_before) && mark != mark_of(state.access)) {
    rare<"access: two lists were made at once">();
    ++core_.counters.access_conflicts;
  }
  // Another root has deleted it, so this one cannot tell its members where the messages ended.
  if (record->is_own() && record->state.deleted()) {
    table_.find(state.group)->step_down();
    withdraw_deleted(state.group, *record);
    return true;
  }
  const bool became_durable =
      record->state.mode == wire::GroupMode::durable && own.mode != record->state.mode;
  const bool changed = mark != mark_of(list_before) || record->state.life != life_before ||
                       became_durable || record->state.first_store != own.first_store ||
                       record->state.subjects != own.subjects;
  if (record->is_own() && changed) access_changed(state.group, *record);
  if (record->is_own() && *table_.find(state.group)->name() != record->state.name) {
    // Two names with the same id were founded apart, and this node's has lost the merge.
    record->change_role(RoleEvent::service_stopped);
    tree_.fail(state.group, wire::JoinRefusal::name_conflict);
  }
  if (record->is_own()) settle_mode(state.group, *record);
  plan_refresh();
  if (is_persistent(state)) plan_review();
  return true;
}

// A group whose state was lost may have been founded anew by a JOIN, in another mode.
void Roots::settle_mode(const Id& id, const RootRecord& record) {
  const Group& group = *table_.find(id);
  const bool ordered = record.state.mode == wire::GroupMode::ordered;
  if (group.standing() == Standing::root && Ordering::serves(group) != ordered) renew_epoch(id);
}

// Tells the host what the merge of two roots' states has discarded, if anything.
void Roots::report_lost(const wire::GroupState& state, std::string what) {
  if (what.empty()) return;
  rare<"roots: what one of two roots had is not kept">();
  ++core_.counters.root_states_lost;
  core_.upcalls.call([this, name = state.name, what = std::move(what)] {
    core_.events.root_state_lost(name, what);
  });
}

// The members of each root have missed the messages that the other has ordered, and get a gap.
void Roots::report_other_order(const wire::GroupState& theirs) {
  const wire::Position own = ordering_.last_position(theirs.group);
  if (!own || !theirs.closed || own.epoch == theirs.closed.epoch) return;
  if (own.sequence == 0 && theirs.closed.sequence == 0) return;
  report_lost(
      theirs,
      "one side's message order. Subscribers may have missed messages published on the other side");
}

// Keeps a state that its root has sent. Returns whether the batch may be confirmed.
bool Roots::keep_replica(PeerRef from, const wire::GroupState& state) {
  // A group that nobody has created can do without its replica, and must not hold up the others.
  if (!keep(state)) return !state.created;
  RootRecord& record = *registry_.find(state.group);
  if (record.root && record.root != from) record.former_root = record.root;
  record.root = from;
  record.change_role(RoleEvent::root_heard);
  record.is_surplus = false;
  if (!adds_to(state, record.state)) repair().rely_on_root(record);
  // This node may have a stricter access list or a later life, which the root must then learn.
  const bool newer =
      mark_of(record.state.access) != mark_of(state.access) || record.state.life > state.life;
  if (!record.is_own() && newer) {
    record.offer_pending = true;
    states_.offer(record);
  } else {
    record.offer_pending = false;
  }
  return true;
}

// Keeps a state that another holder has sent. Returns whether the batch may be confirmed.
// A root ignores the epoch of a copy. It learns of a second root from its searches.
bool Roots::keep_copy(PeerRef from, const wire::GroupState& state) {
  RootRecord* record = registry_.find(state.group);
  const bool redefines = !record || !same_definition(record->state, merged(record->state, state));
  if (redefines || (!record->is_own() && supersedes(state, record->state))) {
    if (!keep(state)) return false;
    record = registry_.find(state.group);
    if (!record->is_own()) record->holders.clear();
  }
  if (record->is_own()) return true;
  // The sender may be about to leave, and relies on this node.
  record->placed_in = 0;
  record->is_surplus = false;
  if (!adds_to(state, record->state))
    RootRegistry::set_status(*record, from, CopyStatus::confirmed);
  return true;
}

void Roots::on_states(PeerRef from, const wire::RootStates& message) {
  if (message.states.size() > states_max) return;
  if (core_.departing) {
    core_.send(from, wire::RootStatesAck{.nonce = message.nonce, .leaving = true});
    return;
  }
  eviction_.forget_replicas(from, message.forgotten);
  bool all_kept = true;
  for (const wire::GroupState& state : message.states) {
    // Its sender must end the tree of a deleted group, not attach it here.
    if (message.handover && is_obsolete(state)) all_kept = false;
    if (!valid(state)) continue;
    bool is_kept = false;
    if (message.handover && !state.deleted()) {
      is_kept = take_over(from, state);
    } else if (message.copies) {
      is_kept = keep_copy(from, state);
    } else {
      is_kept = keep_replica(from, state);
    }
    if (!is_kept) all_kept = false;
  }
  // Without a confirmation, the sender repeats the whole batch.
  if (all_kept) core_.send(from, wire::RootStatesAck{.nonce = message.nonce});
}

void Roots::on_catch_up_request(PeerRef from, const wire::RootStateRequest& request) {
  const bool awaits_review = !registry_.records().empty() && repair().awaits_review(from);
  if (awaits_review) ring_changed();
  core_.send(from,
             wire::RootStateReply{.group = request.group,
                                  .catching_up = !search_.has_caught_up(),
                                  .owes_copies = awaits_review || transfers_.is_behind(from)});
}

void Roots::on_states_ack(PeerRef from, const wire::RootStatesAck& message) {
  const bool answers_digest = message.nonce == 0;
  if (answers_digest) {
    states_.on_digest_answer(from, message.differs && !message.leaving);
    if (message.leaving) on_leaving(from);
    return;
  }
  const auto batch = transfers_.confirmed(from, message.nonce, core_.now());
  if (!batch) return;
  if (message.leaving) {
    on_leaving(from);
    return;
  }
  for (const Id& id : batch->groups) {
    RootRecord* record = registry_.find(id);
    if (!record) continue;
    if (batch->purpose == Purpose::handover) {
      if (record->successor == from) handed_over_to(from, id);
    } else if (batch->purpose == Purpose::copy) {
      RootRegistry::confirm_sent(*record, from);
    } else if (!transfers_.queued(from, Purpose::replica, id)) {
      // A state that had changed since it was sent would be queued again.
      RootRegistry::confirm(*record, from, record->state.epoch, record->state.version);
    }
  }
  keeping_.look_after_kept();
  core_.wake_at(transfers_.next_deadline());
}

void Roots::access_changed(const Id& id, RootRecord& record) {
  ++record.state.version;
  if (Group* group = table_.find(id); group && record.is_own()) {
    tree_.take_list(*group, id, record.state.access, record.state.life);
    tree_.set_durable(*group, id, record.state.mode == wire::GroupMode::durable);
    tree_.check_membership(id);
  }
  states_.replicate(id, record);
  keeping_.note_change(id);
}

bool Roots::withdraw_deleted(const Id& id, RootRecord& record) {
  if (!record.state.deleted()) return false;
  if (record.successor) transfers_.cancel(record.successor, Purpose::handover, id);
  record.successor = {};
  record.predecessor = {};
  // Every later message for the group comes here too, and must not undo the replicas'
  // confirmations.
  if (record.is_own()) record.holders.clear();
  record.change_role(RoleEvent::service_stopped);
  if (table_.find(id)) tree_.fail(id, wire::JoinRefusal::no_such_group);
  return true;
}

// The ring may have changed the group while this node was down, so the state is offered to the
// root, whose answer brings the current one.
void Roots::restore(const wire::GroupState& state) {
  if (!valid(state)) return;
  if (const RootRecord* in_use = registry_.find(state.group); in_use && !in_use->offer_pending) {
    if (keep(state)) states_.offer(*in_use);
    return;
  }
  RootRecord* record = eviction_.store(state);
  if (!record) return;
  record->offer_pending = true;
  record->is_surplus = true;
  keeping_.on_restored(record->state);
  states_.offer(*record);
  plan_refresh();
}

void Roots::adopt(const wire::GroupState& state) {
  if (!valid(state)) return;
  const RootRecord* before = registry_.find(state.group);
  const bool removes_log = before && before->state.log_removed < state.log_removed;
  if (!keep(state)) return;
  RootRecord& record = *registry_.find(state.group);
  record.offer_pending = false;
  if (removes_log) states_.send_to_closest(state.group);
  // An offer that names an end comes from report_gap().
  const bool reports_gap = state.closed && record.is_own() && !record.successor;
  if (reports_gap && core_.now() >= record.rival_told_until) tell_of_rival(state, record);
  const bool may_serve = !record.is_own() && core_.pastry.is_root(state.group) &&
                         core_.events.validity_of(record.state) == Validity::valid;
  if (!may_serve) return;
  if (is_user_ordered(record.state)) {
    const bool has_majority = majority_.is_confirmed();
    if (!has_majority) return;
  }
  serve(state.group, record, Start::takeover);
}

void Roots::on_offered(const wire::GroupChangeReply& reply) {
  const RootRecord* offered = registry_.find(reply.group);
  if (!offered || !offered->offer_pending) return;
  for (const wire::GroupState& state : reply.states) {
    if (state.group == reply.group && valid(state)) keep(state);
  }
  if (RootRecord* record = registry_.find(reply.group)) {
    record->offer_pending = false;
    record->touched = core_.now();
  }
}

}  // namespace canopy::scribe
