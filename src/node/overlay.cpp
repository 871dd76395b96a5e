#include "node/overlay.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>

#include "base/error_cause.hpp"
#include "base/options/option_value.hpp"
#include "io/counter_registry.hpp"
#include "io/entropy.hpp"
#include "io/file_limit.hpp"
#include "node/bootstrap/advertise.hpp"
#include "node/overlay_config.hpp"
#include "node/seed_settings.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::node {
namespace {

// A peer with a deadline sooner than this is busy.
constexpr Duration skipped_wait_min = std::chrono::milliseconds(10);

constexpr Duration names_sync_delay = std::chrono::milliseconds(500);
constexpr Duration names_retry_pause = std::chrono::seconds(10);

net::LinkOptions link_options(const NodeOptions& options) {
  net::LinkOptions links;
  links.links_max = peer_links_max();
  links.outbox.bulk.bytes_max =
      std::max(links.outbox.bulk.bytes_max, 4 * options.flow.budget_bytes);
  if (options.profile == Profile::wan) {
    links.dial.time_max = std::chrono::seconds(10);
    links.handshake_time_max = std::chrono::seconds(10);
    links.alive_check_time_max = std::chrono::seconds(3);
  }
  return links;
}

}  // namespace

Overlay::Overlay(boost::asio::io_context& loop, const NodeOptions& options, wire::Hello hello,
                 std::shared_ptr<Mailbox> mailbox, boost::asio::any_io_executor executor,
                 OverlayHooks hooks)
    : LocalPeer(std::make_unique<BootTimer>(loop), std::make_shared<SharedIndex>()),
      options_(options),
      config_(overlay_config(options)),
      hooks_(std::move(hooks)),
      mailbox_(std::move(mailbox)),
      handle_(std::make_shared<peer::HostHandle>(
          peer::HostHandle{std::bind_front(&Mailbox::post_always, mailbox_),
                           [](const std::string& text) { log::warn("{}", text); }})),
      executor_(std::move(executor)),
      random_(system_entropy()),
      links_(loop, peers_, *this, std::move(hello), link_options(options), random_.next()),
      bound_(links_.listen(*parse_endpoint(options.listen))),
      self_(advertise()),
      inspector_(context(), peer_.memberships(), *this, {.walk_peers_max = options.walk_peers_max}),
      tls_(options_, links_, timers_),
      bootstrap_({loop, options_, peers_, timers_, links_, peer_.pastry(), *this,
                  [this](const wire::Hello& seed) { seed_accepted(seed); }},
                 random_.fork(), hooks_.keep_cluster, hooks_.keep_peers),
      name_guard_(peer_.overlay(), peers_, links_, *this),
      neighbors_(peer_.pastry(), peers_, links_, timers_, bootstrap_.life().gone(),
                 [this](PeerRef found) { peer_.pastry().meet(found); }),
      doctor_(
          options_, shared_settings(options_), links_, neighbors_.gone(),
          [this] { monitor_.suspect(); }, hooks_.dialled,
          [this] { return groups_kept_.is_full(); }),
      monitor_({options_, state_, peers_, peer_.pastry(), peer_.durable().client, neighbors_.gone(),
                doctor_, timers_, mailbox_, [this] { after_input(); },
                [this] { return counters(links_.counters()); }}),
      groups_kept_(options.name, timers_, hooks_.keep_groups,
                   [this](const wire::GroupState& state) {
                     peer_.scribe().written(state.group, state.epoch, state.version);
                     after_input();
                   }),
      started_at_(net::mono_now()) {}

void Overlay::restore(const std::vector<wire::GroupState>& states,
                      std::vector<durable::CatalogCopy> catalogs) {
  peer_.catalogs().open(std::move(catalogs), hooks_.keep_catalog,
                        [this] { return bootstrap_.missing_neighbors(); });
  for (const wire::GroupState& state : states) peer_.scribe().restore(state);
}

void Overlay::restore_names(const NameFile& file) {
  interest::NameRecords& names = peer_.interest().names();
  const bool is_intact = file.read([&names](std::string_view chunk) { names.restore(chunk); });
  peer_.name_sync().restore(is_intact);
}

void Overlay::returned(const KnownPeers& peers) {
  peer_.scribe().returned();
  peer_.catalogs().returned();
  bootstrap_.remember(peers);
}

PeerRef Overlay::advertise() {
  wire::Hello hello = links_.self();
  hello.peer.addresses = advertised(options_.advertise, bound_, options_.join);
  hello.settings = offered_settings(options_);
  links_.set_self(hello);
  const PeerRef self = peers_.intern(hello.peer);
  peers_.pin(self);
  return self;
}

void Overlay::seed_accepted(const wire::Hello& seed) {
  if (options_.seeds_manage_groups) admin().add_default_manager(to_key(seed.peer.id));
  if (seed.settings.empty() || !std::exchange(options_.settings_from_seed, false)) return;
  adopt_settings(options_, seed.settings);
  config_ = overlay_config(options_);
  wire::Hello hello = links_.self();
  hello.wants_settings = false;
  hello.settings = offered_settings(options_);
  if (hello.settings != links_.self().settings)
    log::info("{}: took the shared settings of its seed '{}'", options_.name, seed.peer.name);
  links_.set_self(std::move(hello));
  links_.set_options(link_options(options_));
  doctor_.set_settings(shared_settings(options_));
  hooks_.reconfigured(options_);
}

void Overlay::announce_private_store() {
  wire::Hello hello = links_.self();
  hello.has_private_store = true;
  links_.set_self(std::move(hello));
}

// --- The operations of the public interface ---

void Overlay::start(std::shared_ptr<Operation<>> done) {
  if (done->claimed()) return;
  if (state_ != NodeState::created)
    return done->fail(state_ == NodeState::joining || state_ == NodeState::active
                          ? errc::busy
                          : errc::shutting_down);
  peer_.start();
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
  const auto limit_time = [this] {
    stop_timer_ =
        timers_.after(options_.departure_time_max, [this] { departure_over(errc::timed_out); });
  };
  peer_.depart([this, limit_time] {
    warn_of_undelivered();
    limit_time();
  });
  if (start_done_) start_done_->fail(errc::shutting_down);
  start_done_.reset();
  bootstrap_.stop();
  neighbors_.stop();
  monitor_.stop();
  if (!member) {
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

NodeStatus Overlay::current_status() {
  const pastry::Pastry& pastry = peer_.pastry();
  NodeStatus status;
  status.self = to_peer_info(self());
  status.state = awaits_copies() ? NodeState::joining : state_;
  status.cluster = options_.cluster;
  const Uuid& cluster = links_.self().cluster;
  if (!cluster.is_nil()) status.cluster_uuid = cluster.to_string();
  status.founded = bootstrap_.founded();
  status.digit_bits = options_.digit_bits;
  status.leaf_set_size = options_.leaf_set_size;
  status.uptime =
      std::chrono::duration_cast<std::chrono::milliseconds>(net::mono_now() - started_at_);
  for (const pastry::Leaf& leaf : pastry.leaf_set().all()) {
    // In a small ring, a peer may be on both sides.
    if (const PeerInfo peer = to_peer_info(peers_[leaf.peer]);
        std::ranges::count(status.leaves, peer.id, &PeerInfo::id) == 0)
      status.leaves.push_back(peer);
  }
  status.table_entries = pastry.routing_table().size();
  status.neighbors = pastry.neighborhood_set().size();
  status.groups = peer_.scribe().group_count();
  status.subscriptions = peer_.subscriptions();
  const scribe::RingStanding standing = ring_standing();
  status.missing_neighbors = standing.missing;
  status.in_minority = standing.is_minority();
  status.rights_may_be_stale =
      standing.rights_may_be_stale() ||
      (status.state == NodeState::active && !peer_.name_sync().is_current());
  status.stale_for = std::chrono::duration_cast<std::chrono::milliseconds>(bootstrap_.stale_for());
  const net::LinkCounters links = links_.counters();
  status.links = links.links;
  status.counters = counters(links);
  tls_.add_counters(counter_sink(status.counters));
  return status;
}

std::vector<Counter> Overlay::counters(const net::LinkCounters& links) const {
  std::vector<Counter> all;
  const CounterSink add = counter_sink(all);
  links.report(add);
  add(mailbox_->refused(),
      {"node.calls_refused", "Operations refused because the mailbox was full.",
       warns("limit", "operations were refused, because the mailbox was full",
             "Keep fewer publishes in flight, or raise --limit-mailbox.")});
  add(bootstrap_.disk_failures() + groups_kept_.failures() + name_failures_,
      {"node.disk_failures", "Failures to store the identity, peers or groups.",
       warns("disk", "the identity, the known peers or groups could not be saved",
             "The log gives the reason. Repair the data directory before the next restart.")});
  peer_.add_counters(add);
  add(name_guard_.joins_dropped(),
      {"node.namesakes_dropped", "Messages dropped because two peers share a name."});
  add(peers_.size(),
      {"node.peers_known", "Peers in this daemon's address table.", as_gauge("node_peers_known")});
  return all;
}

void Overlay::assess(Effort effort, const NodeFacts& facts, const Assessed& done) {
  if (effort == Effort::fresh && state_ != NodeState::joining && state_ != NodeState::active)
    return done(context().is_stopping() ? errc::shutting_down : errc::not_active, {});
  monitor_.observe(facts.daemon.counters);
  if (!monitor_.prepare(effort, [this, facts, done] { done({}, current_health(facts)); }))
    done(errc::busy, {});
}

Health Overlay::current_health(NodeFacts facts) {
  facts.name = options_.name;
  facts.software = CANOPY_VERSION;
  facts.now = net::wall_now();
  facts.tls = tls_facts(options_, links_);
  facts.seed_problem = bootstrap_.life().obstacle();
  if (facts.daemon.needs_seed_majority && !bootstrap_.life().await_majority(net::mono_now()) &&
      facts.seed_problem.empty())
    facts.seed_problem = "this peer has not met a majority of its seeds yet";
  NodeStatus status = current_status();
  monitor_.observe(status.counters);
  monitor_.add_facts(facts);
  facts.awaits_copies = awaits_copies();
  facts.standing = ring_standing();
  facts.missing_neighbors = bootstrap_.missing_names();
  facts.knows_changes = peer_.name_sync().is_current();
  facts.absent_peers = peer_.name_sync().absent_peers();
  facts.has_protected_names = peer_.interest().names().names().protects_any();
  facts.groups_under_replicated = peer_.scribe().counters().groups_under_replicated;
  facts.may_lack_groups =
      state_ == NodeState::active && bootstrap_.missing_neighbors() >= config_.scribe.root_replicas;
  facts.repairs_overdue = peer_.scribe().counters().repairs_overdue;
  for (const auto& [subscriber, unread] : peer_.memberships().watch().far_behind()) {
    const auto& [group, creator, name] = subscriber;
    FarBehindSubscriber& slow = facts.far_behind.emplace_back();
    slow.unread = unread.messages;
    slow.oldest_wait = std::chrono::floor<std::chrono::seconds>(unread.oldest_wait);
    if (peer_.interest().names().names().restriction_of(interest::hash_name(creator, group)) != 0)
      continue;
    slow.group = GroupName{group, creator}.to_string(options_.cluster);
    slow.name = name;
  }
  Health health{std::move(status), node::assess(facts), {}, facts.far_behind};
  const MonoTime at = net::mono_now();
  for (const GonePeer& gone : neighbors_.gone().list(at))
    if (gone.is_listed())
      health.gone.push_back(
          {to_peer_info(gone.peer), gone.reason == GonePeer::Reason::failed,
           facts.now - std::chrono::duration_cast<std::chrono::milliseconds>(at - gone.since)});
  return health;
}

bool Overlay::forget_peer(const std::string& name) {
  peer_.expire_ring_standing();
  return bootstrap_.forget(name);
}

// While a ring restarts, the peers that are back may not have passed on their copies yet.
bool Overlay::may_lack_groups() {
  const bool is_starting = net::mono_now() - started_at_ < std::chrono::minutes(1);
  return awaits_copies() ||
         bootstrap_.missing_neighbors() >= (is_starting ? 1 : config_.scribe.root_replicas);
}

void Overlay::explain_unconfirmed(std::function<void(boost::system::error_code)> done) {
  // The caller has used most of its time, so it does not wait for neighbours that are slow.
  constexpr Duration wait_max = std::chrono::milliseconds(300);
  const auto finish = [this, waiting = std::make_shared<decltype(done)>(std::move(done))] {
    const auto caller = std::exchange(*waiting, nullptr);
    if (!caller) return;
    const std::string full = groups_kept_.is_full() ? options_.name : monitor_.full_neighbor();
    const ErrorCause cause = full.empty() ? ErrorCause::none : ErrorCause::disk_full;
    caller(explained(errc::unconfirmed, cause, full));
  };
  timers_.after(wait_max, finish);
  monitor_.prepare(Effort::fresh, finish);
}

// --- peer::Host ---

void Overlay::send(PeerRef to, wire::Message message) { links_.send(to, std::move(message)); }

void Overlay::wake_at(MonoTime deadline) {
  if (deadline >= wake_timer_.first) return;
  timers_.cancel(wake_timer_);
  wake_timer_ = deadline == never ? TimerQueue::none : timers_.at(deadline, [this] { tick(); });
}

void Overlay::after(Duration delay, std::function<void()> task) {
  auto run = [this, task = std::move(task)] {
    task();
    after_input();
  };
  if (delay == Duration::zero()) return mailbox_->post_always(std::move(run));
  timers_.after(delay, std::move(run));
}

void Overlay::keep_names(const std::vector<std::string>& chunks, bool replaces) {
  hooks_.keep_names(
      [chunks, replaces](const NameFile& file) { return file.write(chunks, replaces); },
      [this](boost::system::error_code error) { names_written(error); });
}

// Appended records share one sync. After a failure, the file may end in half a chunk.
void Overlay::names_written(boost::system::error_code error) {
  if (error && name_failures_ == 0)
    log::error("{}: cannot save created names: {}: retrying", options_.name, error.message());
  if (error) ++name_failures_;
  const NameUpkeep before = name_upkeep_;
  name_upkeep_ = std::max(before, error ? NameUpkeep::rewrite : NameUpkeep::sync);
  if (before != NameUpkeep::none) return;
  timers_.after(error ? names_retry_pause : names_sync_delay, [this] {
    if (std::exchange(name_upkeep_, NameUpkeep::none) == NameUpkeep::rewrite)
      return peer_.interest().names().save_all();
    hooks_.keep_names(&NameFile::sync, [this](boost::system::error_code failure) {
      if (failure) names_written(failure);
    });
  });
}

void Overlay::sync_names(const std::function<void(bool)>& done) {
  hooks_.keep_names(&NameFile::sync, [this, done](boost::system::error_code error) {
    if (error) names_written(error);
    done(name_upkeep_ != NameUpkeep::rewrite);
  });
}

void Overlay::tick() {
  wake_timer_ = TimerQueue::none;
  peer_.tick();
}

// --- net::LinkEvents ---

void Overlay::received(PeerRef from, wire::Message message) {
  if (name_guard_.hold(from, message)) return;
  const bool is_heartbeat = holds_alternative<wire::Heartbeat>(message) ||
                            holds_alternative<wire::TreeHeartbeat>(message);
  at_one_time([&] { peer_.receive(from, std::move(message)); });
  if (is_heartbeat) skip_timeouts();
}

// A heartbeat postpones the timeouts that were waiting for it. Waking up for them all the same
// would double an idle peer's work, so the layers are asked for their deadlines again.
void Overlay::skip_timeouts() {
  if (state_ != NodeState::active || wake_timer_.first <= net::mono_now() + skipped_wait_min)
    return;
  timers_.cancel(std::exchange(wake_timer_, TimerQueue::none));
  peer_.scribe().refresh_deadlines();
  peer_.tick();
  timers_.skip_cancelled();
}

void Overlay::connected(PeerRef peer, const wire::Hello& hello) {
  name_guard_.connected(hello.peer);
  bootstrap_.connected(peer, hello);
  // After a wide outage, Pastry may have forgotten a leaf among all the failed peers. It takes the
  // leaf back once that answers.
  if (neighbors_.is_absent(peer)) peer_.pastry().measure(peer);
  doctor_.verify_advertised(hello);
  after_input();
}

void Overlay::disconnected(PeerRef peer, net::Disconnect reason) {
  bootstrap_.disconnected(peer);
  if (reason != net::Disconnect::idle) return unreachable(peer, {});
  after_input();
}

void Overlay::rejected(const net::Rejection& rejection) {
  name_guard_.rejected(rejection, state_ == NodeState::joining);
}

bool Overlay::wanted(PeerRef peer) {
  const pastry::Pastry& pastry = peer_.pastry();
  return pastry.leaf_set().contains(peer) || pastry.lasting_leaves().contains(peer) ||
         pastry.routing_table().contains(peer, peers_.id(peer)) ||
         peer_.scribe().is_tree_neighbor(peer);
}

// --- Changes that show after an input ---

void Overlay::input_handled() {
  if (state_ == NodeState::active && neighbors_.update()) bootstrap_.neighbors_changed();
  if (start_done_ && state_ == NodeState::active && !awaits_copies()) finish_start();
  if (state_ == NodeState::departing && peer_.overlay().departed() &&
      !std::exchange(flushing_, true))
    links_.shutdown([this] { departure_over({}); });
}

void Overlay::activated() {
  bootstrap_.activated();
  if (bootstrap_.founded()) peer_.name_sync().created_cluster();
  monitor_.start();
}

// Whoever sees the node start may stop another one, which could hold the only other copies.
bool Overlay::awaits_copies() {
  return state_ == NodeState::active &&
         (!peer_.scribe().has_caught_up() || peer_.name_sync().is_catching_up());
}

void Overlay::finish_start() {
  log::info(
      "{}: active in the ring after {} ms", options_.name,
      std::chrono::duration_cast<std::chrono::milliseconds>(net::mono_now() - started_at_).count());
  std::exchange(start_done_, nullptr)->complete({});
}

// --- The end ---

void Overlay::give_up(boost::system::error_code error, const std::string& text) {
  if (state_ != NodeState::joining && state_ != NodeState::active) return;
  if (error == errc::name_conflict) error = explained(errc::name_conflict, ErrorCause::name_in_use);
  hooks_.failed(text);
  if (start_done_) start_done_->fail(error);
  start_done_.reset();
  bootstrap_.stop();
  neighbors_.stop();
  links_.shutdown([] {});
  stopped(error);
}

// A publisher does not know who subscribes through a tree, so every message of the outage counts.
void Overlay::warn_of_undelivered() {
  std::uint64_t count = peer_.interest().kept_copies();
  if (const auto since = neighbors_.gone().outage_start(net::mono_now()))
    count += peer_.scribe().count_retained(*since);
  if (count == 0) return;
  log::warn(
      "{}: stopping with up to {} undelivered message(s), which are lost to subscribers that are "
      "out of reach",
      options_.name, count);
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
  ended_by_ = error;
  peer_.stop();
  monitor_.stop();
  timers_.cancel(wake_timer_);
  for (const auto& done : std::exchange(wait_done_, {})) done->complete(error);
}

}  // namespace canopy::node
