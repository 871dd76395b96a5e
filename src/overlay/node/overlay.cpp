#include "overlay/node/overlay.hpp"

#include <algorithm>
#include <utility>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/assert.hpp"
#include "base/options/option_value.hpp"
#include "base/text/daemon_groups.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "overlay/durable/peer.hpp"
#include "overlay/node/bootstrap/advertise.hpp"
#include "overlay/node/convert/values.hpp"
#include "overlay/node/overlay_config.hpp"
#include "overlay/node/overlay_counters.hpp"

namespace canopy::node {
namespace {

net::LinkOptions link_options(const NodeOptions& options) {
  net::LinkOptions links;
  links.outbox.bulk.bytes_max =
      std::max(links.outbox.bulk.bytes_max, 4 * options.flow.budget_bytes);
  if (options.profile == Profile::wan) {
    links.dial.time_max = std::chrono::seconds(10);
    links.handshake_time_max = std::chrono::seconds(10);
    links.alive_check_time_max = std::chrono::seconds(3);
  }
  return links;
}

Memberships::Limits membership_limits(const NodeOptions& options) {
  Memberships::Limits limits;
  limits.payload_bytes_max = options.payload_bytes_max;
  limits.groups_max = options.groups_joined_max;
  limits.subscriptions_max = std::max(options.groups_joined_max, NodeOptions().groups_joined_max);
  limits.flow = options.flow;
  return limits;
}

Inspector::Limits inspector_limits(const NodeOptions& options) {
  Inspector::Limits limits;
  limits.walk_peers_max = options.walk_peers_max;
  return limits;
}

}  // namespace

Overlay::Overlay(boost::asio::io_context& loop, const NodeOptions& options, wire::Hello hello,
                 std::shared_ptr<Mailbox> mailbox, boost::asio::any_io_executor executor,
                 OverlayHooks hooks)
    : options_(options),
      config_(overlay_config(options)),
      hooks_(std::move(hooks)),
      mailbox_(std::move(mailbox)),
      random_(system_entropy()),
      timers_(loop),
      links_(loop, peers_, *this, std::move(hello), link_options(options), random_.next()),
      bound_(links_.listen(*parse_endpoint(options.listen))),
      self_(advertise()),
      peer_(config_, self_, *this, *this),
      memberships_(peer_.scribe(), interest_, durable_->client, timers_, mailbox_,
                   std::move(executor), membership_limits(options)),
      admin_(context_, interest_, durable_->client),
      inspector_(context_, memberships_, *this, inspector_limits(options)),
      tls_(options_, links_, timers_),
      bootstrap_({loop, options_, peers_, timers_, links_, peer_.pastry(), *this}, random_.fork(),
                 hooks_.keep_cluster, hooks_.keep_peers),
      name_guard_(peer_, peers_, links_, *this),
      neighbors_(peer_.pastry(), peers_, links_, timers_,
                 [this](PeerRef found) { peer_.pastry().meet(found); }),
      doctor_(options_, shared_settings(options_), links_, neighbors_.gone(),
              [this] { monitor_.suspect(); }),
      monitor_({options_, state_, peers_, peer_.pastry(), durable_->client, neighbors_.gone(),
                doctor_, timers_, mailbox_, [this] { after_input(); },
                [this] { return counters(links_.counters()); }}),
      groups_kept_(options.name, timers_, hooks_.keep_groups,
                   [this](const wire::GroupState& state) {
                     peer_.scribe().written(state.group, state.epoch, state.version);
                     after_input();
                   }),
      started_at_(net::mono_now()) {
  durable_->appender.set_observer([this](const wire::Publish& publish, bool is_durable) {
    pattern::KnownLogs& logs = interest_.known_logs();
    is_durable ? logs.confirm(publish.group, publish.name) : logs.forget(publish.group);
  });
  index_->hide({std::string(placement_group_name), options_.cluster});
}

Overlay::~Overlay() { end_subscriptions(); }

void Overlay::end_subscriptions() {
  memberships_.work().close();
  queue_members_.end(errc::shutting_down);
  patterns_.end(errc::shutting_down);
  memberships_.end(errc::shutting_down);
}

pattern::Peer::OnMissed Overlay::on_missed() {
  return {[this](std::uint64_t filter) {
            patterns_.missed(filter);
            queue_members_.missed(filter);
          },
          [this](const Id& group) {
            // Messages of a created group never take another path.
            if (!peer_.scribe().history(group))
              memberships_.lost(group, 0, LossCause::not_subscribed);
          }};
}

void Overlay::restore(const std::vector<wire::GroupState>& states) {
  for (const wire::GroupState& state : states) peer_.scribe().restore(state);
}

void Overlay::returned(const KnownPeers& peers) {
  peer_.scribe().returned();
  bootstrap_.remember(peers);
}

PeerRef Overlay::advertise() {
  wire::Hello hello = links_.self();
  hello.peer.addresses = advertised(options_.advertise, bound_, options_.join);
  links_.set_self(hello);
  return peers_.intern(hello.peer);
}

std::shared_ptr<durable::Peer> Overlay::make_durable_peer() {
  const auto after = [this](Duration delay, durable::Host::Task task) {
    auto run = [this, task = std::move(task)] {
      task();
      after_input();
    };
    if (delay == Duration::zero()) return mailbox_->post_always(std::move(run));
    timers_.after(delay, std::move(run));
  };
  const auto is_stopping = [this] { return context_.is_stopping(); };
  const auto warn = [](const std::string& text) { log::warn("{}", text); };
  return std::make_shared<durable::Peer>(
      durable::Host{peer_.scribe(), *this, self_, after, is_stopping, warn});
}

// --- The operations of the public interface ---

void Overlay::start(std::shared_ptr<Operation<>> done) {
  if (done->claimed()) return;
  if (state_ != NodeState::created)
    return done->fail(state_ == NodeState::joining || state_ == NodeState::active
                          ? errc::busy
                          : errc::shutting_down);
  state_ = NodeState::joining;
  start_done_ = std::move(done);
  if (start_held_)
    return log::warn(
        "{}: joining the ring once the database has been found, which defines the durable groups. "
        "With --data, groups would work meanwhile",
        options_.name);
  bootstrap_.start();
  after_input();
}

void Overlay::hold_start(bool held) {
  if (held && state_ != NodeState::created) return;
  if (!std::exchange(start_held_, held) || held || state_ != NodeState::joining) return;
  bootstrap_.start();
  after_input();
}

void Overlay::stop(std::shared_ptr<Operation<>> done) {
  if (done->claimed()) return;
  if (state_ == NodeState::stopped) return done->complete({});
  stop_done_.push_back(std::move(done));
  if (state_ == NodeState::departing) return;
  const bool member = state_ == NodeState::active;
  state_ = NodeState::departing;
  if (start_done_) start_done_->fail(errc::shutting_down);
  start_done_.reset();
  bootstrap_.stop();
  neighbors_.stop();
  monitor_.stop();
  const auto limit_time = [this] {
    stop_timer_ =
        timers_.after(options_.departure_time_max, [this] { departure_over(errc::timed_out); });
  };
  if (member) {
    memberships_.work().depart(options_.departure_time_max * 3 / 5, [this, limit_time] {
      limit_time();
      interest_.depart();
      peer_.depart();
      after_input();
    });
  } else {
    limit_time();
    flushing_ = true;
    links_.shutdown([this] { departure_over({}); });
  }
}

void Overlay::wait(std::shared_ptr<Operation<>> done) {
  if (state_ == NodeState::stopped) return done->complete(ended_by_);
  std::erase_if(wait_done_, [](const auto& other) { return other->claimed(); });
  wait_done_.push_back(std::move(done));
}

void Overlay::status(const std::shared_ptr<Operation<NodeStatus>>& done) {
  if (!done->claimed()) done->complete({}, current_status());
}

NodeStatus Overlay::current_status() {
  const pastry::Pastry& pastry = peer_.pastry();
  NodeStatus status;
  status.self = to_peer_info(self());
  status.state = state_;
  status.cluster = options_.cluster;
  const Uuid& cluster = links_.self().cluster;
  if (!cluster.is_nil()) status.cluster_uuid = cluster.to_string();
  status.founded = bootstrap_.founded();
  status.digit_bits = options_.digit_bits;
  status.leaf_set_size = options_.leaf_set_size;
  status.uptime =
      std::chrono::duration_cast<std::chrono::milliseconds>(net::mono_now() - started_at_);
  for (const pastry::Leaf& leaf : pastry.leaf_set().all())
    status.leaves.push_back(to_peer_info(peers_[leaf.peer]));
  status.table_entries = pastry.routing_table().size();
  status.neighbors = pastry.neighborhood_set().size();
  status.groups = peer_.scribe().group_count();
  status.subscriptions = memberships_.subscriptions() + patterns_.size() + queue_members_.size();
  const net::LinkCounters links = links_.counters();
  status.links = links.links;
  status.counters = counters(links);
  tls_.add_counters(status.counters);
  return status;
}

std::vector<Counter> Overlay::counters(const net::LinkCounters& links) const {
  std::vector<Counter> all = protocol_counters(links, peer_);
  all.push_back({"node.calls_refused", mailbox_->refused()});
  all.push_back({"flow.subscribers_lagging", memberships_.times_lagging()});
  all.push_back({"node.disk_failures", bootstrap_.disk_failures() + groups_kept_.failures()});
  all.push_back({"node.joins_over_limit", memberships_.refused()});
  all.push_back({"node.malformed_contents", memberships_.malformed()});
  all.push_back(
      {"node.messages_lost", memberships_.lost() + patterns_.lost() + queue_members_.lost()});
  const durable::Incidents& logs = durable_->host.incidents;
  all.push_back({"durable.logs_set_aside", logs.logs_set_aside});
  all.push_back({"durable.ids_forgotten_early", logs.ids_forgotten_early});
  all.push_back({"durable.conditions_over_limit", logs.conditions_over_limit});
  all.push_back({"pattern.logs_forgotten", interest_.known_logs().evicted()});
  const pattern::Peer::Counters table = interest_.counters();
  all.push_back({"pattern.announcements", table.announcements});
  all.push_back({"pattern.announcement_timeouts", table.announcement_timeouts});
  all.push_back({"pattern.filters_refused", table.refused});
  all.push_back({"pattern.missed_reports", table.missed});
  all.push_back({"pattern.table_filters", table.filters});
  all.push_back({"pattern.table_names", table.names});
  all.push_back({"pattern.table_bypassed", table.bypassed});
  all.push_back({"pattern.messages_reassigned", table.reassigned});
  all.push_back({"work.handed_back", table.handed_back});
  all.push_back({"work.discarded", table.discarded});
  all.push_back({"work.unassigned", table.unassigned});
  all.push_back({"node.namesakes_dropped", name_guard_.joins_dropped()});
  all.push_back({"node.peers_known", peers_.size()});
  return all;
}

void Overlay::assess(Effort effort, const NodeFacts& facts, const Assessed& done) {
  if (effort == Effort::fresh && state_ != NodeState::joining && state_ != NodeState::active)
    return done(context_.is_stopping() ? errc::shutting_down : errc::not_active, {});
  monitor_.observe(facts.daemon.counters);
  if (!monitor_.prepare(effort, [this, facts, done] { done({}, current_health(facts)); }))
    done(errc::busy, {});
}

Health Overlay::current_health(NodeFacts facts) {
  facts.name = options_.name;
  facts.software = CANOPY_VERSION;
  facts.now = net::wall_now();
  facts.tls = tls_facts(options_, links_);
  NodeStatus status = current_status();
  monitor_.observe(status.counters);
  monitor_.add_facts(facts);
  Health health{std::move(status), node::assess(facts), {}};
  const MonoTime at = net::mono_now();
  for (const GonePeer& gone : neighbors_.gone().list(at))
    if (gone.reason != GonePeer::Reason::forgotten)
      health.gone.push_back(
          {to_peer_info(gone.peer), gone.reason == GonePeer::Reason::failed,
           facts.now - std::chrono::duration_cast<std::chrono::milliseconds>(at - gone.since)});
  return health;
}

bool Overlay::forget_peer(const std::string& name) {
  const MonoTime at = net::mono_now();
  for (const GonePeer& gone : neighbors_.gone().list(at))
    if (gone.peer.name == name) return neighbors_.gone().forget(gone.peer.id, at);
  return false;
}

// --- wire::Env ---

void Overlay::send(PeerRef to, wire::Message message) { links_.send(to, std::move(message)); }

void Overlay::wake_at(MonoTime deadline) {
  if (deadline >= wake_timer_.first) return;
  timers_.cancel(wake_timer_);
  wake_timer_ = deadline == never ? TimerQueue::none : timers_.at(deadline, [this] { tick(); });
}

void Overlay::tick() {
  wake_timer_ = TimerQueue::none;
  peer_.tick();
  if (state_ != NodeState::stopped) interest_.tick();
  after_input();
  sweep_peers();
}

// Peers that nobody names any more are forgotten when the table has doubled. Only from the top of
// the loop: nobody below holds a handle then.
void Overlay::sweep_peers() {
  if (peers_.size() < 2 * peers_after_sweep_) return;
  std::vector<PeerRef> in_use{self_};
  peer_.collect_peers(in_use);
  links_.collect_refs(in_use);
  interest_.collect_peers(in_use);
  inspector_.collect_peers(in_use);
  bootstrap_.collect_peers(in_use);
  name_guard_.collect_peers(in_use);
  neighbors_.collect_peers(in_use);
  peers_.sweep(in_use);
  peers_after_sweep_ = std::max<std::size_t>(peers_.size(), 512);
}

// --- scribe::Events ---

void Overlay::multicast(const wire::Multicast& message) {
  if (interest_.on_multicast(message)) return;
  if (durable_->server.on_multicast(message)) return;
  const std::size_t repliers = memberships_.multicast(message);
  if (message.asking.asker) peer_.scribe().expect_replies(message, repliers);
}

void Overlay::gap(const Id& group, const scribe::Missed& missed) {
  memberships_.gap(group, missed);
}

void Overlay::lost(const Id& group, std::uint64_t count, LossCause cause) {
  memberships_.lost(group, count, cause);
  interest_.on_lost(group, cause);
}

PeerRef Overlay::log_gateway(const Id& group) { return durable_->client.gateway_of(group); }

bool Overlay::stores(const Id& group) {
  return durable_->appender.knows(group) || interest_.known_logs().contains(group);
}

bool Overlay::store(const wire::Publish& publish, wire::LogLabels&& labels, const Stored& done) {
  durable_->appender.append(publish, std::move(labels), done);
  return true;
}

void Overlay::child_lagging(const wire::GroupName& group, PeerRef child, bool lagging) {
  if (!lagging_log_.allow()) return;
  if (lagging) {
    log::warn(
        "group '{}': peer '{}' is lagging, because its link is congested or it does not respond. "
        "Publishers no longer wait for it, so its subscribers may lose messages.",
        group.name, peers_[child].name);
  } else {
    log::info("group '{}': peer '{}' has caught up", group.name, peers_[child].name);
  }
}

void Overlay::presence(const Id& group, const scribe::Presence& presence) {
  const auto names = [this](const wire::Peers& peers) {
    std::vector<MemberName> all;
    for (const PeerRef peer : peers) all.push_back({to_key(peers_[peer].id), peers_[peer].name});
    return all;
  };
  const wire::MemberChanges& changes = presence.changes;
  memberships_.presence(group, {presence.members, presence.complete, names(changes.joined),
                                names(changes.left), changes.more_joined, changes.more_left});
}

bool Overlay::anycast(const wire::Anycast& message) { return memberships_.anycast(message); }

void Overlay::request_over(const wire::MessageId& id, boost::system::error_code reason) {
  memberships_.request_over(id, reason);
}

void Overlay::detached(const Id& group, boost::system::error_code reason) {
  memberships_.detached(group, reason);
  durable_->server.on_detached(group);
  interest_.on_detached(group, reason);
}

void Overlay::root_state_lost(const wire::GroupName& group, const std::string& what) {
  log::warn(
      "{}: group '{}' had two roots, as after a network partition, and has merged. Discarded: {}",
      options_.name, group.name, what);
}

void Overlay::join_stalled(std::string_view reason) {
  log::info("{}: cannot join the ring yet: {}", options_.name, reason);
}

// --- net::LinkEvents ---

void Overlay::received(PeerRef from, wire::Message message) {
  if (auto* data = std::get_if<wire::GatewayData>(&message)) {
    if (data->durable) {
      durable_->transport.receive(from, data->body);
      return after_input();
    }
    if (gateway_receiver_) gateway_receiver_(peers_[from], std::move(data->body));
    return;
  }
  if (name_guard_.hold(from, message)) return;
  at_one_time([&] {
    peer_.receive(from, std::move(message));
    after_input();
  });
}

void Overlay::connected(PeerRef peer, const wire::Hello& hello) {
  name_guard_.connected(hello.peer);
  bootstrap_.connected(peer, hello);
  doctor_.verify_advertised(hello);
  if ((hello.features & wire::feature::interest_table) == 0) interest_.on_older_peer(peer, true);
  after_input();
}

void Overlay::disconnected(PeerRef peer, net::Disconnect reason) {
  bootstrap_.disconnected(peer);
  interest_.on_older_peer(peer, false);
  if (reason != net::Disconnect::idle) return unreachable(peer, {});
  after_input();
}

void Overlay::unreachable(PeerRef peer, std::string_view) {
  peer_.unreachable(peer);
  interest_.unreachable(peer);
  durable_->client.on_unreachable(peers_[peer]);
  after_input();
}

void Overlay::rejected(const net::Rejection& rejection) {
  name_guard_.rejected(rejection, state_ == NodeState::joining);
}

bool Overlay::wanted(PeerRef peer) {
  const pastry::Pastry& pastry = peer_.pastry();
  return pastry.leaf_set().contains(peer) ||
         pastry.routing_table().contains(peer, peers_.id(peer)) ||
         peer_.scribe().is_tree_neighbor(peer);
}

// --- Changes that show after an input ---

void Overlay::after_input() {
  peer_.scribe().flush();
  if (state_ == NodeState::joining && peer_.pastry().active()) become_active();
  if (state_ == NodeState::active) neighbors_.update();
  if (state_ == NodeState::departing && peer_.departed() && !std::exchange(flushing_, true))
    links_.shutdown([this] { departure_over({}); });
}

void Overlay::become_active() {
  state_ = NodeState::active;
  bootstrap_.activated();
  interest_.start();
  monitor_.start();
  log::info(
      "{}: active in the ring after {} ms", options_.name,
      std::chrono::duration_cast<std::chrono::milliseconds>(net::mono_now() - started_at_).count());
  if (start_done_) start_done_->complete({});
  start_done_.reset();
}

// --- The end ---

void Overlay::give_up(boost::system::error_code error, const std::string& text) {
  if (state_ != NodeState::joining && state_ != NodeState::active) return;
  hooks_.failed(text);
  if (start_done_) start_done_->fail(error);
  start_done_.reset();
  bootstrap_.stop();
  neighbors_.stop();
  links_.shutdown([] {});
  stopped(error);
}

void Overlay::departure_over(boost::system::error_code error) {
  timers_.cancel(stop_timer_);
  if (const std::size_t left = peer_.scribe().groups_left_behind(); left != 0) {
    log::warn(
        "{}: left the ring before it had handed over {} of its groups, whose subscribers may be "
        "told of a loss. If its neighbours were running, raise --limit-departure",
        options_.name, left);
  }
  stopped({});
  for (const auto& done : std::exchange(stop_done_, {})) done->complete(error);
}

void Overlay::stopped(boost::system::error_code error) {
  state_ = NodeState::stopped;
  ended_by_ = error;
  monitor_.stop();
  timers_.cancel(wake_timer_);
  end_subscriptions();
  for (const auto& done : std::exchange(wait_done_, {})) done->complete(error);
}

}  // namespace canopy::node
