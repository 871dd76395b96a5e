#include "overlay/scribe/scribe.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "overlay/scribe/common/routed.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/member_counts.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/order/ordering.hpp"
#include "overlay/scribe/plan/plans.hpp"
#include "overlay/scribe/publish/dissemination.hpp"
#include "overlay/scribe/publish/last_messages.hpp"
#include "overlay/scribe/request/anycasts.hpp"
#include "overlay/scribe/request/asker.hpp"
#include "overlay/scribe/request/replier.hpp"
#include "overlay/scribe/root/administration.hpp"
#include "overlay/scribe/root/requests.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/state/group_table.hpp"
#include "overlay/scribe/state/membership.hpp"
#include "overlay/scribe/tree/bottleneck_remover.hpp"
#include "overlay/scribe/tree/path_collapse.hpp"
#include "overlay/scribe/tree/relocations.hpp"
#include "overlay/scribe/tree/repair.hpp"
#include "overlay/scribe/tree/tree.hpp"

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

// Each part refers only to parts declared before it. Calls in the other direction go through the
// callbacks and interfaces that are connected here.
struct Scribe::Parts final : Tree::Listener, Ordering::Root, LossReports::Listener, Loans::Owner {
  Parts(const Config& config, pastry::Pastry& pastry, wire::Env& env, Events& events)
      : core{config, pastry, env, events, [this] { table.unsettle_all(); }} {}

  // --- Tree::Listener ---
  void membership_begins(Group& group, const Id& id) override {
    roots.note_in_use(id);
    Ordering::begin_membership(group);
    losses.begin_membership(group);
  }
  bool admits_join(const Group& group, const Id& id) override {
    return !group.loan || !loan::is_lendable(group) ||
           make_loans().enrolments().admits_join(group, id);
  }
  void child_joins(Group& group, const wire::GroupJoin& join) override {
    roots.note_in_use(join.group);
    ordering.on_join(group, join.group, join);
  }
  void child_acknowledged(Group& group, const Id& id, PeerRef child) override {
    plans.child_acknowledged(id, child);
    ordering.acknowledged(group, id);
  }
  void child_removed(Group& group, PeerRef child) override { ordering.child_removed(group, child); }
  void attached(Group& group, const wire::JoinAck& ack) override {
    ordering.attached(group, ack.group, ack.position);
    losses.follow(group, ack.group, ack.stream, ack.loan);
  }
  void leaves_parent(const Id& id) override { counts.take_leave(id); }
  void reached_root(const Id& id) override { roots.become_root_of(id); }
  void root_is_empty(const Id& id, bool left) override { roots.note_empty(id, left); }
  void table_is_full() override { roots.evict_empty_group(never); }
  void stream_ends(Group& group, const wire::JoinRefused& end) override {
    group.order ? ordering.close(group, end) : losses.close(group, end);
  }
  void has_newer_list(const Group& group, const Id& id) override { states.offer_list(group, id); }

  // --- Ordering::Root ---
  PeerRef predecessor(const Id& id) const override {
    const RootRecord* record = roots.record(id);
    return record ? record->predecessor : PeerRef{};
  }
  PeerRef successor(const Id& id) const override {
    const RootRecord* record = roots.record(id);
    return record && record->own ? record->successor : PeerRef{};
  }
  void renew_epoch(const Id& id) override { roots.renew_epoch(id); }

  // --- Loans ---
  Loans::Host loan_host() override {
    return {core, table, flow, dissemination.admission(), losses, tree, roots, publisher};
  }
  void loan_announced(Group& group, const Id& id, const wire::LoanRef& before,
                      std::uint64_t latest) override {
    make_loans().on_tree_news(group, id, before, latest);
  }
  // The group, if this node is a member of it during a loan.
  const Group* enrolled(const Id& id) const {
    const Group* group = table.find(id);
    return group && group->loan && group->member && !group->order ? group : nullptr;
  }
  bool postpone_for_loan(const wire::RoutedBody& body);

  // --- Routed messages ---
  ForwardAction forward(PeerRef from, wire::Routed& message, PeerRef& next_hop);
  ForwardAction forward_join(PeerRef from, wire::Routed& message);
  void deliver(const wire::RoutedBody& body);
  void deliver_join(const wire::GroupJoin& join);
  void answer(const wire::RoutedBody& body, bool known);
  bool well_formed(const wire::Routed& message);
  std::shared_ptr<const wire::RoutedBody> aged(const wire::Routed& message);
  bool age(wire::RoutedBody& body, std::uint32_t waited_ms);
  bool outlived(const wire::Publish& publish, std::uint32_t waited_ms);
  bool age(std::uint32_t& within_ms, PeerRef origin, std::uint32_t waited_ms);

  // --- Direct ones ---
  void handle(PeerRef from, wire::Message& message) {
    std::visit([&](auto& m) { on(from, m); }, message);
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
    if (!relocations.on_refused(from, m)) tree.on_join_refused(from, m);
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
  void on(PeerRef from, const wire::TreeHeartbeat& m) { repair.on_heartbeat(from, m); }
  void on(PeerRef from, const wire::GroupSetPage& m) { repair.on_page(from, m); }
  void on(PeerRef from, const wire::PublishAck& m) { publisher.on_publish_ack(from, m); }
  void on(PeerRef, const wire::RootAddress& m) { publisher.on_root_address(m); }
  void on(PeerRef, const wire::AnycastReply& m) { anycasts.on(m); }
  void on(PeerRef from, const wire::AnycastInvitation& m) { anycasts.on(from, m); }
  void on(PeerRef from, const wire::AnycastReceipt& m) { anycasts.on(from, m); }
  void on(PeerRef from, const wire::AnycastOffer& m) { taker.on(from, m); }
  void on(PeerRef from, const wire::AnycastWithdrawal& m) { taker.on(from, m); }
  void on(PeerRef from, const wire::Reply& m) { asker.on(from, m); }
  void on(PeerRef from, const wire::RequestCheck& m) { asker.on(from, m); }
  void on(PeerRef from, const wire::ReplyAck& m) { replier.on(from, m); }
  void on(PeerRef from, const wire::RequestCancel& m) { replier.on(from, m); }
  void on(PeerRef from, const wire::RootStates& m) { roots.on_states(from, m); }
  void on(PeerRef from, const wire::RootStatesAck& m) { roots.on_states_ack(from, m); }
  void on(PeerRef from, const wire::ReplicaDigest& m) { states.on_digest(from, m); }
  void on(PeerRef from, const wire::RootStateRequest& m) { roots.on_state_request(from, m); }
  void on(PeerRef from, const wire::RootStateReply& m) { roots.on_state_reply(from, m); }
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
  void on(PeerRef from, const wire::LoanCall& m) { make_loans().on(from, m); }
  void on(PeerRef from, const wire::LoanData& m) { make_loans().on(from, m); }
  void on(PeerRef from, wire::InterestData& m) {
    core.upcalls.call([this, from, data = std::move(m)] { core.events.interest_data(from, data); });
  }
  template <class OfPastry>
  void on(PeerRef, const OfPastry&) {
    ++core.counters.malformed;
  }

  // What follows from this node's places in the trees as they are now.
  void watch() {
    do {
      publisher.send_queued();
    } while (dissemination.admit() || (loans && loans->flush()));
    tree.send_waiting_joins();
    if (!remover && table.neighbors.children_entries() != 0)
      remover = std::make_unique<BottleneckRemover>(core, table);
    if (remover) remover->watch();
    collapse.watch();
    counts.look();
  }

  // Users are told from the next tick on what came of a call of theirs.
  void tell_later() {
    if (!core.upcalls.empty()) core.wake_at(core.now());
    if (loans && !loans->is_flushed()) core.events.request_end_of_turn();
  }
  // Access to the parts for one expression, after which tell_later() is called.
  auto operation() {
    const auto end = [](Parts* parts) { parts->tell_later(); };
    return std::unique_ptr<Parts, decltype(end)>(this, end);
  }

  // Calls `visit` with every part, in the order in which their timers run. A part gets
  // tick(), next_deadline(), collect_peers(), peer_failed() and shut_down() by declaring them.
  template <class Visit>
  void for_each(Visit visit) {
    const auto each = [&](auto&... part) { (visit(part), ...); };
    each(core.chores, repair, relocations);
    if (remover) each(*remover);
    if (loans) each(*loans);
    each(collapse, tree, counts, last, table.kept, search, states, keeping, roots, changes,
         ordering, tracking, flow, losses, plans, dissemination, publisher, anycasts, taker, visits,
         asker, replier, requests, administration);
  }

  Environment core;
  GroupTable table{core};
  FlowControl flow{core, table};
  LossReports losses{core, table, flow, *this};
  Plans plans{core, table, flow, [this](PeerRef from, wire::Message& m) { handle(from, m); }};
  Tracking tracking{core, table,
                    [this](const TrackedRound& round) { dissemination.report(round); }};
  Tree tree{core, table, *this, tracking};
  Ordering ordering{core,
                    table,
                    tree,
                    *this,
                    tracking,
                    flow,
                    [this](const wire::Publish& publish, const wire::Position& position) {
                      dissemination.placed(publish, position);
                    }};
  RootSearch search{core};
  RootStates states{core, table, ordering};
  Keeping keeping{core, states};
  Roots roots{core,     table,
              tree,     ordering,
              tracking, losses,
              search,   states,
              keeping,  [this](const wire::RoutedBody& body, bool known) { answer(body, known); }};
  RootAdministration changes{core, table, roots, states, keeping};
  Publisher publisher{core, table, *this, [this](const wire::Publish& publish) {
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
  std::unique_ptr<BottleneckRemover> remover;  // from the first child on, to keep idle nodes small
  PathCollapse collapse{core, table};
  MonoTime departure_deadline = never;
  std::size_t left_behind = 0;  // at that deadline
};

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
  parts_->operation()->tree.join(name, key, std::move(done));
}

void Scribe::look(const wire::GroupName& name, StateCompletion done) {
  parts_->operation()->administration.look(name, std::move(done));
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
  if (const Group* lent = parts_->enrolled(group)) parts_->loans->enrolments().leave(*lent);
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

void Scribe::break_chain(std::uint64_t chain) { parts_->publisher.break_chain(chain); }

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
  return parts_->operation()->replier.reply(request, status, std::move(body), std::move(done));
}

void Scribe::decline(const wire::MessageId& request, bool leaving) {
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
  const Group* lent = parts->enrolled(group);
  if (!lent) return parts->last.ask(group, std::move(done));
  parts->loans->enrolments().fetch_last(*lent, group, [=, this] { parts_->last.ask(group, done); });
}

void Scribe::set_subscribers_full(const Id& group, bool full) {
  const Group* found = parts_->table.find(group);
  if (!found || found->subscribers_full == full) return;
  parts_->flow.set_subscribers_full(group, full);
  if (found->loan) parts_->loans->enrolments().room_changed(*found);
}

bool Scribe::ignores_subscribers(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->ignore_subscribers;
}

wire::Position Scribe::position(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->order ? group->position() : wire::Position{0, stream(id).latest};
}

void Scribe::expire_positions(const Id& id) {
  Group* group = parts_->table.find(id);
  if (!group || group->standing() != Standing::root) return;
  if (group->lent) return parts_->loans->lender().expire_positions_afterwards(*group, id);
  parts_->losses.expire_positions(*group, id);
}

bool Scribe::retire_positions(const Id& id) {
  Group* group = parts_->table.find(id);
  if (!group || group->standing() != Standing::root) return false;
  if (group->loan) parts_->loans->lender().recall(*group, id);
  if (group->lent) return false;
  for (int change = 0; change < 2; ++change) {
    parts_->losses.begin_reign(*group, id, group->last_number);
    parts_->losses.announce_reign(id);
  }
  return true;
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

wire::StreamState Scribe::stream(const Id& id) const {
  const Group* group = parts_->table.find(id);
  if (parts_->enrolled(id) && !parts_->loans->enrolments().is_in_step(*group)) return {};
  return group ? LossReports::state(*group) : wire::StreamState{};
}

bool Scribe::has_unreported_loss(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->losses && group->losses->oldest() != never;
}

std::uint64_t Scribe::access_version(const Id& id) const {
  const Group* group = parts_->table.find(id);
  const wire::AccessRef list = group ? group->list() : nullptr;
  return list ? list->mark : 0;
}

void Scribe::replay(const Id& group, const wire::Position& after) {
  parts_->operation()->ordering.replay(group, after);
}

void Scribe::depart() {
  Environment& core = parts_->core;
  if (core.departing) return;
  parts_->publisher.stop_waiting_for_host();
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

bool Scribe::departed() const {
  return parts_->core.departing && parts_->table.groups.empty() && !parts_->tracking.waiting() &&
         (!parts_->loans ||
          (parts_->loans->borrower().size() == 0 && parts_->loans->is_flushed())) &&
         (parts_->departure_deadline == never || !parts_->plans.has_backlog());
}

std::size_t Scribe::groups_left_behind() const {
  if (!parts_->core.departing) return 0;
  const auto is_root = [](const Group& group) { return group.serves_as_root(); };
  return parts_->left_behind + parts_->table.groups_where(is_root).size();
}

// --- Input from the host ---

void Scribe::receive(PeerRef from, wire::Message message) {
  // Without its body, a multicast is lost like any other, and subscribers read it from the log.
  auto* multicast = std::get_if<wire::Multicast>(&message);
  if (multicast && multicast->omitted != 0 &&
      (multicast->omitted > multicast->sequence || !parts_->table.kept.restore(*multicast)))
    return;
  if (multicast) parts_->flow.on_data(from, multicast->group, multicast->body.size());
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
    parts.tree.leave_all();
    parts.tracking.give_up_all();
    if (parts.loans) parts.loans->borrower().abandon_all();
  }
  flush();
  MonoTime next = parts.departure_deadline;
  parts.for_each([&](auto& part) {
    if constexpr (requires { part.next_deadline(); }) next = std::min(next, part.next_deadline());
  });
  parts.core.wake_at(next);
}

void Scribe::unreachable(PeerRef peer) {
  parts_->publisher.avoid(peer);
  parts_->asker.unreachable(peer);
  parts_->anycasts.unreachable(peer);
  parts_->taker.peer_failed(peer);
  parts_->plans.unreachable(peer);
  if (parts_->loans) parts_->loans->unreachable(peer);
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

void Scribe::end_turn() {
  if (parts_->loans) parts_->loans->borrower().end_turn();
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
  view.member = group->member;
  view.root = group->serves_as_root();
  view.attached = group->in_tree();
  view.parent = group->parent();
  view.root_path = group->root_path();
  view.children = group->children.peers();
  view.ordered = group->order != nullptr;
  view.position = group->position();
  view.access = group->list();
  const MemberTally below = tally_of(*group, parts_->core.now());
  view.below = {below.members, below.complete == 1};
  if (const auto last = parts_->table.last.find(id)) view.last = last->stamp;
  return view;
}

const OrderHistory* Scribe::history(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->order ? &group->order->stream.history() : nullptr;
}

bool Scribe::may_join(const Id& id, const TokenKey& key, bool key_only) const {
  const Group* group = parts_->table.find(id);
  if (!group || !restricts_joining(group->list())) return true;
  const wire::Grant& grant = group->list()->join;
  return (!key_only && grants(grant, parts_->core.env.peers().id(parts_->core.self))) ||
         (key && grants(grant, key->public_key()));
}

bool Scribe::is_durable(const Id& id) const {
  const Group* group = parts_->table.find(id);
  return group && group->durable;
}

const wire::GroupState* Scribe::root_state(const Id& id) const {
  const RootRecord* record = parts_->roots.record(id);
  return record && record->is_authoritative() ? &record->state : nullptr;
}

void Scribe::for_each_root_state(const std::function<void(const wire::GroupState&)>& visit) const {
  for (const auto& [id, record] : parts_->states.registry().records())
    if (record.is_authoritative()) visit(record.state);
}

AccessControl& Scribe::access_control() { return parts_->core.access; }

bool Scribe::is_tree_neighbor(PeerRef peer) const { return parts_->table.neighbors.contains(peer); }

const Config& Scribe::config() const { return parts_->core.config; }

const Counters& Scribe::counters() const { return parts_->core.counters; }

void Scribe::collect_peers(std::vector<PeerRef>& in_use) const {
  const GroupTable& table = parts_->table;
  for (const auto& [id, group] : table.groups) group.collect_peers(in_use);
  table.neighbors.collect_peers(in_use);
  parts_->for_each([&](auto& part) {
    if constexpr (requires { part.collect_peers(in_use); }) part.collect_peers(in_use);
  });
}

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

void Scribe::leaf_set_changed() { parts_->roots.ring_changed(); }

void Scribe::leaf_failed(PeerRef peer) { parts_->roots.leaf_failed(peer); }
void Scribe::peer_returned(PeerRef peer) { parts_->roots.peer_returned(peer); }

void Scribe::peer_failed(PeerRef peer) {
  Parts& parts = *parts_;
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

// --- Routed messages ---

bool Scribe::Parts::well_formed(const wire::Routed& message) {
  const bool fits =
      consistent(message, core.env.peers(), core.pastry.config().id_bits, core.config.body_max);
  if (!fits) ++core.counters.malformed;
  return fits;
}

// What a message says of the time that its origin has: false if that is over.
bool Scribe::Parts::age(std::uint32_t& within_ms, PeerRef origin, std::uint32_t waited_ms) {
  if (within_ms == 0) return true;  // it says nothing
  const MonoTime came = core.now() - std::chrono::milliseconds(waited_ms);
  const std::uint32_t left = origin == core.self ? within_ms : core.left_of(within_ms, came);
  within_ms = left - std::min(left, waited_ms);
  return within_ms != 0;
}

bool Scribe::Parts::age(wire::RoutedBody& body, std::uint32_t waited_ms) {
  if (auto* publish = std::get_if<wire::Publish>(&body)) {
    // Late or not, it is published: only its publisher knows no more of it.
    age(publish->reply_within_ms, publish->origin, waited_ms);
    if (!age(publish->within_ms, publish->origin, waited_ms)) publish->within_ms = 1;
    return true;
  }
  if (auto* anycast = std::get_if<wire::Anycast>(&body)) {
    if (age(anycast->within_ms, anycast->origin, waited_ms)) return true;
    ++core.counters.anycasts_late;
    return false;
  }
  auto* create = std::get_if<wire::GroupCreate>(&body);
  auto* change = std::get_if<wire::GroupChange>(&body);
  const bool in_time = create   ? age(create->within_ms, create->origin, waited_ms)
                       : change ? age(change->within_ms, change->origin, waited_ms)
                                : true;
  if (!in_time) ++core.counters.changes_late;
  return in_time;
}

// Whether it may be from before this process was stopped, and another root have served it
// since. Whoever still waits for it sends it again. A root that serves knows better,
// unless it had to wait itself.
bool Scribe::Parts::outlived(const wire::Publish& publish, std::uint32_t waited_ms) {
  const MonoTime came = core.now() - std::chrono::milliseconds(waited_ms);
  if (publish.origin == core.self || !core.clock.is_stale(came)) return false;
  const Group* group = table.find(publish.group);
  const bool serves = group && group->serves_as_root();
  const bool long_ago = !serves && core.clock.stale_by() >= core.config.request_timeout;
  if (waited_ms == 0 && !long_ago) return false;
  ++core.counters.publishes_shed;
  return true;
}

// The same where this process was stopped meanwhile or the message had to wait. Nothing
// if its sender waits no longer, and has been told that nothing was done.
std::shared_ptr<const wire::RoutedBody> Scribe::Parts::aged(const wire::Routed& message) {
  core.look_at_clock();
  if (message.waited_ms == 0 && !core.clock.is_stale(core.now())) return message.body;
  const auto* publish = std::get_if<wire::Publish>(message.body.get());
  if (publish && outlived(*publish, message.waited_ms)) return nullptr;
  auto older = std::make_shared<wire::RoutedBody>(*message.body);
  return age(*older, message.waited_ms) ? older : nullptr;
}

ForwardAction Scribe::Parts::forward(PeerRef from, wire::Routed& message, PeerRef&) {
  if (std::holds_alternative<wire::OpaqueBody>(*message.body)) return ForwardAction::proceed;
  if (!well_formed(message)) return ForwardAction::stop;
  if (std::holds_alternative<wire::GroupJoin>(*message.body)) {
    return forward_join(from, message);
  }
  message.body = aged(message);
  if (!message.body) return ForwardAction::stop;
  message.waited_ms = 0;
  if (core.departing) return ForwardAction::proceed;  // others serve it
  const auto* anycast = std::get_if<wire::Anycast>(message.body.get());
  const Group* group = table.find(message.key);
  if (!group) return ForwardAction::proceed;
  if (group->standing() == Standing::root) {
    // Closer peers there may be, but none that has taken the group over.
    answer(*message.body, true);
    return ForwardAction::stop;
  }
  if (anycast && group->in_tree()) {
    visits.visit(*anycast);
    return ForwardAction::stop;
  }
  return ForwardAction::proceed;
}

ForwardAction Scribe::Parts::forward_join(PeerRef from, wire::Routed& message) {
  const auto& join = std::get<wire::GroupJoin>(*message.body);
  if (join.child == core.self) {
    // What has come back from a random first hop goes on by the usual way.
    return from && !join.straight ? ForwardAction::stop : ForwardAction::proceed;
  }
  ++core.counters.joins_received;
  // Whoever is on the way into the ring or out of it takes no children.
  if (core.departing || !core.pastry.active()) return ForwardAction::proceed;
  const Group* group = table.find(join.group);
  if (join.straight && (!group || !group->in_tree())) return ForwardAction::proceed;
  if (tree.on_join(join, true) != Tree::Outcome::handled) return ForwardAction::proceed;
  last.on_join(join, roots.record(join.group));
  return ForwardAction::stop;
}

void Scribe::Parts::deliver(const wire::RoutedBody& body) {
  if (const auto* join = std::get_if<wire::GroupJoin>(&body)) return deliver_join(*join);
  if (roots.serve_or_hold(*group_of(body), body)) answer(body, true);
}

void Scribe::Parts::deliver_join(const wire::GroupJoin& join) {
  if (join.child == core.self) {
    const Group* group = table.find(join.group);
    if (group && group->standing() == Standing::joining) roots.become_root_of(join.group);
    return;
  }
  ++core.counters.joins_received;
  roots.prepare_for_join(join.group);
  tree.on_join(join, false);
  last.on_join(join, roots.record(join.group));
}

// As the group's root, which serves it (`known`) or has found that nobody does.
void Scribe::Parts::answer(const wire::RoutedBody& body, bool known) {
  if (const auto* publish = std::get_if<wire::Publish>(&body)) {
    if (!known) return dissemination.refuse_unknown(*publish);
    if (roots.hold_for_rival(publish->group, body)) return;
    dissemination.serve(*publish, Dissemination::Way::routed);
  } else if (const auto* anycast = std::get_if<wire::Anycast>(&body)) {
    if (known && roots.hold_for_rival(anycast->group, body)) return;
    known ? visits.visit(*anycast) : visits.refuse_unknown(*anycast);
  } else if (const auto* call = std::get_if<wire::LoanCall>(&body)) {
    make_loans().serve(*call, known);
  } else if (const auto* create = std::get_if<wire::GroupCreate>(&body)) {
    if (!postpone_for_loan(body)) requests.on_create(*create);
  } else if (const auto* request = std::get_if<wire::TreeRequest>(&body)) {
    requests.on_tree_request(*request);
  } else if (const auto* change = std::get_if<wire::GroupChange>(&body)) {
    const bool alters =
        change->kind != wire::ChangeKind::look && change->kind != wire::ChangeKind::offer;
    if (!alters || changes.refusal(*change) || !postpone_for_loan(body))
      administration.on_change(*change);
  }
}

// A creation, a deletion or a new access list must not be bypassed by the holder of a loan.
bool Scribe::Parts::postpone_for_loan(const wire::RoutedBody& body) {
  const Id id = *group_of(body);
  Group* group = table.find(id);
  if (!group || !group->serves_as_root()) return false;
  const RootRecord& record = *roots.record(id);
  if ((!group->loan && core.now() >= record.claims_until) ||
      (record.state.created && std::holds_alternative<wire::GroupCreate>(body)))
    return false;
  // During a handover, the asker repeats it.
  if (group->standing() == Standing::root) make_loans().lender().postpone(*group, id, body);
  return true;
}

// --- Direct messages ---

void Scribe::Parts::on(PeerRef from, wire::Publish& message) {
  message.reply_within_ms = core.left_of(message.reply_within_ms);
  if (!dissemination.acceptable(message.body)) {
    ++core.counters.limits_met;
  } else if (!outlived(message, 0)) {
    if (message.omitted != 0) return dissemination.pass_to_root(from, std::move(message));
    dissemination.on_direct_publish(from, message);
  }
}

void Scribe::Parts::on(PeerRef from, wire::Multicast& message) {
  message.asking.within_ms = core.left_of(message.asking.within_ms);
  if (from && message.tracking.within_ms != 0) {
    message.tracking.within_ms =
        time_below(core.config, message.tracking.within_ms, core.round_trip_to(from),
                   core.pastry.round_trips().for_answer(from));
  }
  if (!dissemination.acceptable(message.body)) {
    ++core.counters.limits_met;
  } else {
    dissemination.on_multicast(from, message);
    if (loans) loans->enrolments().on_tree_multicast(message.group);
  }
}

}  // namespace canopy::scribe
