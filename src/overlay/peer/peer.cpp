#include "overlay/peer/peer.hpp"

#include <fmt/format.h>

#include "base/text/daemon_groups.hpp"
#include "overlay/scribe/common/housekeeping.hpp"

namespace canopy::peer {
namespace {

constexpr Duration departure_poll_interval = std::chrono::milliseconds(5);
// Subscribers that are catching up can keep a stopping peer for so many times its departure time.
constexpr int catch_up_stretch = 9;
constexpr Duration ring_standing_lifetime = std::chrono::milliseconds(100);
constexpr Duration slow_root_log_interval = std::chrono::minutes(1);

}  // namespace

Peer::Peer(const NodeOptions& options, const scribe::OverlayConfig& config, PeerRef self,
           Host& host, const std::shared_ptr<interest::Index>& index)
    : host_(host),
      overlay_(config, self, host, *this),
      context_{options,
               state_,
               host.peers(),
               overlay_,
               host,
               [this] { after_input(); },
               [this](const wire::GroupName& name) { return is_closed(name); }},
      durable_({scribe(), relaying_, self, [this] { return context_.is_stopping(); }}),
      interest_({config.scribe, pastry(), scribe(), host}, index, on_missed(),
                {[&host] { return host.wall_now(); }, std::bind_front(&Host::keep_names, &host)}) {
  durable_.serve_catalog = std::bind_front(&CatalogReplicas::serve, &catalogs_);
  memberships_.watch().for_each_follower = [this](const node::SubscriberWatch::Visit& visit) {
    memberships_.for_each_follower(visit);
    patterns_.for_each_follower(visit);
    queue_members_.for_each_follower(visit);
  };
  index->hide({std::string(placement_group_name), options.cluster});
}

void Peer::depart(const std::function<void()>& leaving) {
  const bool was_active = state_ == NodeState::active;
  state_ = NodeState::departing;
  if (!was_active) return;
  offline_.shut_down();
  name_sync_.depart();
  const Duration time_max = context_.options.departure_time_max * 3 / 5;
  const MonoTime began = host_.now();
  // The steps are defined from the last to the first. The peer hands back work, interrupts the
  // subscribers that will reconnect, serves their fetches, lets subscribers catch up, and leaves.
  const auto leave = [this, leaving, time_max] {
    scribe().drain_roots();
    leave_when_drained(leaving, host_.now() + time_max);
  };
  const auto catch_up = [this, leave, began] {
    const MonoTime deadline = began + catch_up_stretch * context_.options.departure_time_max;
    serve_backlogs(leave, deadline, {.copies = interest_.kept_copies()});
  };
  const auto serve = [this, catch_up, began, time_max] {
    serve_resumers(catch_up, resumers_expected_until(began), host_.now() + 3 * time_max);
  };
  memberships_.work().depart(time_max, [this, serve, time_max] {
    interrupt_subscribers(serve, host_.now() + 2 * time_max);
  });
}

// Subscribers with cursors first get the messages that this peer has just published. One that
// returns to this peer's next process could not fetch them.
void Peer::interrupt_subscribers(const std::function<void()>& then, MonoTime deadline) {
  if (state_ != NodeState::departing) return;
  if (memberships_.cursors().are_in_use() && host_.now() < deadline &&
      scribe().awaits_own_messages()) {
    host_.after(departure_poll_interval,
                [this, then, deadline] { interrupt_subscribers(then, deadline); });
    return;
  }
  memberships_.interrupt();
  patterns_.interrupt();
  queue_members_.interrupt();
  then();
}

// Stays until `until`, so that resuming subscribers can fetch this peer's messages. That time is
// extended while a pattern is rejoining. A pattern needs every peer's confirmation before it
// fetches, which takes long on busy hosts.
void Peer::serve_resumers(const std::function<void()>& then, MonoTime until, MonoTime deadline) {
  if (state_ != NodeState::departing) return;
  const Duration heartbeat = scribe().config().heartbeat_interval;
  if (scribe().retained().bytes != 0 && interest_.awaits_pattern())
    until = std::max(until, host_.now() + 2 * heartbeat);
  if (host_.now() >= std::min(until, deadline)) return then();
  host_.after(heartbeat / 10, [=, this] { serve_resumers(then, until, deadline); });
}

// Stays while subscribers get through the messages that this peer has kept for them: members fetch
// one page after another, and routes confirm their kept copies.
void Peer::serve_backlogs(const std::function<void()>& then, MonoTime deadline,
                          RouteBacklog routes) {
  if (state_ != NodeState::departing) return;
  const MonoTime now = host_.now();
  const Duration heartbeat = scribe().config().heartbeat_interval;
  const std::size_t copies = interest_.kept_copies();
  if (copies < routes.copies || routes.stalls_at == never) routes.stalls_at = now + heartbeat;
  routes.copies = copies;
  const bool is_moving = scribe().is_fetch_unfinished() || (copies != 0 && now < routes.stalls_at);
  if (!is_moving || now >= deadline) return then();
  host_.after(departure_poll_interval, [=, this] { serve_backlogs(then, deadline, routes); });
}

// The kept messages end with this process. They may be needed by its own subscribers, which resume
// elsewhere, and by those of a peer that has just restarted. In a large ring, a peer does not see
// every restart.
MonoTime Peer::resumers_expected_until(MonoTime stopping_since) {
  if (scribe().retained().bytes == 0 || pastry().leaf_set().empty()) return MonoTime::min();
  const Duration heartbeat = scribe().config().heartbeat_interval;
  const bool misses_restarts =
      pastry().leaf_set().full() && !is_transient(context_.peers[pastry().self()]);
  return std::max({memberships_.cursors().interrupted_at() + 2 * heartbeat,
                   scribe().neighbor_returned_at() + 3 * heartbeat,
                   misses_restarts ? stopping_since + 2 * heartbeat : MonoTime::min()});
}

// A new root's messages would overtake those that are still on their way from this peer, and its
// goodbye would overtake its replies, so that their requests would run again.
void Peer::leave_when_drained(const std::function<void()>& leaving, MonoTime deadline) {
  if (state_ != NodeState::departing) return;
  const auto is_drained = [this] {
    return scribe().are_roots_drained() && !scribe().is_resending() &&
           interest_.kept_copies() == 0 && interest_.carrier().is_drained();
  };
  if (host_.now() < deadline && !is_drained()) {
    host_.after(departure_poll_interval,
                [this, leaving, deadline] { leave_when_drained(leaving, deadline); });
  } else {
    leaving();
    name_sync_.say_goodbye();
    interest_.depart();
    overlay_.depart();
  }
  after_input();
}

void Peer::stop() {
  state_ = NodeState::stopped;
  offline_.shut_down();
  memberships_.work().close();
  queue_members_.end(errc::shutting_down);
  patterns_.end(errc::shutting_down);
  memberships_.end(errc::shutting_down);
}

void Peer::receive(PeerRef from, wire::Message&& message) {
  if (const auto* data = get_if<wire::GatewayData>(&message)) {
    pastry().heard_from(from);
    gateway_data(from, *data);
  } else {
    overlay_.receive(from, std::move(message));
  }
  after_input();
}

void Peer::tick() {
  overlay_.tick();
  if (state_ != NodeState::stopped) interest_.tick();
  after_input();
}

void Peer::unreachable(PeerRef other) {
  if (pastry().relayed(other)) return;
  overlay_.unreachable(other);
  interest_.unreachable(other);
  durable_.client.on_unreachable(context_.peers[other]);
  after_input();
}

void Peer::after_input() {
  if (state_ != NodeState::stopped) interest_.after_input();
  scribe().flush();
  if (state_ == NodeState::joining && pastry().active()) {
    state_ = NodeState::active;
    offline_.activated();
    host_.activated();
    interest_.start();
  }
  name_sync_.after_input();
  offline_.after_input();
  host_.input_handled();
}

void Peer::add_counters(const CounterSink& add) const {
  CANOPY_REPORT_COUNTERS(CANOPY_RING_COUNTERS, overlay_.pastry().counters(), add);
  CANOPY_REPORT_COUNTERS(CANOPY_TREE_COUNTERS, overlay_.scribe().counters(), add);
  add(memberships_.times_lagging(),
      {"flow.subscribers_lagging", "Times a local subscriber was declared lagging.",
       warns("limit", "publishers stopped waiting for a lagging subscriber",
             "The log names the subscriber. Speed it up, or let it join with --flow wait.")});
  add(memberships_.refused(),
      {"node.joins_over_limit", "Subscriptions refused at a limit.",
       warns("limit", "subscriptions were refused",
             "Raise --limit-groups, or spread the subscribers over more daemons.")});
  add(memberships_.malformed(),
      {"node.malformed_contents", "Received messages that were malformed or too large.",
       warns("loss", "received messages were discarded as malformed or too large",
             "Give all peers the same --limit-payload.")});
  add(memberships_.lost(),
      {"node.messages_lost", "Messages that local subscribers lost by reading too slowly.",
       warns("loss", "subscribers lost messages by reading too slowly",
             "Speed up the subscribers, let them join with --flow wait, or use a durable "
             "group with enough retention.")});
  const scribe::Scribe::Retained retained = overlay_.scribe().retained();
  add(retained.bytes,
      {"recovery.kept_bytes", "Memory for published messages that subscribers may have missed.",
       as_gauge("recovery_kept_bytes")});
  add(static_cast<std::uint64_t>(retained.coverage / std::chrono::seconds(1)),
      {"recovery.covered_seconds", "Age up to which all published messages are kept.",
       as_gauge("recovery_covered_seconds")});
  const durable::Incidents& logs = durable_.host.incidents;
  add(logs.logs_set_aside,
      {"durable.logs_set_aside", "Logs that were renamed because an older one has their name."});
  add(logs.ids_forgotten_early,
      {"durable.ids_forgotten_early", "Publish ids that were forgotten early for lack of room.",
       warns("limit", "publish ids were forgotten early, so a late repeat is stored again",
             "The log names the group. Retry sooner, or spread the messages over more "
             "groups or gateways.")});
  add(logs.conditions_over_limit,
      {"durable.conditions_over_limit", "Conditional publishes refused by a full subject index.",
       warns("limit", "conditional publishes were refused, because the index of subjects is full",
             "Shorten the retention of durable groups, or spread them over more gateways.")});
  interest_.add_counters(add);
}

delivery::Parts::OnMissed Peer::on_missed() {
  return {[this](std::uint64_t filter) { patterns_.missed(filter); },
          [this](const Id& group) { memberships_.lost(group, 0, LossCause::not_subscribed); },
          [this] { host_.after({}, [this] { patterns_.join_trees(); }); }};
}

// --- scribe::NameMemory ---

// The answer is cached, because the host has to count peers, and a root may ask for each message.
// It is renewed when a neighbour comes or goes, so that a root that has just lost its majority
// does not delete a group.
scribe::RingStanding Peer::ring_standing() {
  if (host_.now() >= standing_expires_ || standing_.present != pastry().lasting_leaves().size()) {
    standing_ = host_.ring_standing();
    standing_expires_ = host_.now() + ring_standing_lifetime;
  }
  return standing_;
}

bool Peer::is_closed(const wire::GroupName& name) {
  const interest::CreatedNames& names = interest_.names().names();
  if (!names.protects_any()) return false;
  const std::uint64_t hash = interest::hash_name(name.creator, name.name);
  return names.protects(hash) && names.restriction_of(hash) != 0 && ring_standing().is_minority();
}

// Gateways need their own group before any user's, and it is never restricted.
scribe::Validity Peer::validity_of(const wire::GroupState& state) {
  const scribe::Validity by_record = interest_.names().validity_of(state);
  if (name_sync_.is_current() || name_sync_.is_catching_up() ||
      by_record == scribe::Validity::obsolete || state.name.name == placement_group_name)
    return by_record;
  return scribe::Validity::unknown;
}

// --- scribe::Events ---

scribe::TokenKey Peer::rights_changed(const Id& group, const wire::Grant& before,
                                      const wire::Grant& now) {
  return memberships_.rights_changed(group, context_.peers.id(pastry().self()), before, now);
}

void Peer::multicast(const wire::Multicast& message) {
  // The interest layer and the durable layer take the messages that are meant for them.
  if (interest_.on_multicast(message)) return;
  const auto bridges = [this](const Id& group) { return memberships_.bridge_progress(group); };
  if (durable_.server.on_multicast(message, bridges)) return;
  const std::size_t repliers = memberships_.multicast(message);
  if (message.asking.asker) scribe().expect_replies(message, repliers);
}

void Peer::lost(const Id& group, std::uint64_t count, LossCause cause) {
  memberships_.lost(group, count, cause);
  interest_.on_lost(group);
}

void Peer::gateway_data(PeerRef from, const wire::GatewayData& data) {
  if (data.durable) {
    durable_.transport.receive(from, data.body);
  } else {
    host_.gateway_data(from, data.body);
  }
}

void Peer::request_end_of_turn() {
  host_.after(Duration::zero(), [this] { scribe().end_turn(); });
}

void Peer::root_is_slow(const wire::GroupName& group, PeerRef root) {
  if (host_.now() < slow_root_logged_at_ + slow_root_log_interval) return;
  slow_root_logged_at_ = host_.now();
  host_.warn(
      fmt::format("group '{}': publishes wait for the link to its root '{}'. If that host has a "
                  "slow link, stop its daemon, and run its programs as clients of another one.",
                  group.name, context_.peers[root].name));
}

void Peer::child_lagging(const wire::GroupName& group, PeerRef child, bool lagging) {
  if (!lagging_log_.allow(host_.now())) return;
  if (scribe::is_carrier(group)) {
    host_.info(fmt::format("peer '{}' {} the combined stream of this daemon's messages",
                           context_.peers[child].name, lagging ? "is too slow for" : "is back in"));
  } else if (lagging) {
    host_.warn(fmt::format(
        "group '{}': peer '{}' is lagging, because its link is congested or it does not respond. "
        "Publishers no longer wait for it, so its subscribers may lose messages.",
        group.name, context_.peers[child].name));
  } else {
    host_.info(
        fmt::format("group '{}': peer '{}' has caught up", group.name, context_.peers[child].name));
  }
}

void Peer::presence(const Id& group, const scribe::Presence& presence) {
  const auto names = [this](const wire::Peers& peers) {
    std::vector<MemberName> all;
    for (const PeerRef peer : peers)
      all.push_back({node::to_key(context_.peers[peer].id), context_.peers[peer].name});
    return all;
  };
  const wire::MemberChanges& changes = presence.changes;
  memberships_.presence(group, {presence.members, presence.complete, names(changes.joined),
                                names(changes.left), changes.more_joined, changes.more_left});
}

void Peer::detached(const Id& group, boost::system::error_code reason) {
  memberships_.detached(group, reason);
  durable_.server.on_detached(group);
  interest_.on_detached(group);
}

void Peer::root_state_lost(const wire::GroupName& group, const std::string& what) {
  host_.warn(fmt::format(
      "{}: group '{}' had two roots, as after a network partition, and has merged. Discarded: {}",
      context_.options.name, group.name, what));
}

void Peer::join_stalled(std::string_view reason) {
  const PeerRef obstacle = pastry().join_obstacle();
  host_.info(fmt::format(
      "{}: cannot join the ring yet: {}{}", context_.options.name, reason,
      obstacle ? fmt::format("; peer '{}' is unreachable", context_.peers[obstacle].name) : ""));
}

}  // namespace canopy::peer
