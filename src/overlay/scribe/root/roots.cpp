#include "overlay/scribe/root/roots.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/state/sequencer.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

// Replicas are kept for this many refreshes without a root's confirmation.
constexpr int replica_refreshes = 20;
constexpr std::size_t records_per_interval = 32'768;  // of a periodic review
constexpr std::size_t states_max = 1024;              // in one message, as the codec carries them
constexpr std::size_t review_searches_max = 2048;     // a review waits while so many are under way
constexpr Duration review_pause = std::chrono::milliseconds(10);

PeerRef last_known_root(const Group* group) {
  return group && !group->root_path().empty() ? group->root_path().front() : PeerRef{};
}

}  // namespace

Roots::Roots(Environment& core, GroupTable& table, Tree& tree, Ordering& ordering,
             Tracking& tracking, LossReports& losses, RootSearch& search, RootStates& states,
             Keeping& keeping, Replay replay)
    : core_(core),
      table_(table),
      tree_(tree),
      ordering_(ordering),
      tracking_(tracking),
      losses_(losses),
      search_(search),
      states_(states),
      keeping_(keeping),
      registry_(states.registry()),
      transfers_(states.transfers()),
      replay_(std::move(replay)) {}

// --- Becoming the root ---

void Roots::become_root_of(const Id& id) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && !group->root_role());
  if (RootRecord* record = usable(id)) return serve(id, *record, Start::takeover);
  tree_.release_parent(*group, id);
  const PeerRef lost_root = last_known_root(group);
  group->become_searching();
  start_search(id, lost_root);
}

bool Roots::serve_or_hold(const Id& id, const wire::RoutedBody& body) {
  meet_stranger(body);
  const Group* group = table_.find(id);
  if (group && group->serves_as_root()) return true;
  if (RootRecord* record = usable(id)) {
    serve(id, *record, Start::takeover);
    group = table_.find(id);
    if (record->state.deleted()) replay_(body, false);
    return group && group->serves_as_root();
  }
  hold(id, body);
  return false;
}

bool Roots::hold_in_doubt(const Id& id, const wire::RoutedBody& body) {
  const bool from_stranger = meet_stranger(body);
  const RootRecord* record = registry_.find(id);
  if (!record) return false;
  // A publisher that sends directly is on this side, unless it remembers this root from before the
  // partition.
  if (!record->doubted && !(record->unchecked && search_.contains(id)))
    return (from_stranger || record->isolated) && hold_for_rival(id, body);
  hold(id, body);
  return true;
}

bool Roots::hold_for_rival(const Id& id, const wire::RoutedBody& body) {
  const RootRecord* record = search_.rings_are_merging() ? registry_.find(id) : nullptr;
  if (!record || !record->unchecked) return false;
  hold(id, body);
  return true;
}

void Roots::prepare_for_join(const Id& id) {
  if (const Group* group = table_.find(id)) {
    if (!group->root_role()) become_root_of(id);
  } else if (RootRecord* record = usable(id)) {
    serve(id, *record, Start::takeover);
  }
}

// Whether a record may be served without asking others first. What a disk has kept may be old, and
// a replica's root serves the tree until it fails or hands over.
RootRecord* Roots::usable(const Id& id) {
  RootRecord* record = registry_.find(id);
  if (!record || !record->offered) return nullptr;
  return record->own || record->rootless || record->state.deleted() ? record : nullptr;
}

void Roots::found(wire::GroupState state) {
  // A pattern keeps each publisher's order also while its tree changes shape.
  if (is_filter_group(state.name)) state.mode = wire::GroupMode::ordered;
  state.epoch = std::max<std::uint64_t>(state.epoch, 1);
  state.version = 1;
  if (!tree_.enter(state.group, state.name)) return;
  if (RootRecord* record = store(state)) {
    serve(state.group, *record, Start::founding);
    if (Group* group = table_.find(state.group)) expect_strays(*group);
  } else {
    tree_.prune(state.group);
  }
}

// Members of a tree that nobody remembers, who look for a parent yet.
void Roots::expect_strays(Group& group) {
  const MonoTime until = search_.strays_until();
  if (until <= core_.now() || core_.pastry.leaf_set().empty()) return;
  rare<"roots: a group is founded that may have strays">();
  tracking_.root_lost(group, {}, until);
}

void Roots::serve(const Id& id, RootRecord& record, Start start, const ReignEnd& end) {
  const Group* other = table_.find(id);
  const bool conflicts = other && *other->name() != record.state.name;
  if (other && !conflicts) learn_from_tree(record.state, *other);
  if (withdraw_deleted(id, record)) return;
  if (conflicts) tree_.fail(id, wire::JoinRefusal::name_conflict);
  Group* group = tree_.enter(id, record.state.name);
  if (!group) return;
  if (start == Start::founding) {
    ++core_.counters.roots_founded;
  } else {
    ++core_.counters.takeovers;
  }
  const bool is_failover = start == Start::takeover && !end;
  const PeerRef replaced_root = is_failover && record.rootless ? record.root : PeerRef{};
  record.failed_epoch = is_failover ? record.state.epoch : 0;
  record.revoked = {};
  record.orphans_until = {};
  if (is_failover && may_lose_orphans(record) && core_.now() < orphans_until_) {
    record.orphans_until = orphans_until_;
    core_.wake_at(orphans_until_);
  }
  record.own = true;
  record.unchecked = record.doubted = record.rootless = record.rivalled = false;
  record.touched = core_.now();
  record.successor = record.given_to = {};
  record.holders.clear();
  const bool path_changed = !group->root_path().empty();
  if (start == Start::takeover || path_changed) {
    tracking_.root_lost(*group, path_changed ? group->root_path().front() : PeerRef{});
  }
  // Without a handover, the old root's children have yet to rejoin.
  if (is_failover) table_.unsettle(*group, id);
  tree_.release_parent(*group, id);
  group->become_root();
  group->draining = false;
  if (!group->member && group->children.empty()) note_empty(id, false);
  if (start == Start::takeover || record.state.mode == wire::GroupMode::ordered) {
    begin_epoch(id, record, end.closed);
  } else {
    begin_rounds(*group, record);
  }
  if (end.loan) {
    losses_.inherit_loan(*group, id, end.last_number, end.loan);
  } else {
    losses_.begin_reign(*group, id, end.last_number);
  }
  if (is_failover) await_claims(record);
  record.unused_number = group->last_number;
  record.replaced_root = replaced_root;
  group->durable = record.state.mode == wire::GroupMode::durable;
  tree_.take_list(*group, id, record.state.access, record.state.life);
  tree_.settled(id, path_changed);
  states_.replicate(id, record);
  keeping_.note_change(id);
  plan_refresh();
  const MonoTime review_at = std::min(review_at_, core_.now() + core_.config.heartbeat_interval);
  review_at_ = std::min(review_at_, core_.start_timer(review_at));
}

// A holder starts to claim up to 1.5 heartbeats after a failure. The claim then waits for the old
// root to be evicted, which takes as long as it took here.
void Roots::await_claims(RootRecord& record) {
  if (record.state.mode == wire::GroupMode::best_effort && core_.events.expects_loans() &&
      !core_.pastry.leaf_set().empty())
    record.claims_until = core_.now() + core_.answer_time(2 * core_.config.heartbeat_interval);
}

// Other groups send their messages again, or their members fetch them.
bool Roots::may_lose_orphans(const RootRecord& record) {
  return record.state.mode == wire::GroupMode::best_effort && !is_housekeeping(record.state.name);
}

// A root that revokes a loan renews the epoch first.
bool Roots::continue_loan(const Group& group, const wire::LoanCall& claim) {
  RootRecord& record = *registry_.find(claim.group);
  if (group.loan || group.last_number != record.unused_number || record.failed_epoch == 0 ||
      std::exchange(record.failed_epoch, 0) != claim.reign)
    return false;
  record.replaced_root = {};
  return true;
}

void Roots::note_revoked(const Group& group, const Id& id, const wire::LoanRef& loan) {
  RootRecord& record = *registry_.find(id);
  record.revoked = loan;
  record.failed_epoch = 0;
  record.unused_number = group.last_number;
}

// A replica may be older than the tree: of an earlier list, or of an earlier life.
void Roots::learn_from_tree(wire::GroupState& state, const Group& group) {
  if (group.life() < state.life) return;
  const bool later_life = group.life() > state.life;
  const wire::AccessRef list = later_life ? group.list() : merged(state.access, group.list());
  const bool another_list = later_life || mark_of(list) != mark_of(state.access);
  const wire::GroupMode mode = group.order ? wire::GroupMode::ordered : state.mode;
  if (!another_list && mode == state.mode) return;
  rare<"roots: a replica is older than the tree">();
  state.mode = mode;
  state.life = group.life();
  state.access = list;
  state.created |= another_list;
  ++state.version;
}

// The state goes to the replicas with the next word to them, which is now.
void Roots::begin_epoch(const Id& id, RootRecord& record, const wire::Position& closed,
                        bool rival_unused) {
  record.replaced_root = {};
  Group* group = table_.find(id);
  if (record.state.mode == wire::GroupMode::ordered) {
    record.state.epoch =
        ordering_.begin_epoch(*group, id, record.state.epoch, closed, rival_unused);
  } else {
    ordering_.drop(*group, id);
    ++record.state.epoch;
  }
  ++record.state.version;
  begin_rounds(*group, record);
}

// Of tracked multicasts; in an ordered group they are the places in its order. Else
// whoever has the state next begins above them.
void Roots::begin_rounds(Group& group, RootRecord& record) {
  std::uint64_t epoch = record.state.epoch;
  if (record.state.mode != wire::GroupMode::ordered) {
    const PeerDescriptor& self = core_.env.peers()[core_.self];
    epoch = epoch_above(std::max(group.tracked.epoch, (epoch - 1) << epoch_count_shift), self.id,
                        self.incarnation);
    record.state.epoch = std::max(record.state.epoch, epoch >> epoch_count_shift);
  }
  group.begin_rounds(epoch);
}

void Roots::renew_epoch(const Id& id) {
  RootRecord* record = registry_.find(id);
  CANOPY_ASSERT(record && record->own);
  begin_epoch(id, *record);
  states_.replicate(id, *record);
  keeping_.note_change(id);
}

// --- Changes of the ring ---

void Roots::activated() {
  if (!core_.pastry.leaf_set().empty()) search_.arrived();
  ring_changed();
}

void Roots::ring_changed() {
  if (registry_.records().empty()) return;
  review_at_ = core_.now();
  core_.wake_at(review_at_);
}

// What is from before is sent again if somebody waits for it yet; else another root has
// served it meanwhile, or it has failed.
void Roots::doubt() {
  for (auto& [id, record] : registry_.records()) record.doubted = record.own;
  search_.drop_held();
}

// Looks at the next slice of records.
void Roots::review() {
  const Id from = *std::exchange(review_from_, std::nullopt);
  if (!core_.pastry.active() || core_.departing) return;
  std::vector<Id> ids;
  const auto& records = registry_.records();
  auto next = records.lower_bound(from);
  for (; next != records.end() && ids.size() < slice_items_max; ++next) ids.push_back(next->first);
  if (next != records.end()) review_from_ = next->first;
  const auto pause_at = [this](const Id& id) {
    review_from_ = id;
    review_resumes_at_ = core_.now() + review_pause;
  };
  for (const Id& id : ids) {
    if (!registry_.find(id)) continue;  // it has made room for another
    RootRecord& record = *registry_.find(id);
    if (record.own) {
      if (!search_.may_trace()) return pause_at(id);
      review_own(id, record);
    } else if (core_.pastry.is_root(id) && core_.pastry.may_act(id)) {
      if (usable(id)) {
        serve(id, record, Start::takeover);
      } else if (search_.size() < review_searches_max) {
        start_search(id);
      } else {
        return pause_at(id);
      }
    } else if (record.rootless && !states_.among_closest(id, core_.config.root_replicas)) {
      states_.offer_again(record);
    }
  }
}

void Roots::review_own(const Id& id, RootRecord& record) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->serves_as_root());
  const PeerRef closer = core_.pastry.next_hop(id);
  // While the leaf set is being repaired, the routing table may offer a hop that is farther away.
  const PeerTable& peers = core_.env.peers();
  if (!closer ||
      (closer_to(id, peers.id(core_.self), peers.id(closer)) && states_.among_closest(id, 1))) {
    if (group->standing() == Standing::handing_over) {
      transfers_.cancel(record.successor, Purpose::handover, id);
      resume(id, record);
    } else {
      states_.replicate(id, record, RootStates::Occasion::review);
    }
  } else if (!may_succeed(record, closer)) {
    states_.replicate(id, record, RootStates::Occasion::review);
  } else if (record.successor && closer_to(id, peers.id(record.successor), peers.id(closer))) {
    core_.pastry.suspect(
        record.successor);  // it is no leaf, so nothing else would notice its death
  } else if (!record.successor && search_.links_may_lag()) {
    trace_successor(id, record);
  } else if (!transfers_.queued(closer, Purpose::handover, id)) {
    begin_handover(id, record, closer);
  }
}

// A neighbour this close may have held the same groups as this node.
void Roots::leaf_failed(PeerRef peer) {
  failures().evicted_at = {core_.now(), failures().evicted_at[0]};
  const Id& id = core_.env.peers().id(peer);
  if (states_.among_closest(id, core_.config.root_replicas + 1)) search_.suspect_lost_states();
  std::vector<Id> groups;
  for (const auto& [group, record] : registry_.records())
    if (record.root == peer || record.former_root == peer) groups.push_back(group);
  if (!groups.empty()) failed_roots_.emplace_back(peer, core_.now(), std::move(groups));
}

Roots::Failures& Roots::failures() {
  if (!failures_) failures_ = std::make_unique<Failures>();
  return *failures_;
}

void Roots::unreachable(PeerRef peer) {
  if (core_.pastry.leaf_set().contains(peer)) failures().ended_at[peer] = core_.now();
}

// The children of a process that has ended notice it as soon as its neighbours do. Those of one
// that hangs wait for their heartbeats.
void Roots::peer_failed(PeerRef peer) {
  const Duration heartbeat = core_.config.heartbeat_interval;
  std::erase_if(failures().ended_at,
                [&](const auto& one) { return one.second + 3 * heartbeat < core_.now(); });
  if (core_.config.maintenance) {
    const Duration wait = failures().ended_at.contains(peer) ? heartbeat / 4 : 5 * heartbeat / 4;
    orphans_until_ = std::max(orphans_until_, core_.now() + core_.answer_time(wait));
  }
  states_.forget_peer(peer);
  lose_successor(peer);
  registry_.root_gone(peer);
  for (const Id& id : search_.peer_failed(peer)) continue_search(id);
  ring_changed();
}

// --- Searches ---

void Roots::hold(const Id& id, const wire::RoutedBody& body) {
  if (search_.hold(id, body)) start_search(id);
}

void Roots::start_search(const Id& id, PeerRef lost_root) {
  if (!search_.start(id, lost_root)) finish_search(id);
}

void Roots::continue_search(const Id& id) {
  if (search_.contains(id) && !search_.go_on(id, registry_.find(id))) finish_search(id);
}

void Roots::finish_search(const Id& id) {
  const Search search = search_.take(id);
  Group* group = table_.find(id);
  const bool wanted = group && (group->member || !group->children.empty());
  if (!group || !group->serves_as_root()) {
    const PeerRef lost_root = search.lost_root ? search.lost_root : last_known_root(group);
    RootRecord* record = search.best ? store(*search.best) : registry_.find(id);
    if (record) {
      record->offered = true;
      keeping_.note_change(id);
      serve(id, *record, Start::takeover);
      if (!search.best && record->root == lost_root) record->replaced_root = lost_root;
    } else if (wanted && core_.config.creators && !group->list() && !is_internal(*group->name()) &&
               !core_.events.is_log_subject(*group->name())) {
      ++core_.counters.changes_denied;
      tree_.fail(id, wire::JoinRefusal::no_such_group);
    } else if (wanted) {
      found(state_from_tree(*group, id));
      if (RootRecord* founded = registry_.find(id)) founded->replaced_root = lost_root;
    }
  }
  if (RootRecord* record = registry_.find(id)) {
    record->unchecked = false;
    if (record->doubted) end_doubt(id, *record, search);
  }
  group = table_.find(id);
  if (group && group->standing() == Standing::searching) {
    rare<"roots: a search ends that nobody wants">();
    tree_.fail(id, wire::JoinRefusal::limit);  // nobody wants it any more, or there was no room
  }
  for (const wire::RoutedBody& body : search.held) {
    group = table_.find(id);
    replay_(body, group && group->serves_as_root());
  }
}

// There is another root, which hands the group over to this closer node: its order
// is taken up where that ends.
void Roots::abdicate(const Id& id, RootRecord& record) {
  rare<"roots: one in doubt finds another">();
  record.own = record.doubted = false;
  // A node that has given up peers may have been on one side of a partition before its pause.
  record.rivalled = core_.pastry.counters().evictions != 0;
  Group* group = table_.find(id);
  ordering_.resign(*group);
  group->become_searching();
}

// If others have had another root meanwhile, what that has numbered comes before
// what this one will.
void Roots::end_doubt(const Id& id, RootRecord& record, const Search& search) {
  record.doubted = false;
  if (!record.own || !search.best || !supersedes(*search.best, record.state)) return;
  // The successor has begun, and has been told where this root ends.
  if (record.successor && record.given) return;
  if (!keep(*search.best) || !record.own) return;
  rare<"roots: one in doubt had a stand-in meanwhile">();
  tell_of_rival(id, record);
}

// Another peer is the root, and closer: this node's view of the ring is behind.
void Roots::redirect_search(const Id& id, PeerRef root) {
  rare<"roots: a search finds a closer root">();
  const Search search = search_.take(id);
  for (const wire::RoutedBody& body : search.held) core_.pastry.route_via(root, id, body);
  Group* group = table_.find(id);
  if (!group || group->standing() != Standing::searching) return;
  group->step_down();
  if (group->needed()) {
    tree_.look_for_parent(id, core_.config.join_retry_interval);
  } else {
    tree_.prune(id);
  }
}

void Roots::on_state_reply(PeerRef from, const wire::RootStateReply& reply) {
  const Search* search = search_.on_reply(from, reply);
  if (!search) return;
  const PeerTable& peers = core_.env.peers();
  if (reply.root && closer_to(reply.group, peers.id(from), peers.id(core_.self))) {
    RootRecord* record = registry_.find(reply.group);
    if (!record || !record->own || record->doubted) return redirect_search(reply.group, from);
    // The held messages must not reach that root before this node's tree is below it.
    begin_handover(reply.group, *record, from);
    return finish_search(reply.group);
  }
  const wire::GroupState* state = reply.states.empty() ? nullptr : &reply.states.front();
  if (state && (state->group != reply.group || !valid(*state) || state->deleted())) state = nullptr;
  // The reply says where the old root stopped, so members need not be told of a gap.
  if (state && reply.handover && !was_taken(from, *state)) {
    take_over(from, *state);
    return;
  }
  // A root that names an end has given the group away, and its successor is the one to find.
  if (!reply.root || (state && ReignEnd::of(*state))) {
    if (search->unanswered.empty()) continue_search(reply.group);
    return;
  }
  RootRecord* record = registry_.find(reply.group);
  if (record && record->doubted) return abdicate(reply.group, *record);
  if (search->unanswered.empty() || search->best) finish_search(reply.group);
  const Group* group = table_.find(reply.group);
  if (group && group->serves_as_root()) tree_.adopt_old_root(reply.group, from);
}

// --- States from other nodes and from disk ---

bool Roots::valid(const wire::GroupState& state) const {
  const bool fits = names(state.name, state.group, core_.pastry.config().id_bits);
  if (!fits) ++core_.counters.malformed;
  return fits;
}

bool Roots::keep(const wire::GroupState& state) {
  const RootRecord* before = registry_.find(state.group);
  const wire::AccessRef list_before = before ? before->state.access : nullptr;
  const std::uint32_t life_before = before ? before->state.life : 0;
  const bool served = before && before->own;
  const wire::GroupState own = served ? before->state : wire::GroupState{};
  RootRecord* record = store(state);
  if (!record) return false;
  keeping_.note_change(state.group);
  if (served) report_lost(own, lost_between(own, state, record->state));
  const std::uint64_t mark = mark_of(record->state.access);
  if (mark != mark_of(list_before) && mark != mark_of(state.access)) {
    rare<"access: two lists were made at once">();
    ++core_.counters.access_conflicts;
  }
  // Another root has deleted it, so this one cannot tell its members where the messages ended.
  if (record->own && record->state.deleted()) table_.find(state.group)->step_down();
  if (record->own && withdraw_deleted(state.group, *record)) return true;
  const bool became_durable =
      record->state.mode == wire::GroupMode::durable && own.mode != record->state.mode;
  const bool changed = mark != mark_of(list_before) || record->state.life != life_before ||
                       became_durable || record->state.first_store != own.first_store ||
                       record->state.subjects != own.subjects;
  if (record->own && changed) access_changed(state.group, *record);
  if (record->own && *table_.find(state.group)->name() != record->state.name) {
    // Two groups of one id, founded apart: this node's has lost.
    record->own = record->doubted = false;
    tree_.fail(state.group, wire::JoinRefusal::name_conflict);
  }
  if (record->own) settle_mode(state.group, *record);
  plan_refresh();
  return true;
}

// A group whose state was lost may have been founded anew by a JOIN, in another mode.
void Roots::settle_mode(const Id& id, const RootRecord& record) {
  const Group& group = *table_.find(id);
  const bool ordered = record.state.mode == wire::GroupMode::ordered;
  if (group.standing() == Standing::root && Ordering::serves(group) != ordered) renew_epoch(id);
}

void Roots::report_lost(const wire::GroupState& state, std::string what) {
  if (what.empty()) return;
  rare<"roots: what one of two roots had is not kept">();
  ++core_.counters.root_states_lost;
  core_.upcalls.call([this, name = state.name, what = std::move(what)] {
    core_.events.root_state_lost(name, what);
  });
}

// Members of the one have not had what the other gave places, and are told a gap.
void Roots::report_other_order(const wire::GroupState& theirs) {
  const wire::Position own = ordering_.last_position(theirs.group);
  if (!own || !theirs.closed || own.epoch == theirs.closed.epoch) return;
  report_lost(
      theirs,
      "one side's message order. Subscribers may have missed messages published on the other side");
}

bool Roots::keep_replica(PeerRef from, const wire::GroupState& state) {
  // A group that nobody has created can do without its replica, and must not hold up the others.
  if (!keep(state)) return !state.created;
  RootRecord& record = *registry_.find(state.group);
  if (record.root && record.root != from) record.former_root = record.root;
  record.root = from;
  record.rootless = false;
  // It may be stricter than the root knows, or deleted.
  const bool newer =
      mark_of(record.state.access) != mark_of(state.access) || record.state.life > state.life;
  if (!record.own && newer) {
    record.offered = false;
    states_.offer(record);
  } else {
    record.offered = true;
  }
  return true;
}

void Roots::on_states(PeerRef from, const wire::RootStates& message) {
  if (message.states.size() > states_max) return;
  if (core_.departing) return core_.send(from, wire::RootStatesAck{message.nonce, true});
  forget_replicas(from, message.forgotten);
  bool all_kept = true;
  for (const wire::GroupState& state : message.states) {
    if (!valid(state)) continue;
    const bool handed = message.handover && !state.deleted();
    all_kept &= handed ? take_over(from, state) : keep_replica(from, state);
  }
  if (all_kept) core_.send(from, wire::RootStatesAck{message.nonce, false});
}

void Roots::on_states_ack(PeerRef from, const wire::RootStatesAck& message) {
  if (message.nonce == 0) {
    states_.on_digest_answer(from, message.differs && !message.leaving);
    if (message.leaving) on_leaving(from);
    return;
  }
  const auto batch = transfers_.confirmed(from, message.nonce, core_.now());
  if (!batch) return;
  if (message.leaving) return on_leaving(from);
  for (const Id& id : batch->groups) {
    RootRecord* record = registry_.find(id);
    if (!record) continue;
    if (batch->purpose == Purpose::handover) {
      if (record->successor == from) handed_over_to(from, id);
    } else if (!transfers_.queued(from, Purpose::replica, id)) {
      // Else it has changed since, and goes once more.
      RootRegistry::confirm(*record, from, record->state.epoch, record->state.version);
    }
  }
  keeping_.look_after_kept();
  core_.wake_at(transfers_.next_deadline());
}

void Roots::access_changed(const Id& id, RootRecord& record) {
  ++record.state.version;
  if (Group* group = table_.find(id); group && record.own) {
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
  record.successor = record.predecessor = {};
  // Every later message for the group comes here too, and must not undo the replicas'
  // confirmations.
  if (record.own) record.holders.clear();
  record.own = record.doubted = false;
  if (table_.find(id)) tree_.fail(id, wire::JoinRefusal::no_such_group);
  return true;
}

void Roots::forget(const Id& id) {
  registry_.erase(id);
  empty_.cancel(id);
  keeping_.note_change(id);
}

void Roots::restore(const wire::GroupState& state) {
  if (!valid(state)) return;
  if (const RootRecord* in_use = registry_.find(state.group); in_use && in_use->offered) {
    if (keep(state)) states_.offer(*in_use);
    return;
  }
  RootRecord* record = store(state);
  if (!record) return;
  record->offered = false;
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
  record.offered = true;
  if (removes_log) states_.send_to_closest(state.group);
  if (state.closed && record.own && !record.successor && core_.now() >= record.rival_told_until)
    tell_of_rival(state.group, record);
  if (!record.own && core_.pastry.is_root(state.group)) {
    serve(state.group, record, Start::takeover);
  }
}

void Roots::on_offered(const wire::GroupChangeReply& reply) {
  const RootRecord* offered = registry_.find(reply.group);
  if (!offered || offered->offered) return;  // nothing was asked
  for (const wire::GroupState& state : reply.states) {
    if (state.group == reply.group && valid(state)) keep(state);
  }
  if (RootRecord* record = registry_.find(reply.group)) {
    record->offered = true;
    record->touched = core_.now();
  }
}

// --- Time ---

void Roots::plan_refresh() {
  if (refresh_at_ != never) return;
  refresh_at_ = core_.start_timer(core_.now() + core_.config.child_refresh_interval);
}

bool Roots::abandoned(const Id& id, RootRecord& record) {
  const Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  if (group->member || !group->children.empty()) record.touched = core_.now();
  const Config& config = core_.config;
  const Duration expiry = is_filter_group(record.state.name)
                              ? std::min(config.child_expiry, config.empty_group_expiry)
                              : config.empty_group_expiry;
  return !record.state.created && core_.now() - record.touched >= expiry;
}

void Roots::refresh_own(const Id& id) {
  RootRecord* record = registry_.find(id);
  if (!record || !record->own || core_.departing) return;
  if (!abandoned(id, *record)) return states_.replicate(id, *record);
  forget_empty_group(id);
}

void Roots::refresh() {
  core_.in_slices(registry_.own_groups(), [this](const Id& id) { refresh_own(id); });
  states_.send_digests();
  const MonoTime since = core_.now() - replica_refreshes * core_.config.child_refresh_interval;
  for (const Id& id : registry_.expired(since, core_.now())) forget(id);
  forget_oldest_deletions(core_.config.deletions_max, SIZE_MAX);
  states_.offer_kept();
}

void Roots::tick() {
  const MonoTime now = core_.now();
  for (const Id& id : search_.take_due()) continue_search(id);
  if (!review_from_ && review_at_ <= now) {
    // Changes of the ring start a review at once, so a node with many groups can wait longer.
    const auto intervals =
        static_cast<Duration::rep>(1 + registry_.records().size() / records_per_interval);
    review_at_ = registry_.records().empty()
                     ? never
                     : core_.due_at(now + intervals * core_.config.heartbeat_interval);
    review_from_ = Id{};
    report_lost_rivals();
  }
  if (review_from_ && review_resumes_at_ <= now) review();
  if (refresh_at_ <= now) {
    refresh_at_ = registry_.records().empty() ? never : now + core_.config.child_refresh_interval;
    if (!core_.departing) refresh();
  }
  for (std::size_t left = slice_items_max; left != 0 && eviction_deadline() <= now; --left)
    evict_empty_group(now);
  states_.send_transfers();
  keeping_.look_after_kept();
}

MonoTime Roots::next_deadline() const {
  return std::min({core_.now() < orphans_until_ ? orphans_until_ : never,
                   review_from_ ? std::max(core_.now(), review_resumes_at_) : review_at_,
                   refresh_at_, transfers_.next_deadline(), keeping_.next_deadline(),
                   search_.next_deadline(), std::max(core_.now(), eviction_deadline())});
}

}  // namespace canopy::scribe
