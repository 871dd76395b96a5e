#include "overlay/scribe/scribe.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/process.hpp"
#include "overlay/scribe/scribe_parts.hpp"
#include "overlay/scribe/state/membership.hpp"

namespace canopy::scribe {

using pastry::ForwardAction;

namespace {

template <class Part, class... Types>
constexpr bool part_is = (std::is_same_v<Part, Types> || ...);

Duration departure_time(const Environment& core, std::size_t groups) {
  const Config& config = core.config;
  constexpr Duration per_slice = std::chrono::milliseconds(250);
  const Duration wanted = core.operation_time(config.departure_timeout) +
                          per_slice * static_cast<Duration::rep>(groups / slice_items_max);
  return std::max(config.departure_timeout, std::min(wanted, config.departure_time_max));
}

}  // namespace

Scribe::Scribe(const Config& config, pastry::Pastry& pastry, wire::Env& env, Events& events)
    : parts_(std::make_unique<Parts>(config, pastry, env, events)) {}

Scribe::~Scribe() = default;

// --- Operations ---

void Scribe::create(const wire::GroupName& name, wire::GroupMode mode, Completion done) {
  create(name, mode, nullptr, nullptr,
         [done = std::move(done)](boost::system::error_code error, const CreateOutcome&) {
           done(error);
         });
}

void Scribe::create(const wire::GroupName& name, wire::GroupMode mode, wire::AccessRef access,
                    const TokenKey& key, CreateCompletion done, bool ignore_subscribers,
                    const LogDefinition& log) {
  parts_->operation()->requests.create(name, mode, std::move(access), key, std::move(done),
                                       ignore_subscribers, log);
}

void Scribe::join(const wire::GroupName& name, Completion done, const TokenKey& key) {
  if (parts_->core.pastry.is_isolated())
    parts_->roots.require_root(group_id(name, parts_->core.pastry.config().id_bits));
  parts_->operation()->tree.join(name, key, std::move(done));
}

void Scribe::look(const wire::GroupName& name, StateCompletion done) {
  parts_->operation()->administration.look(name, std::move(done));
}

void Scribe::look_before_offer(const wire::GroupName& name, StateCompletion done) {
  parts_->operation()->administration.look_before_offer(name, std::move(done));
}

void Scribe::offer(const wire::GroupState& kept, StateCompletion done) {
  parts_->operation()->administration.offer(kept, std::move(done));
}

void Scribe::set_access(const wire::GroupName& name, std::uint64_t expected, wire::AccessRef rights,
                        const TokenKey& key, StateCompletion done) {
  parts_->operation()->administration.set_access(name, expected, std::move(rights), key,
                                                 std::move(done));
}

void Scribe::remove(const wire::GroupName& name, const TokenKey& key, StateCompletion done) {
  parts_->operation()->administration.remove(name, key, std::move(done));
}

void Scribe::restore(const wire::GroupState& state) { parts_->roots.restore(state); }

void Scribe::returned() { parts_->search.suspect_lost_states(); }

void Scribe::written(const Id& group, std::uint64_t epoch, std::uint64_t version) {
  parts_->operation()->keeping.on_written(group, epoch, version);
}

void Scribe::leave(const Id& group) {
  if (const Group* direct = parts_->with_paths(group)) parts_->paths->receiving().leave(*direct);
  parts_->table.last_direct.forget(group);
  parts_->operation()->tree.leave(group);
}

wire::MessageId Scribe::publish(const wire::GroupName& name, wire::AckMode ack, Buffer body,
                                PublishCompletion done, const PublishTerms& terms) {
  parts_->core.pastry.look_at_clock();
  return parts_->operation()->publisher.publish(name, ack, std::move(body), std::move(done), terms);
}

wire::MessageId Scribe::reserve_ids(std::uint32_t count) {
  return parts_->core.next_message_id(count);
}

bool Scribe::is_broken(std::uint64_t chain) const { return parts_->publisher.is_broken(chain); }

bool Scribe::is_peer_missing() { return parts_->publisher.is_peer_missing(); }

bool Scribe::was_used_unlisted(const wire::GroupName& name) const {
  return parts_->publisher.was_used_unlisted(group_id(name, parts_->core.pastry.config().id_bits));
}

void Scribe::prefetch_publishes(std::span<const std::string_view, 4> names) {
  parts_->publisher.prefetch(names);
}

void Scribe::break_chain(std::uint64_t chain) { parts_->publisher.break_chain(chain); }

void Scribe::acknowledge(const wire::MessageId& message) {
  parts_->operation()->tracking.acknowledge(message);
}

void Scribe::resume_publishing(const Id& group) {
  parts_->publisher.resume(group);
  parts_->core.wake_at(parts_->core.now());
}

bool Scribe::keep_body(const Id& group, const wire::MessageId& last, Buffer body,
                       std::uint32_t count) {
  KeptBodies& kept = parts_->table.kept;
  if (!kept.keep(group, last, {std::move(body), count}, parts_->core.now())) return false;
  parts_->core.wake_at(kept.next_deadline());
  return true;
}

wire::MessageId Scribe::anycast(const wire::GroupName& name, Buffer body, AnycastCompletion done,
                                const AnycastTerms& terms) {
  return parts_->operation()->anycasts.start(name, std::move(body), terms, std::move(done));
}

void Scribe::abandon_anycasts() {
  parts_->asker.shut_down();
  parts_->operation()->anycasts.shut_down();
}

void Scribe::resume_anycasts(const Id& group) { parts_->operation()->taker.resume(group); }

wire::MessageId Scribe::request(const wire::GroupName& name, Buffer body, const RequestTerms& terms,
                                RequestCompletion done) {
  parts_->core.pastry.look_at_clock();
  return parts_->operation()->asker.start(name, std::move(body), terms, std::move(done));
}

void Scribe::cancel_request(const wire::MessageId& id) { parts_->operation()->asker.cancel(id); }

void Scribe::expect_replies(const wire::Multicast& request, std::size_t replies) {
  parts_->operation()->replier.open(request, replies);
}

bool Scribe::reply(const wire::MessageId& request, std::uint32_t status, Buffer body,
                   Completion done) {
  parts_->taker.answering(request, body.size());
  return parts_->operation()->replier.reply(request, status, std::move(body), std::move(done));
}

void Scribe::decline(const wire::MessageId& request, bool leaving) {
  parts_->taker.answering(request, std::nullopt);
  parts_->operation()->replier.decline(request, leaving);
}

void Scribe::tree(const Id& group, PeerRef peer, const TokenKey& key, TreeCompletion done) {
  parts_->operation()->requests.tree(group, peer, key, std::move(done));
}

void Scribe::members(const wire::GroupName& name, MemberCountCompletion done, const TokenKey& key) {
  parts_->operation()->requests.members(name, key, std::move(done));
}

void Scribe::watch(const Id& group, bool wanted) {
  parts_->counts.watch(group, wanted);
  parts_->counts.look();
}

std::optional<Presence> Scribe::presence(const Id& group) const {
  return parts_->counts.shown(group);
}

void Scribe::last(const Id& group, LastCompletion done) {
  const auto parts = parts_->operation();
  parts->roots.require_root(group);
  const Group* direct = parts->with_paths(group);
  if (!direct) return parts->last.ask(group, std::move(done));
  parts->paths->receiving().fetch_last(*direct, group, [=, this](bool is_known) {
    if (is_known) return parts_->last.ask(group, done);
    parts_->core.upcalls.call([done] { done(errc::timed_out, std::nullopt); });
  });
}

void Scribe::set_subscribers_full(const Id& group, bool full) {
  Group* found = parts_->table.find(group);
  if (!found || found->local.is_full == full) return;
  found->local.is_full = full;
  parts_->room_changed(group);
}

void Scribe::set_subscribers_drop(const Id& id, bool drop) {
  Group* group = parts_->table.find(id);
  if (!group || group->local.drops == drop) return;
  const auto parts = parts_->operation();
  group->local.drops = drop;
  if (drop && (is_user_group(*group->name()) || is_filter_group(*group->name())))
    parts->core.has_had_dropping_subscribers = true;
  parts->table.members_changed(id);
  if (parts->with_paths(id)) parts->paths->receiving().policy_changed(*group, id);
}

bool Scribe::ignores_subscribers(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->orders.ignore_subscribers;
}

wire::Position Scribe::position(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group ? group->position() : wire::Position{};
}

void Scribe::note_bypass(const Id& id) {
  const Group* group = parts_->table.find(id);
  if (group && group->standing() == Standing::root)
    parts_->recoveries->ledgers().note_bypass(*group, id);
}

bool Scribe::was_left(const Id& id) const {
  const RootRecord* record = parts_->roots.record(id);
  return record && record->was_left;
}

void Scribe::keep_last(wire::Multicast message) {
  const Group* group = parts_->table.find(message.group);
  if (!group || group->standing() != Standing::root || group->order) return;
  message.reign = parts_->roots.record(message.group)->state.epoch;
  message.sequence = group->last_number;
  parts_->table.last.forget(message.group);
  parts_->table.passed(message);
}

void Scribe::doubt_last(const Id& id, MonoTime bypassed_until) {
  const Group* group = parts_->table.find(id);
  if (!group || group->standing() != Standing::root || group->order) return;
  LastStore& last = parts_->table.last;
  if (last.passed_at(id) <= bypassed_until) last.forget(id);
}

bool Scribe::has_unreported_loss(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && parts_->recoveries->receiver().is_behind(*group, id);
}

std::uint64_t Scribe::count_retained(MonoTime since) const {
  const MonoTime now = parts_->core.now();
  return parts_->recoveries->source().history().count(now - since, now);
}

Scribe::Retained Scribe::retained() const {
  const recovery::SendHistory& history = parts_->recoveries->source().history();
  return {history.bytes(), history.coverage(parts_->core.now())};
}

bool Scribe::recovers(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->is_member() && group->recovers();
}

void Scribe::survey(const Id& id, std::uint64_t number) {
  if (Group* group = parts_->table.find(id))
    parts_->operation()->recoveries->surveys().on_survey(*group, recovery::resumers, {id},
                                                         {number});
}

void Scribe::fetch(const recovery::Fetch& fetch) {
  if (Group* group = parts_->table.find(fetch.group))
    parts_->operation()->recoveries->fetches().on_fetch(*group, recovery::resumers, fetch);
}

bool Scribe::awaits_own_messages() {
  return parts_->publisher.has_queued() ||
         (parts_->recoveries.exists() && parts_->recoveries->source().is_awaited_by_member());
}

bool Scribe::awaits_own_messages(const Id& group) {
  return parts_->recoveries.exists() && parts_->recoveries->source().is_awaited_by_member(group);
}

MonoTime Scribe::neighbor_returned_at() const { return parts_->core.ring_changes.returned_at(); }

bool Scribe::is_resending() const {
  return parts_->publisher.is_resending() || parts_->replier.has_unacknowledged_replies() ||
         (parts_->recoveries.exists() && parts_->recoveries->source().is_needed());
}

bool Scribe::is_fetch_unfinished() const {
  return parts_->recoveries.exists() && parts_->recoveries->source().is_fetch_unfinished();
}

std::uint64_t Scribe::access_version(const Id& id) const {
  const Group* group = parts_->table.find(id);
  const wire::AccessRef list = group ? group->list() : nullptr;
  return list ? list->mark : 0;
}

void Scribe::replay(const Id& group, const wire::Position& after) {
  parts_->roots.require_root(group);
  parts_->operation()->ordering.replay(group, after);
}

void Scribe::depart() {
  Environment& core = parts_->core;
  if (core.departing) return;
  parts_->publisher.stop_waiting_for_host();
  if (parts_->recoveries.exists()) parts_->recoveries->receiver().close_all();
  core.departing = true;
  parts_->departure_deadline = core.now() + departure_time(core, parts_->table.groups.size());
  core.wake_at(parts_->departure_deadline);
  parts_->roots.depart();
  parts_->tree.depart();
  parts_->asker.shut_down();  // before the anycasts that carry its requests
  parts_->for_each([](auto& part) {
    if constexpr (requires { part.shut_down(); }) part.shut_down();
  });
  parts_->tell_later();
}

void Scribe::drain_roots() {
  for (const Id& id : parts_->flow.busy_groups()) {
    Group* group = parts_->table.find(id);
    if (group && group->standing() == Standing::root && !group->children.empty())
      parts_->flow.drain(*group, id);
  }
}

bool Scribe::are_roots_drained() const {
  return std::ranges::all_of(parts_->flow.busy_groups(), [this](const Id& id) {
    const Group* group = parts_->table.find(id);
    return !group || group->standing() != Standing::root || !group->orders.draining ||
           parts_->flow.is_drained(id);
  });
}

bool Scribe::has_direct_path(const Id& group) const {
  const direct::Publishing::Path* path =
      parts_->paths ? parts_->paths->publishing().find(group) : nullptr;
  return path && path->phase == direct::Publishing::Phase::sending;
}

PeerRef Scribe::root_of(const Id& id) const {
  const Group* group = parts_->table.find(id);
  if (group && group->serves_as_root()) return parts_->core.self;
  return group && !group->root_path().empty() ? group->root_path().front() : PeerRef{};
}

std::optional<wire::Multicast> Scribe::kept_last(const Id& group) const {
  const auto kept = parts_->table.last.find(group);
  if (!kept) return std::nullopt;
  wire::Multicast message;
  message.id = kept->id;
  return message;
}

bool Scribe::abandon_direct_paths() {
  if (!parts_->paths || parts_->paths->publishing().size() == 0) return false;
  parts_->paths->publishing().abandon_all();
  parts_->paths->flush();
  return true;
}

bool Scribe::departed() const {
  return parts_->core.departing && parts_->table.groups.empty() && !parts_->tracking.waiting() &&
         (!parts_->paths ||
          (parts_->paths->publishing().size() == 0 && parts_->paths->is_flushed())) &&
         (parts_->departure_deadline == never ||
          (!parts_->plans.has_backlog() && !parts_->roots.has_copies_to_send()));
}

std::size_t Scribe::groups_left_behind() const {
  if (!parts_->core.departing) return 0;
  const auto is_root = [](const Group& group) { return group.serves_as_root(); };
  return parts_->left_behind + parts_->table.groups_where(is_root).size();
}

// --- Input from the host ---

void Scribe::receive(PeerRef from, wire::Message message) {
  // Without its body, a multicast is lost like any other, and subscribers read it from the log.
  auto* multicast = get_if<wire::Multicast>(&message);
  if (multicast && multicast->omitted != 0 &&
      (multicast->omitted > multicast->sequence || !parts_->table.kept.restore(*multicast)))
    return;
  if (multicast) parts_->flow.on_data(from, multicast->group, multicast->body.size());
  if (const auto* data = get_if<wire::DirectData>(&message); data && !data->body.empty())
    parts_->flow.on_data(from, {}, data->body.size());
  if (const auto* data = get_if<wire::InterestData>(&message); data && !data->body.empty())
    parts_->flow.on_data(from, {}, data->body.size());
  if (!parts_->plans.receive(from, message)) parts_->handle(from, message);
  flush();
}

void Scribe::tick() {
  Parts& parts = *parts_;
  parts.core.look_at_clock();
  parts.core.clock.clear_wake();
  parts.for_each([now = parts.core.now()]<class Part>(Part& part) {
    if constexpr (requires { part.tick(now); }) {
      part.tick(now);
    } else if constexpr (requires { part.tick(); }) {
      // These two also have work without a deadline.
      if (part_is<Part, MemberCounts, Roots> || part.next_deadline() <= now) part.tick();
    }
  });
  if (parts.departure_deadline <= parts.core.now()) {
    parts.departure_deadline = never;
    parts.left_behind = groups_left_behind();
    parts.roots.abandon_handovers();
    parts.tree.leave_all();
    parts.tracking.give_up_all();
    if (parts.paths) parts.paths->publishing().abandon_all();
  }
  flush();
  MonoTime next = parts.departure_deadline;
  parts.for_each([&](auto& part) {
    if constexpr (requires { part.next_deadline(); }) next = std::min(next, part.next_deadline());
  });
  parts.core.wake_at(next);
}

void Scribe::refresh_deadlines() { parts_->table.neighbors.refresh_deadline(); }

void Scribe::unreachable(PeerRef peer) {
  parts_->publisher.avoid(peer);
  parts_->roots.unreachable(peer);
  parts_->asker.unreachable(peer);
  parts_->anycasts.unreachable(peer);
  parts_->taker.peer_failed(peer);
  parts_->plans.unreachable(peer);
  if (parts_->paths) parts_->paths->unreachable(peer);
  if (parts_->recoveries.exists()) parts_->recoveries->source().unreachable(peer);
  if (is_tree_neighbor(peer)) {
    parts_->losses.link_broken(peer);
    parts_->core.pastry.suspect(peer);
  }
  flush();
}

void Scribe::flush() {
  parts_->core.look_at_clock();
  parts_->core.clock.record_activity(parts_->core.now());
  parts_->watch();
  parts_->keeping.write_changes();
  if (parts_->core.upcalls.empty()) return;
  parts_->operation()->core.upcalls.run(parts_->core.events);
}

Crowding& Scribe::crowding() { return crowding_of(parts_->core); }

void Scribe::end_turn() {
  if (parts_->paths) parts_->paths->publishing().end_turn();
  flush();
}

void Scribe::parent_failed(PeerRef peer, const Id& group) {
  parts_->tree.give_up_parent(group, peer, Tree::Loss::failed);
  flush();
}

void Scribe::child_failed(PeerRef peer) {
  parts_->tree.child_lost(peer);
  flush();
}

// --- State ---

std::vector<Id> Scribe::groups() const {
  return parts_->table.groups_where([](const Group& group) { return !is_internal(*group.name()); });
}

std::size_t Scribe::group_count() const {
  return parts_->table.groups.size() - parts_->table.internal_groups;
}

std::optional<GroupView> Scribe::view(const Id& id) const {
  const Group* group = parts_->table.find(id);
  if (!group) return std::nullopt;
  GroupView view;
  view.group = id;
  view.name = *group->name();
  view.member = group->is_member();
  view.root = group->serves_as_root();
  view.attached = group->in_tree();
  view.parent = group->parent();
  view.root_path = group->root_path();
  view.children = group->children.peers();
  view.ordered = group->order != nullptr;
  view.position = group->position();
  view.keeps_history = group->keeps_history;
  view.access = group->list();
  const MemberTally below = tally_of(*group, parts_->core.now());
  view.below = {below.members, below.complete == 1};
  if (const auto last = parts_->table.last.find(id)) view.last = last->stamp;
  return view;
}

bool Scribe::is_member(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->is_member();
}

bool Scribe::is_root(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->serves_as_root();
}

PeerRef Scribe::parent(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group ? group->parent() : PeerRef{};
}

const wire::Peers& Scribe::root_path(const Id& id) const {
  static const auto& none = immortal(wire::Peers());
  const Group* group = parts_->table.find(id);
  return group && !group->root_role() ? group->root_path() : none;
}

const OrderHistory* Scribe::history(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->order ? &group->order->stream.history() : nullptr;
}

bool Scribe::restricts_joining(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && scribe::restricts_joining(group->list());
}

bool Scribe::is_durable(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->orders.durable;
}

const wire::GroupState* Scribe::root_state(const Id& id) const {
  const RootRecord* record = parts_->roots.record(id);
  return record && record->is_authoritative() ? &record->state : nullptr;
}

NameHistory Scribe::history_of(const wire::GroupName& name) const {
  return parts_->core.events.history_of({.group = group_id(name, Id::bits), .name = name});
}

void Scribe::for_each_root_state(const std::function<void(const wire::GroupState&)>& visit) const {
  for (const auto& [id, record] : parts_->states.registry().records())
    if (record.is_authoritative()) visit(record.state);
}

AccessControl& Scribe::access_control() { return parts_->core.access; }

bool Scribe::is_tree_neighbor(PeerRef peer) const { return parts_->table.neighbors.contains(peer); }

bool Scribe::has_caught_up() const { return parts_->catch_up.is_complete(); }

const Config& Scribe::config() const { return parts_->core.config; }

const Counters& Scribe::counters() const { return parts_->core.counters; }

// --- pastry::Application ---

ForwardAction Scribe::forward(PeerRef from, wire::Routed& message, PeerRef& next_hop) {
  return parts_->forward(from, message, next_hop);
}

void Scribe::deliver(PeerRef from, const wire::Routed& message) {
  if (!parts_->well_formed(message)) return;
  if (parts_->core.departing) {
    parts_->roots.send_state_ahead(message.key);
    parts_->core.pastry.hand_over(from, message);
  } else if (const auto body = parts_->aged(message)) {
    parts_->deliver(*body);
  }
}

void Scribe::leaf_set_changed() {
  Environment& core = parts_->core;
  core.ring_changes.count_neighbors(core.pastry.leaf_set().all().size(), core.config.outage_max(),
                                    core.now());
  parts_->roots.ring_changed();
}

void Scribe::leaf_failed(PeerRef peer) { parts_->roots.leaf_failed(peer); }
void Scribe::peer_returned(PeerRef peer) {
  parts_->publisher.peer_returned(peer);
  parts_->roots.peer_returned(peer);
}

void Scribe::isolation_ended(MonoTime began) { parts_->roots.isolation_ended(began); }

void Scribe::peer_failed(PeerRef peer) {
  Parts& parts = *parts_;
  parts.core.ring_changes.peer_ended(parts.core.now());
  parts.roots.publishers().remove(peer);
  parts.for_each([&]<class Part>(Part& part) {
    // Roots tells RootSearch, and Tracking must come after the tree.
    if constexpr (!part_is<Part, RootSearch, Tracking> && requires { part.peer_failed(peer); })
      part.peer_failed(peer);
  });
  if (parts.core.config.reacts_to_failures) {
    parts.tree.parent_lost(peer, Tree::Loss::failed, parts.core.config.heartbeat_interval / 20);
    parts.tree.child_lost(peer);
    parts.tracking.peer_failed(peer);
  }
  parts.tell_later();
}

void Scribe::measured(PeerRef peer, Duration round_trip) {
  parts_->relocations.measured(peer, round_trip);
  if (parts_->remover) parts_->remover->measured(peer, round_trip);
}

void Scribe::activated() {
  parts_->core.ring_changes.activated(parts_->core.now());
  parts_->catch_up.activated();
  parts_->tree.activated();
  parts_->roots.activated();
  parts_->states.offer_kept();
}

// `reason` is a literal, and lives as long as anybody.
void Scribe::stalled() {
  parts_->core.stalled();
  parts_->roots.doubt();
  parts_->dissemination.stalled();
}

void Scribe::join_stalled(std::string_view reason) {
  parts_->core.upcalls.call([this, reason] { parts_->core.events.join_stalled(reason); });
}

void Scribe::superseded(PeerRef by) {
  parts_->core.upcalls.call([this, by] { parts_->core.events.superseded(by); });
}

}  // namespace canopy::scribe
