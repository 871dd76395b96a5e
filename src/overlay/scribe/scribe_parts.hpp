// The parts of a Scribe node, and the connections between them. Only Scribe's own files use it.
#pragma once

#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/member_counts.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/order/ordering.hpp"
#include "overlay/scribe/plan/plans.hpp"
#include "overlay/scribe/publish/dissemination.hpp"
#include "overlay/scribe/publish/last_messages.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/request/anycasts.hpp"
#include "overlay/scribe/request/asker.hpp"
#include "overlay/scribe/request/replier.hpp"
#include "overlay/scribe/root/administration.hpp"
#include "overlay/scribe/root/requests.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/scribe.hpp"
#include "overlay/scribe/state/group_table.hpp"
#include "overlay/scribe/tree/bottleneck_remover.hpp"
#include "overlay/scribe/tree/path_collapse.hpp"
#include "overlay/scribe/tree/relocations.hpp"
#include "overlay/scribe/tree/repair.hpp"
#include "overlay/scribe/tree/tree.hpp"
#include "overlay/wire/cumulative.hpp"

namespace canopy::scribe {

// Each part refers only to parts declared before it. Calls in the other direction go through the
// callbacks and interfaces that are connected here.
struct Scribe::Parts final : Tree::Listener,
                             Ordering::Root,
                             Roots::Publishes,
                             DirectPaths::Owner,
                             direct::RootsLast,
                             recovery::Host {
  Parts(const Config& config, pastry::Pastry& pastry, wire::Env& env, Events& events)
      : core{config, pastry, env, events, [this] { stalled(); }} {}

  void stalled() {
    table.unsettle_all();
    if (recoveries.exists()) recoveries->receiver().stalled();
  }

  // --- Tree::Listener ---
  void membership_begins(Group& group, const Id& id) override {
    roots.eviction().note_in_use(id);
    Ordering::begin_membership(group);
    losses.begin_membership(group);
    recoveries->receiver().begin_membership(group, id);
  }
  bool admits_join(const Group& group, const Id& id) override {
    return group.paths().empty() || !direct::allows_paths(group) ||
           make_paths().receiving().admits_join(group, id);
  }
  void child_joins(Group& group, const wire::GroupJoin& join) override {
    roots.eviction().note_in_use(join.group);
    ordering.on_join(group, join.group, join);
  }
  void child_acknowledged(Group& group, const Id& id, PeerRef child) override {
    plans.child_acknowledged(id, child);
    ordering.acknowledged(group, id);
  }
  void child_removed(Group& group, PeerRef child) override { ordering.child_removed(group, child); }
  void attached(Group& group, const wire::JoinAck& ack) override {
    ordering.attached(group, ack.group, ack.position);
    losses.expect(group, ack.group, ack.stream);
    if (ack.direct || group.direct) make_paths().receiving().follow(group, ack.group, ack.direct);
  }
  void leaves_parent(const Id& id) override { counts.take_leave(id); }
  void path_known(Group& group, const Id& id) override {
    recoveries->receiver().note_attached(group);
    if (group.serves_as_root() && !group.paths().empty())
      make_paths().registry().take_over(group, id);
  }
  void reached_root(const Id& id) override { roots.become_root_of(id); }
  void root_is_empty(const Id& id, bool left) override { roots.eviction().note_empty(id, left); }
  void table_is_full() override { roots.eviction().evict_empty_group(never); }
  bool awaits_majority() override { return roots.awaits_majority(); }
  void stream_ends(Group& group, const wire::JoinRefused& end) override {
    if (group.order) {
      ordering.close(group, end);
    } else {
      losses.close(group, end);
    }
    recoveries->receiver().close(group, end.group);
  }
  void has_newer_list(const Group& group, const Id& id) override { states.offer_list(group, id); }

  // --- Ordering::Root ---
  PeerRef predecessor(const Id& id) const override {
    const RootRecord* record = roots.record(id);
    return record ? record->predecessor : PeerRef{};
  }
  PeerRef successor(const Id& id) const override {
    const RootRecord* record = roots.record(id);
    return record && record->is_own() ? record->successor : PeerRef{};
  }
  bool may_be_replaced(const Id& id) const override { return roots.may_be_replaced(id); }
  void epoch_overtaken(const Id& id) override { roots.epoch_overtaken(id); }

  // --- Roots::Publishes ---
  bool is_resending() const override { return publisher.is_resending(); }
  std::uint64_t kept_beyond(const Id& id, const wire::Position& end) const override {
    return publisher.kept_beyond(id, end);
  }
  void resend_beyond(const Id& id, const wire::Position& end) override {
    // However many of the resent messages fail, the members are told of one gap.
    const auto has_failed = std::make_shared<bool>(false);
    publisher.resend_beyond(id, end, [this, id, has_failed](const PublishOutcome& outcome) {
      if (!outcome.error || *has_failed) return;
      *has_failed = true;
      if (core.pastry.active()) roots.report_gap(id);
    });
  }

  // --- Direct paths ---

  DirectPaths::Host paths_host() override {
    return {core, table, flow, losses, tree, roots, publisher, *this};
  }
  void deposit(const Group& group, std::uint64_t epoch, wire::LastReply message) override {
    last.deposit(group, epoch, std::move(message));
  }
  void doubt(const Group& group, const Id& id, std::uint64_t epoch) override {
    last.doubt(group, id, epoch);
  }
  // Returns the group if this node is a member of it and it has direct paths, and otherwise null.
  const Group* with_paths(const Id& id) const {
    const Group* group = table.find(id);
    return group && !group->paths().empty() && group->is_member() && !group->order ? group
                                                                                   : nullptr;
  }
  bool postpone_for_paths(const wire::RoutedBody& body);

  // --- Recovery ---
  void loop_back(const wire::RecoveryData& data) override { recoveries->on(core.self, data); }
  const wire::Publish* oldest_pending(const Id& id) override {
    return publisher.oldest_pending(id);
  }
  std::uint64_t answered_index(const Id& id, wire::Chain end) override {
    return publisher.answered_index(id, end);
  }
  std::optional<wire::Position> acknowledged_until(const Id& id) override {
    return publisher.acknowledged_until(id);
  }
  void on_order_end(PeerRef from, const Id& id, std::optional<wire::Position> end) override {
    search.note_order_end(id, from, end);
  }
  void sources_changed(const Id& id) override { roots.publishers().update(id); }
  wire::Position position_of(const Id& id, const recovery::KeptBatch& batch) const override {
    return publisher.position_of(id, batch);
  }
  wire::Position recovered(const Id& id) const override { return roots.recovered(id); }
  void report_loss(const Group& group, const Id& id, std::uint64_t count,
                   LossCause cause) override {
    losses.tell_now(group, id, count, cause);
  }
  void acknowledge(const wire::MessageId& message) override { tracking.released(message); }
  void decline(const wire::Multicast& request) override { replier.open(request, 0); }
  void room_changed(const Id& id) override {
    flow.room_changed(id);
    if (const Group* group = with_paths(id)) paths->receiving().room_changed(*group);
  }

  // --- Routed messages (scribe_intake.cpp) ---
  pastry::ForwardAction forward(PeerRef from, wire::Routed& message, PeerRef& next_hop);
  pastry::ForwardAction forward_join(PeerRef from, wire::Routed& message);
  void deliver(const wire::RoutedBody& body);
  void deliver_join(const wire::GroupJoin& join);
  void answer(const wire::RoutedBody& body, bool known);
  void answer_held(const wire::RoutedBody& body, Roots::Service service);
  bool well_formed(const wire::Routed& message);
  std::shared_ptr<const wire::RoutedBody> aged(const wire::Routed& message);
  bool age(wire::RoutedBody& body, std::uint32_t waited_ms);
  bool outlived(const wire::Publish& publish, std::uint32_t waited_ms);
  bool age(std::uint32_t& within_ms, PeerRef origin, std::uint32_t waited_ms);

  // --- Direct messages ---
  void handle(PeerRef from, wire::Message& message) {
    visit([&](auto& m) { on(from, m); }, message);
  }
  void on(PeerRef from, wire::Publish& m);
  void on(PeerRef from, wire::Multicast& m);
  void on(PeerRef, wire::Anycast& m) { visits.visit(std::move(m)); }
  void on(PeerRef, const wire::TreeRequest& m) { requests.on_tree_request(m); }
  void on(PeerRef, const wire::TreeReply& m) { requests.on_tree_reply(m); }
  void on(PeerRef, const wire::GroupCreateReply& m) { requests.on_create_reply(m); }
  void on(PeerRef from, const wire::JoinAck& m) {
    tree.on_join_ack(from, m);
    relocations.on_join_ack(m.group);
    last.on_join_ack(from, m);
  }
  void on(PeerRef from, const wire::JoinRefused& m) {
    const bool is_handled = relocations.on_refused(from, m);
    if (!is_handled) tree.on_join_refused(from, m);
  }
  void on(PeerRef from, const wire::GroupJoin& m) {
    tree.on_direct_join(from, m);
    last.on_join(m, roots.record(m.group));
  }
  void on(PeerRef from, const wire::Relocation& m) { relocations.on_relocation(from, m); }
  void on(PeerRef from, const wire::Leave& m) {
    if (m.reason == wire::LeaveReason::gone) plans.child_left(m.group, from);
    tree.on_leave(from, m);
  }
  void on(PeerRef from, const wire::Orphaned& m) { tree.on_orphaned(from, m); }
  void on(PeerRef from, const wire::RootPathUpdate& m) { tree.on_root_path(from, m); }
  void on(PeerRef from, const wire::TreeHeartbeat& m) {
    const bool has_missed = repair.on_heartbeat(from, m);
    if (has_missed) losses.link_broken(from);
  }
  void on(PeerRef from, const wire::GroupSetPage& m) { repair.on_page(from, m); }
  void on(PeerRef from, const wire::PublishAck& m) { publisher.on_publish_ack(from, m); }
  void on(PeerRef, const wire::RootAddress& m) { publisher.on_root_address(m); }
  void on(PeerRef, const wire::AnycastReply& m) { anycasts.on(m); }
  void on(PeerRef from, const wire::AnycastInvitation& m) { anycasts.on(from, m); }
  void on(PeerRef from, const wire::AnycastReceipt& m) {
    wire::for_each_absorbed(m, [&](const auto& receipt) { anycasts.on(from, receipt); });
  }
  void on(PeerRef from, const wire::AnycastOffer& m) { taker.on(from, m); }
  void on(PeerRef from, const wire::AnycastWithdrawal& m) { taker.on(from, m); }
  void on(PeerRef from, const wire::Reply& m) { asker.on(from, m); }
  void on(PeerRef from, const wire::RequestCheck& m) { asker.on(from, m); }
  void on(PeerRef from, const wire::ReplyAck& m) {
    wire::for_each_absorbed(m, [&](const auto& ack) { replier.on(from, ack); });
  }
  void on(PeerRef from, const wire::RequestCancel& m) { replier.on(from, m); }
  void on(PeerRef from, const wire::RootStates& m) { roots.on_states(from, m); }
  void on(PeerRef from, const wire::RootStatesAck& m) { roots.on_states_ack(from, m); }
  void on(PeerRef from, const wire::ReplicaDigest& m) { states.on_digest(from, m); }
  // The nonce 0 marks the questions of a newcomer that is catching up (root/catch_up.hpp).
  void on(PeerRef from, const wire::RootStateRequest& m) {
    if (m.nonce == 0) {
      roots.on_catch_up_request(from, m);
    } else {
      roots.on_state_request(from, m);
    }
  }
  void on(PeerRef from, const wire::RootStateReply& m) {
    if (m.nonce == 0) {
      catch_up.on_reply(from, m);
    } else {
      roots.on_state_reply(from, m);
    }
  }
  void on(PeerRef from, const wire::EpochStart& m) { ordering.on_item(from, m); }
  void on(PeerRef from, const wire::LostUpTo& m) { ordering.on_item(from, m); }
  void on(PeerRef from, const wire::LatestPosition& m) { ordering.on_latest(from, m); }
  void on(PeerRef from, const wire::RefillRequest& m) { ordering.on_refill_request(from, m); }
  void on(PeerRef from, const wire::AccessUpdate& m) { tree.on_access_update(from, m); }
  void on(PeerRef from, const wire::AccessClaim& m) { tree.on_access_claim(from, m); }
  void on(PeerRef, const wire::GroupChangeReply& m) { administration.on_reply(m); }
  void on(PeerRef from, const wire::MulticastAck& m) { tracking.on_ack(from, m); }
  void on(PeerRef from, const wire::AckRequest& m) { tracking.on_request(from, m); }
  void on(PeerRef from, const wire::MemberWords& m) { counts.on_words(from, m); }
  void on(PeerRef from, const wire::PresenceUpdate& m) { counts.on_presence(from, m); }
  void on(PeerRef from, const wire::LastRequest& m) { last.on_request(from, m); }
  void on(PeerRef from, const wire::LastReply& m) { last.on_reply(from, m, roots.record(m.group)); }
  void on(PeerRef from, const wire::CreditRequest& m) { flow.on_request(from, m); }
  void on(PeerRef from, const wire::Credit& m) { flow.on_credit(from, m); }
  void on(PeerRef, const wire::PublishHeld& m) { publisher.on_held(m); }
  void on(PeerRef from, const wire::StreamUpdate& m) { losses.on_update(from, m); }
  void on(PeerRef from, const wire::DirectCall& m) { make_paths().on(from, m); }
  void on(PeerRef from, const wire::DirectData& m) { make_paths().on(from, m); }
  void on(PeerRef from, const wire::RecoveryData& m) { recoveries->on(from, m); }
  void on(PeerRef from, wire::InterestData& m) {
    core.upcalls.call([this, from, data = std::move(m)] { core.events.interest_data(from, data); });
  }
  void on(PeerRef from, wire::GatewayData& m) {
    core.upcalls.call([this, from, data = std::move(m)] { core.events.gateway_data(from, data); });
  }
  // No other message is meant for Scribe's parts.
  template <class OfPastry>
  void on(PeerRef, const OfPastry&) {
    ++core.counters.malformed;
  }

  // Does the work that the latest event has made possible. Scribe::flush() calls it.
  void watch() {
    // Admitting held publishes or flushing direct paths may let queued publishes go, so this
    // repeats.
    bool has_progressed = true;
    while (has_progressed) {
      publisher.send_queued();
      has_progressed = dissemination.admit();
      if (!has_progressed && paths) has_progressed = paths->flush();
    }
    tree.send_waiting_joins();
    if (!remover && table.neighbors.children_entries() != 0)
      remover = std::make_unique<BottleneckRemover>(core, table);
    if (remover) remover->watch();
    if (!table.changed_places.empty()) get_or_make(collapse, core, table).watch();
    counts.look();
  }

  // The results of a user's call are reported from the next tick on. This requests that tick, and
  // the end of the turn at which direct paths send what they have collected.
  void tell_later() {
    if (!core.upcalls.empty()) core.wake_at(core.now());
    if (paths && !paths->is_flushed()) core.events.request_end_of_turn();
  }
  // Returns a pointer to the parts that calls tell_later() when it is destroyed, which is usually
  // at the end of the caller's expression.
  auto operation() {
    const auto end = [](Parts* parts) { parts->tell_later(); };
    return std::unique_ptr<Parts, decltype(end)>(this, end);
  }

  // Calls `visit` with every part, in the order in which their timers run. A part gets
  // tick(), next_deadline(), peer_failed() and shut_down() by declaring them.
  template <class Visit>
  void for_each(Visit visit) {
    const auto each = [&](auto&... part) { (visit(part), ...); };
    each(core.chores, repair, relocations);
    if (remover) each(*remover);
    if (core.crowding) each(*core.crowding);
    if (paths) each(*paths);
    if (collapse) each(*collapse);
    each(tree, counts, last, table.kept, catch_up, search, states, keeping, roots, changes,
         ordering, tracking, flow, losses, plans, dissemination, publisher, anycasts, taker, visits,
         asker, replier, requests, administration);
    if (recoveries.exists()) recoveries->for_each(each);
  }

  Environment core;
  GroupTable table{core};
  LazyRecovery recoveries{{core, table, *this}};
  FlowControl flow{core, table};
  LossReports losses{core, table, recoveries, flow};
  Plans plans{core, table, flow, [this](PeerRef from, wire::Message& m) { handle(from, m); }};
  Tracking tracking{core, table, recoveries,
                    [this](const TrackedRound& round) { dissemination.report(round); }};
  Tree tree{core, table, *this, tracking};
  Ordering ordering{core,
                    table,
                    recoveries,
                    tree,
                    *this,
                    tracking,
                    flow,
                    [this](const wire::Publish& publish, const wire::Position& position) {
                      dissemination.placed(publish, position);
                    }};
  CatchUp catch_up{core};
  RootSearch search{core, catch_up};
  RootStates states{core, table, ordering};
  Keeping keeping{core, states};
  Roots roots{core,
              table,
              tree,
              ordering,
              tracking,
              losses,
              search,
              states,
              keeping,
              *this,
              std::bind_front(&Parts::answer_held, this)};
  RootAdministration changes{core, table, roots, states, keeping};
  Publisher publisher{core, table, recoveries, *this, [this](const wire::Publish& publish) {
                        dissemination.serve(publish, Dissemination::Way::direct);
                      }};
  Dissemination dissemination{core,     table,     roots, tree,   ordering,
                              tracking, publisher, flow,  losses, *this};
  Replier replier{core, [this](const Replier::ToAsker& message) {
                    std::visit([this](const auto& m) { asker.on(core.self, m); }, message);
                  }};
  AnycastTaker taker{core, table, replier, [this](wire::Message m) { handle(core.self, m); }};
  AnycastVisits visits{core, table, taker};
  Anycasts anycasts{core, table, visits, taker};
  Asker asker{core, anycasts, publisher, replier};
  Requests requests{core, table, roots, changes, keeping, flow};
  Administration administration{core, table, roots, changes, keeping, flow};
  MemberCounts counts{core, table};
  Repair repair{core, table, tree, counts};
  LastMessages last{core, table};
  Relocations relocations{core, table, tree};
  // To keep idle nodes small, watch() makes these two for the first child and the first group.
  std::unique_ptr<BottleneckRemover> remover;
  std::unique_ptr<PathCollapse> collapse;
  MonoTime departure_deadline = never;
  std::size_t left_behind = 0;  // The groups that were not handed over by that deadline.
};

}  // namespace canopy::scribe
