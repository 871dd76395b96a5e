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
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/state/sequencer.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

// Replicas are kept for this many refreshes without a root's confirmation.
constexpr int replica_refreshes = 20;
constexpr std::size_t records_per_interval = 32'768;  // of a periodic review
constexpr std::size_t review_searches_max = 2048;     // a review waits while so many are under way
constexpr Duration review_pause = std::chrono::milliseconds(10);

// Since when a group that is founded now is known to have had no root. A subscriber that resumes
// compares its own age with that, so the margin absorbs delays in transit and differences of
// clocks.
MonoTime unused_since(Environment& core) {
  if (core.events.ring_standing().rights_may_be_stale()) return core.now();
  return std::max(core.ring_changes.quiet_since(), core.now() - 5 * core.config.heartbeat_interval);
}

PeerRef last_known_root(const Group* group) {
  return group && !group->root_path().empty() ? group->root_path().front() : PeerRef{};
}

}  // namespace

Roots::Roots(Environment& core, GroupTable& table, Tree& tree, Ordering& ordering,
             Tracking& tracking, LossReports& losses, RootSearch& search, RootStates& states,
             Keeping& keeping, Publishes& publishes, Replay replay)
    : core_(core),
      table_(table),
      tree_(tree),
      ordering_(ordering),
      tracking_(tracking),
      losses_(losses),
      search_(search),
      states_(states),
      keeping_(keeping),
      publishes_(publishes),
      registry_(states.registry()),
      transfers_(states.transfers()),
      replay_(std::move(replay)) {}

// --- Becoming the root ---

void Roots::become_root_of(const Id& id) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && !group->root_role());
  tree_.release_parent(*group, id);
  const PeerRef lost_root = last_known_root(group);
  group->become_searching();
  start_search(id, lost_root);
}

bool Roots::serve_or_hold(const Id& id, const wire::RoutedBody& body) {
  meet_stranger(body);
  const Group* group = table_.find(id);
  if (group && group->serves_as_root()) return true;
  hold(id, body);
  return false;
}

bool Roots::hold_in_doubt(const Id& id, const wire::RoutedBody& body) {
  const bool from_stranger = meet_stranger(body);
  const RootRecord* record = registry_.find(id);
  if (!record) return false;
  // A publisher that sends directly is on this side, unless it remembers this root from before the
  // partition.
  if (!record->is_in_doubt() &&
      !(record->rival_check() != RivalCheck::none && search_.contains(id)))
    return (from_stranger || record->rival_check() == RivalCheck::due_after_isolation) &&
           hold_for_rival(id, body);
  hold(id, body);
  return true;
}

bool Roots::hold_for_rival(const Id& id, const wire::RoutedBody& body) {
  const RootRecord* record = search_.rings_are_merging() ? registry_.find(id) : nullptr;
  if (!record || record->rival_check() == RivalCheck::none) return false;
  hold(id, body);
  return true;
}

void Roots::prepare_for_join(const Id& id) {
  const Group* group = table_.find(id);
  if (group && !group->root_role()) become_root_of(id);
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
  const PeerRef replaced_root =
      is_failover && (record.is_rootless() || (is_user_ordered(record.state) && is_cut_off()))
          ? record.root
          : PeerRef{};
  const std::uint64_t listing_root = record.state.listing_root;
  const std::vector<std::uint64_t> publishers = record.state.publishers;
  record.failed_epoch = is_failover ? record.state.epoch : 0;
  record.revoked = {};
  record.merged_epoch = 0;
  record.orphans_until = {};
  if (is_failover && may_lose_orphans(record) && core_.now() < orphans_until_) {
    record.orphans_until = orphans_until_;
    core_.wake_at(orphans_until_);
  }
  record.change_role(RoleEvent::service_began);
  record.change_rival_check(RivalEvent::checked);
  record.rivalled = false;
  record.touched = core_.now();
  record.successor = record.given_to = {};
  record.holders.clear();
  const bool path_changed = !group->root_path().empty();
  if (start != Start::founding || path_changed) {
    tracking_.root_lost(*group, path_changed ? group->root_path().front() : PeerRef{});
  }
  // Without a handover, the old root's children have yet to rejoin.
  if (is_failover) table_.unsettle(*group, id);
  tree_.release_parent(*group, id);
  group->become_root();
  group->orders.draining = false;
  if (!group->is_member() && group->children.empty()) note_empty(id, false);
  if (!end && is_user_ordered(record.state)) {
    recover_order(id, record);
  } else if (start != Start::founding || record.state.mode == wire::GroupMode::ordered) {
    begin_epoch(id, record, end.closed,
                start == Start::merge ? Succession::uncertain : Succession::handover);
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
  const bool is_new = start == Start::founding && !path_changed;
  group->root_since = std::min(group->root_since, is_new ? unused_since(core_) : core_.now());
  losses_.recovery()->ledgers().note_witness(*group, id, replaced_root);
  group->orders.durable = record.state.mode == wire::GroupMode::durable;
  if (is_failover) losses_.recovery()->ledgers().succeed(*group, id, listing_root, publishers);
  record.state.listing_root = 0;
  list_publishers(id);
  tree_.take_list(*group, id, record.state.access, record.state.life);
  tree_.settled(id, path_changed);
  states_.replicate(id, record);
  keeping_.note_change(id);
  plan_refresh();
  plan_review();
}

// Whatever a member has received keeps its position. Publishers resend the rest.
void Roots::recover_order(const Id& id, RootRecord& record) {
  Group& group = *table_.find(id);
  const wire::AccessRef& list = record.state.access;
  const bool is_open = grant_of(list, wire::Right::publish).everybody && !restricts_joining(list);
  const auto [end, source] = Ordering::recoverable(group, !is_open);
  if (source) record.predecessor = source;
  begin_epoch(id, record, end, Succession::uncertain);
  record.state.recovered = end;
  if (is_cut_off())
    group.order->scope = group.is_member() ? EpochScope::isolated : EpochScope::provisional;
}

// A replica may tell of a peer that has wrongly taken this root for dead.
wire::Position Roots::recovered(const Id& id) const {
  const wire::Position& end = registry_.find(id)->state.recovered;
  if (!end) return {};
  const wire::Position own = ordering_.last_position(id);
  return own && !same_order(own.epoch, end.epoch) ? end : wire::Position{};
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
  if (group.loan() || group.last_number != record.unused_number || record.failed_epoch == 0 ||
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
  wire::GroupMode mode = group.order ? wire::GroupMode::ordered : state.mode;
  if (group.orders.durable) mode = wire::GroupMode::durable;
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
                        Succession succession) {
  if (!closed || succession == Succession::rival_unused) record.state.recovered = {};
  record.replaced_root = {};
  Group* group = table_.find(id);
  if (record.state.mode == wire::GroupMode::ordered) {
    record.state.epoch = ordering_.begin_epoch(*group, id, record.state.epoch, closed, succession);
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
  CANOPY_ASSERT(record && record->is_own());
  begin_epoch(id, *record);
  states_.replicate(id, *record);
  keeping_.note_change(id);
}

// --- Changes of the ring ---

void Roots::activated() {
  if (!core_.pastry.leaf_set().empty()) search_.arrived();
  majority_.activated();
  ring_changed();
}

void Roots::ring_changed() {
  if (const auto noticed_at = majority_.review()) minority_ended(*noticed_at);
  if (registry_.records().empty()) return;
  repair().ring_changed();
  review_at_ = core_.now();
  core_.wake_at(review_at_);
}

// What is from before is sent again if somebody waits for it yet; else another root has
// served it meanwhile, or it has failed.
void Roots::doubt() {
  for (auto& [id, record] : registry_.records()) record.change_role(RoleEvent::was_absent);
  search_.drop_held();
}

// Looks at the next slice of records.
void Roots::review() {
  const Id from = *std::exchange(review_from_, std::nullopt);
  if (!core_.pastry.active()) return;
  if (core_.departing) return repair().pass_all_on();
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
    if (!review_definition(id, record)) continue;
    const bool inherits = !record.is_own() && core_.pastry.is_root(id) && core_.pastry.may_act(id);
    if (record.is_own() ? !search_.may_trace() : inherits && search_.size() >= review_searches_max)
      return pause_at(id);
    repair().review(id, record);
    if (record.is_own()) {
      review_own(id, record);
    } else if (inherits) {
      if (record.state.deleted() && !record.offer_pending && !table_.find(id)) continue;
      if (is_user_ordered(record.state) &&
          (is_cut_off() || is_rejoining(false) || majority_.is_lost()))
        continue;
      start_search(id);
    } else if (record.is_rootless() && !is_persistent(record.state) &&
               !states_.among_closest(id, core_.config.root_replicas)) {
      states_.offer_again(record);
    }
  }
  if (!review_from_) repair().end_review();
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
  majority_.leaf_failed(peer);
  failures().evicted_at = {core_.now(), failures().evicted_at[0]};
  const Id& id = core_.env.peers().id(peer);
  if (states_.among_closest(id, core_.config.root_replicas + 1)) search_.suspect_lost_states();
  std::vector<Id> groups;
  for (const auto& [group, record] : registry_.records())
    if (record.root == peer || record.former_root == peer) groups.push_back(group);
  if (!groups.empty()) failures().roots.emplace_back(peer, core_.now(), std::move(groups));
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
  majority_.peer_failed(peer);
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
  if (withhold_service(id) || postpone_takeover(id)) return;
  const Search search = search_.take(id);
  Group* group = table_.find(id);
  const bool wanted = group && (group->is_member() || !group->children.empty());
  if (!group || !group->serves_as_root()) {
    const PeerRef lost_root = search.lost_root ? search.lost_root : last_known_root(group);
    RootRecord* record = registry_.find(id);
    if (search.best && (!record || adds_to(record->state, *search.best))) {
      record = store(*search.best);
      keeping_.note_change(id);
    }
    if (record) {
      record->offer_pending = false;
      serve(id, *record, Start::takeover);
      if (!search.best && record->root == lost_root) record->replaced_root = lost_root;
    } else if (wanted && core_.config.creators && !group->list() && !group->been_in_tree() &&
               !is_internal(*group->name()) && !is_reply_name(group->name()->name) &&
               !core_.events.is_log_subject(*group->name())) {
      ++core_.counters.changes_denied;
      tree_.fail(id, wire::JoinRefusal::no_such_group);
    } else if (wanted && !search.best) {
      found(state_from_tree(*group, id));
      if (RootRecord* founded = registry_.find(id)) founded->replaced_root = lost_root;
      // The state has gone with its holders, but the rest of their tree is still out there.
      if (group = table_.find(id); group && lost_root) tracking_.root_lost(*group, lost_root);
    }
  }
  if (RootRecord* record = registry_.find(id)) {
    record->change_rival_check(RivalEvent::checked);
    if (record->is_in_doubt()) {
      end_doubt(id, *record, search);
      group = table_.find(id);
      if (group && group->standing() == Standing::root && Ordering::serves(*group) &&
          group->order->highest > ordering_.last_position(id))
        renew_epoch(id);
    }
  }
  group = table_.find(id);
  if (group && group->standing() == Standing::searching) {
    rare<"roots: a search ends that nobody wants">();
    tree_.fail(id, wire::JoinRefusal::limit);  // nobody wants it any more, or there was no room
  }
  for (const wire::RoutedBody& body : search.held) {
    group = table_.find(id);
    replay_(body, group && group->serves_as_root() ? Service::served : Service::unknown);
  }
}

void Roots::give_up_search(const Id& id, Duration retry, Service service) {
  const Search search = search_.take(id);
  if (Group* group = table_.find(id); group && group->standing() == Standing::searching) {
    group->step_down();
    tree_.look_for_parent(id, retry);
    tree_.prune(id);
  }
  for (const wire::RoutedBody& body : search.held) {
    // One of these messages may have brought the definition.
    const Group* group = table_.find(id);
    replay_(body, group && group->serves_as_root() ? Service::served : service);
  }
}

// There is another root, which hands the group over to this closer node: its order
// is taken up where that ends.
void Roots::abdicate(const Id& id, RootRecord& record) {
  rare<"roots: one in doubt finds another">();
  record.change_role(RoleEvent::service_stopped);
  // A node that has given up peers may have been on one side of a partition before its pause.
  record.rivalled = core_.pastry.counters().evictions != 0;
  Group* group = table_.find(id);
  ordering_.resign(*group);
  if (group->order) group->order->abdicated = true;
  group->become_searching();
}

// If others have had another root meanwhile, what that has numbered comes before
// what this one will.
void Roots::end_doubt(const Id& id, RootRecord& record, const Search& search) {
  record.change_role(RoleEvent::search_ended);
  if (!record.is_own() || !search.best || !supersedes(*search.best, record.state)) return;
  // The successor has begun, and has been told where this root ends.
  if (record.successor && record.given) return;
  if (!keep(*search.best) || !record.is_own()) return;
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
  if (reply.group == Id{}) note_alive(from);
  if (reply.group == Id{} && reply.nonce == resend_probe_nonce)
    on_resender_reply(from, reply.catching_up);
  const Search* search = search_.on_reply(from, reply);
  if (!search) return;
  const PeerTable& peers = core_.env.peers();
  if (reply.root && closer_to(reply.group, peers.id(from), peers.id(core_.self))) {
    RootRecord* record = registry_.find(reply.group);
    if (!record || !record->is_own() || record->is_in_doubt())
      return redirect_search(reply.group, from);
    const Group* group = table_.find(reply.group);
    const GroupOrder* order = group ? group->order.get() : nullptr;
    if (order && order->scope == EpochScope::provisional && !record->replaced_root)
      record->replaced_root = from;
    // The held messages must not reach that root before this node's tree is below it.
    begin_handover(reply.group, *record, from);
    return finish_search(reply.group);
  }
  const wire::GroupState* state = reply.states.empty() ? nullptr : &reply.states.front();
  // The root of a deleted group steps down as soon as it has the record.
  const bool has_root = reply.root && !(state && is_obsolete(*state));
  if (state && (state->group != reply.group || !valid(*state) || state->deleted())) state = nullptr;
  // The reply says where the old root stopped, so members need not be told of a gap.
  if (state && reply.handover && !was_taken(from, *state)) {
    take_over(from, *state);
    return;
  }
  // A root that names an end has given the group away, and its successor is the one to find.
  if (!has_root || (state && ReignEnd::of(*state))) {
    if (search->unanswered.empty()) continue_search(reply.group);
    return;
  }
  RootRecord* record = registry_.find(reply.group);
  if (record && record->is_in_doubt()) return abdicate(reply.group, *record);
  if (search->unanswered.empty() || search->best) finish_search(reply.group);
  const Group* group = table_.find(reply.group);
  if (group && group->serves_as_root()) tree_.adopt_old_root(reply.group, from);
}

// --- Time ---

void Roots::plan_review() {
  const MonoTime review_at = std::min(review_at_, core_.now() + core_.config.heartbeat_interval);
  review_at_ = std::min(review_at_, core_.start_timer(review_at));
}

void Roots::plan_refresh() {
  if (refresh_at_ != never) return;
  refresh_at_ = core_.start_timer(core_.now() + core_.config.child_refresh_interval);
}

bool Roots::abandoned(const Id& id, RootRecord& record) {
  const Group* group = table_.find(id);
  CANOPY_ASSERT(group);
  if (group->is_member() || !group->children.empty()) record.touched = core_.now();
  const Config& config = core_.config;
  const Duration expiry = is_filter_group(record.state.name)
                              ? std::min(config.child_expiry, config.empty_group_expiry)
                              : config.empty_group_expiry;
  return !record.state.created && core_.now() - record.touched >= expiry;
}

void Roots::refresh_own(const Id& id) {
  RootRecord* record = registry_.find(id);
  if (!record || !record->is_own() || core_.departing) return;
  if (!abandoned(id, *record)) return states_.replicate(id, *record);
  forget_empty_group(id);
}

void Roots::refresh() {
  core_.in_slices(registry_.own_groups(), [this](const Id& id) { refresh_own(id); });
  states_.send_digests();
  const MonoTime since = core_.now() - replica_refreshes * core_.config.child_refresh_interval;
  for (const Id& id : registry_.expired(since, core_.now())) {
    const RootRecord& record = *registry_.find(id);
    if (!record.state.created || repair().may_forget(record)) forget(id);
  }
  forget_oldest_deletions(core_.config.deletions_max, SIZE_MAX);
  states_.offer_kept();
}

void Roots::tick() {
  const MonoTime now = core_.now();
  const std::vector<Id> due = search_.take_due();
  for (const Id& id : due) continue_search(id);
  search_.probe_silent_peers(due);
  if (!review_from_ && review_at_ <= now) {
    // Changes of the ring start a review at once, so a node with many groups can wait longer.
    const auto intervals =
        static_cast<Duration::rep>(1 + registry_.records().size() / records_per_interval);
    review_at_ = registry_.records().empty()
                     ? never
                     : core_.due_at(now + intervals * core_.config.heartbeat_interval);
    review_from_ = Id{};
    repair().begin_review();
    report_lost_rivals();
    probe_resenders();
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
