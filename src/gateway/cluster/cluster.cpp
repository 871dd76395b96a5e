#include "gateway/cluster/cluster.hpp"

#include <ranges>

#include <fmt/format.h>

#include <canopy/error.hpp>

#include "gateway/cluster/daemon_process.hpp"
#include "gateway/cluster/storage_commands.hpp"
#include "io/counter_registry.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "node/node_core.hpp"
#include "storage/dispatch/definition_copies.hpp"
#include "storage/dispatch/export_sender.hpp"
#include "storage/dispatch/postgres_catalogue_store.hpp"
#include "storage/dispatch/router.hpp"
#include "storage/postgres/partition_store.hpp"
#include "storage/postgres/schema.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {

// Returns false if the node has been closed.
bool on_overlay(detail::NodeCore& node, const std::function<void(node::Overlay&)>& use) {
  auto done = std::make_shared<std::promise<void>>();
  std::future<void> future = done->get_future();
  node.mailbox().post_always([&, done = std::move(done)] {
    use(node.overlay());
    done->set_value();
  });
  try {
    future.get();
    return true;
  } catch (const std::future_error&) {
    return false;
  }
}

constexpr const char* database_is_full =
    "the database's disk is full: new messages are refused until space is freed";

postgres::Durability durability_of(const StorageOptions& storage) {
  if (storage.allow_unreplicated) return postgres::Durability::none;
  return storage.replicated_disk ? postgres::Durability::disk : postgres::Durability::standby;
}

std::string storage_failure(const std::string& url, const postgres::Error& error) {
  return fmt::format("cannot use the storage at {}: {}", postgres::redact_url(url), error.what());
}

// Lets start-up code past the router's gate. Its calls block.
class StartupService final : public gateway::Service {
 public:
  StartupService(Loop& loop, Router& router) : loop_(loop), router_(router) {}

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override {
    const auto request = std::make_shared<Request>(Request{std::move(caller), std::move(action)});
    call->done(loop_.await<Outcome>(
        [&router = router_, request](const Reply& done) { router.declare(request, done); }));
  }
  void cancelled(const std::shared_ptr<gateway::Call>& /*call*/) override {}
  void give_back(QueueName /*queue*/, std::vector<std::string> /*handles*/) override {}

 private:
  Loop& loop_;
  Router& router_;
};

}  // namespace

class Cluster::Assembly : ClusterParts {
 public:
  Assembly(const std::shared_ptr<detail::NodeCore>& node,
           const boost::asio::any_io_executor& executor, const GatewayOptions& options,
           const queue::Limits& limits, IfAway if_away);

  void start(ClusterHooks hooks);
  void stop();
  void retire();
  std::vector<Counter> counters() const;
  node::GatewayFacts facts() const;

  std::optional<Router> router;
  std::optional<StorageCommands> commands;
  // Set once the database has been found. `pools` and `group` exist from then on.
  std::atomic<DefinitionCopies*> definition_copies = nullptr;

  std::atomic<bool> has_only_own_store = false;

  bool awaits_database() const { return tables && definition_copies == nullptr; }

 private:
  PartitionId own() const { return placement::embedded_partition(self.peer.name); }
  void attach(const PartitionId& id, gateway::Service& service,
              LocalPartitions::HasLease has_lease);
  void serve(const PartitionId& id, const std::shared_ptr<postgres::PartitionOwnership>& ownership);
  postgres::PoolIdentity find_database();
  void join_pools(const postgres::PoolIdentity& identity);
  void join_group(const std::string& secret);
  void declare_and_open();
  void finish_startup();
  void await_database();
  void admit_embedded_queues();
  void heard(const Notice& notice);
  void announce();
  void announce_stop();
  void announce_absent_queues();
  void update_status();
  void update_name_problems();

  const std::shared_ptr<detail::NodeCore> node_;
  const boost::asio::any_io_executor executor_;
  const StorageOptions storage_;
  const postgres::StoreMemory memory_;
  std::unique_ptr<DefinitionCopies> definition_copies_;
  ClusterHooks hooks_;
  bool is_temporary_ = !is_daemon_process;
  std::map<PartitionId, std::shared_ptr<ExportSender>> export_senders_;
  // This gateway's ownerships of one partition take turns, so that a later one finds what the
  // extensions of an earlier one have left. The slow closing of a store is outside the turn.
  std::map<PartitionId, std::mutex> turns_;  // The map is guarded by mutex_.
  std::string startup_problem_ = "the gateway is starting";
  std::string startup_error_;  // the same with what the database said
  std::future<void> startup_;
  mutable std::mutex mutex_;
  std::vector<Counter> counters_;
  node::GatewayFacts facts_{.problem = startup_problem_};
};

Cluster::Assembly::Assembly(const std::shared_ptr<detail::NodeCore>& node,
                            const boost::asio::any_io_executor& executor,
                            const GatewayOptions& options, const queue::Limits& limits,
                            IfAway if_away)
    : node_(node),
      executor_(executor),
      storage_(options.storage),
      memory_(options.storage_memory_bytes) {
  self.id = node::system_entropy() >> 1 | 1;
  if (!on_overlay(*node_, [this](node::Overlay& overlay) { self.peer = overlay.self(); }))
    throw StartError("the node has been closed");
  is_temporary_ |= (self.peer.roles & role::transient) != 0;
  std::optional<postgres::PoolIdentity> identity;
  if (storage_.is_postgres()) {
    tables.emplace(storage_.url, postgres::client_name(self.id) + " catalogue");
    try {
      identity = find_database();
    } catch (const postgres::SetupError&) {
      throw;
    } catch (const postgres::Error&) {
      if (if_away == IfAway::fail) throw;
    }
  }
  // Until the database's secret is known, no frame may pass. Without a database, the links have
  // authenticated every peer.
  const std::string first_secret =
      tables ? fmt::format("{}/{}", node::system_entropy(), node::system_entropy()) : "";
  forwarder.emplace(loop, local, self.id, first_secret,
                    [core = node_.get()](const PeerDescriptor& to, const Buffer& frame) {
                      core->mailbox().post_always(
                          [core, to, frame] { core->overlay().send_to_gateway(to, frame); });
                    });
  dispatcher.emplace(loop, local, *forwarder, options.limits.wait_max);
  if (tables) {
    catalogue.emplace(loop, *dispatcher, std::make_unique<PostgresCatalogueStore>(*tables), own(),
                      [this] {
                        if (pools) pools->follow(catalogue->pools());
                      });
  } else {
    ring.emplace(loop, local, *dispatcher, own(), node_->data_directory());
  }
  locator.emplace(loop, *dispatcher, directory());
  if (identity) join_pools(*identity);
  if (ring) join_group({});
  migrator.emplace(loop, *dispatcher, *locator, self.id,
                   [this](const QueueName& name, const Home& home) {
                     directory().record(name, home);
                     group->publish(MoveNotice{name, home});
                     hooks_.migrated(name);
                   });
  // Parked long polls must not use up the room for other calls.
  const std::size_t request_bytes_max =
      options.waiting_bytes_max + options.receives_waiting_max * sizeof(Request);
  router.emplace(loop, *dispatcher, directory(), *locator,
                 RouterOptions{limits, request_bytes_max, options.create_on_first_use,
                               storage_.is_postgres(), self.id});
  commands.emplace(static_cast<ClusterParts&>(*this),
                   [this](const AttachRequest& request) { hooks_.attach(request); });
}

postgres::PoolIdentity Cluster::Assembly::find_database() {
  postgres::PoolIdentity identity =
      postgres::prepare_database(tables->database(), storage_.partitions, durability_of(storage_));
  definition_copies_ = std::make_unique<DefinitionCopies>(*tables, identity.uuid);
  return identity;
}

// On the loop, or before it starts.
void Cluster::Assembly::join_pools(const postgres::PoolIdentity& identity) {
  forwarder->channel().set_secret(identity.secret);
  pools.emplace(
      loop, *forwarder, *dispatcher,
      postgres::PoolOptions{placement::first_pool, storage_.url, identity.uuid, self,
                            storage_.lease, durability_of(storage_), storage_.forward_only,
                            !node_->data_directory().empty(), tables->database().servers()},
      [this](const PartitionId& id, const auto& ownership) { serve(id, ownership); });
  // The catalogue depends on the first pool to find the next primary.
  loop.post([this] { pools->follow(catalogue->pools()); });
  join_group(identity.secret);
  definition_copies = definition_copies_.get();
}

void Cluster::Assembly::join_group(const std::string& secret) {
  group.emplace(
      loop, detail::NodeRef(node_, executor_), secret,
      [this](const Notice& notice) { heard(notice); },
      [this] {
        announce();
        if (ring) loop.after(1200ms, [this] { ring->settle(); });
      });
}

void Cluster::Assembly::start(ClusterHooks hooks) {
  hooks_ = std::move(hooks);
  bool is_alone = false;
  on_overlay(*node_, [&](node::Overlay& overlay) {
    is_alone = ring && overlay.has_always_been_alone();
    overlay.set_gateway_receiver(
        [this, mailbox = loop.mailbox()](const PeerDescriptor& /*from*/, const Buffer& frame) {
          mailbox->post([this, frame] { forwarder->channel().receive(frame, loop.now()); },
                        frame.size());
        });
  });
  if (hooks_.embedded != nullptr) {
    attach(own(), *hooks_.embedded, [] { return true; });
    dispatcher->set_owner(own(), self);
  }
  update_status();
  loop.every(100ms, [this] { update_status(); });
  loop.every(1s, [this] {
    announce();
    update_name_problems();
    hooks_.tick();
  });
  // A peer that has never had company need not wait for other gateways, and is ready at once.
  if (is_alone) ring->settle();
  loop.start();
  startup_ = std::async(std::launch::async, [this, is_alone] {
    if (!is_alone) finish_startup();
  });
  if (is_alone) declare_and_open();
}

void Cluster::Assembly::declare_and_open() {
  StartupService service(loop, *router);
  hooks_.declare(service);
  loop.run([this] {
    router->open();
    update_status();
  });
}

void Cluster::Assembly::stop() {
  loop.interrupt();
  if (tables) tables->database().close();
  const bool started = startup_.valid();
  startup_ = {};
  if (started) commands->stop();
  if (started && pools) pools->close();
  if (started && ring && !group->has_left()) announce_stop();
  // Gives the last answers time to reach the link.
  if (started) loop.run([this] { forwarder->channel().flush(loop.now()); });
  loop.stop();
}

void Cluster::Assembly::retire() {
  const MonoTime deadline = loop.now() + 2s;
  while (router->has_calls() && loop.now() < deadline) loop.pause(5ms);
  loop.run([this] {
    export_senders_.clear();
    local.detach(own());
    health.detach(own());
    group->leave();
  });
}

void Cluster::Assembly::finish_startup() {
  bool is_delayed = awaits_database();
  for (std::string problem;;) {
    try {
      if (!problem.empty()) loop.pause(500ms);
      if (is_delayed && tables && hooks_.embedded != nullptr) admit_embedded_queues();
      if (awaits_database()) await_database();
      if (tables && hooks_.embedded != nullptr) PoolAdmin(*this).register_embedded_store();
      return declare_and_open();
    } catch (const Interrupted&) {
      return;
    } catch (const std::exception& error) {
      is_delayed = true;
      if (std::exchange(problem, error.what()) != error.what())
        log::warn("the gateway is not ready: {}", problem);
      // Clients see this text, so it leaves out what the database said.
      loop.post([this, problem, shown = awaits_database() ? "waiting for the database" : problem] {
        startup_problem_ = shown;
        startup_error_ = problem;
      });
    }
  }
}

void Cluster::Assembly::await_database() {
  try {
    const postgres::PoolIdentity identity = find_database();
    const placement::Pools known = tables->pools();
    loop.run([&] {
      catalogue->set_pools(known);
      join_pools(identity);
    });
  } catch (const postgres::SetupError& error) {
    const std::string failure = storage_failure(storage_.url, error);
    on_overlay(*node_, [&](node::Overlay& overlay) { overlay.give_up(errc::no_storage, failure); });
    throw;
  } catch (const postgres::Error& error) {
    throw std::runtime_error(fmt::format("waiting for the database: {}", error.what()));
  }
  log::info("found the database {}", postgres::redact_url(storage_.url));
  hooks_.found_database();
}

// The queues that this gateway stores itself need no database.
void Cluster::Assembly::admit_embedded_queues() {
  std::set<QueueName> names;
  for (const op::NameInfo& info : migrator->list(own()).names) names.insert(info.name);
  loop.run([&] {
    catalogue->set_unregistered(names);
    router->admit(names);
  });
}

void Cluster::Assembly::attach(const PartitionId& id, gateway::Service& service,
                               LocalPartitions::HasLease has_lease) {
  local.attach(id, service, std::move(has_lease));
  health.attach(id, service);
  (export_senders_[id] = std::make_shared<ExportSender>(loop, *dispatcher, *locator, id, service))
      ->poll();
}

void Cluster::Assembly::serve(const PartitionId& id,
                              const std::shared_ptr<postgres::PartitionOwnership>& ownership) {
  std::unique_lock finding(mutex_);
  std::mutex& turns = turns_[id];
  finding.unlock();
  std::unique_lock turn(turns);
  try {
    const MonoTime claimed = loop.now();
    postgres::PartitionStore files(*ownership, memory_);
    const auto has_lease = [ownership] { return ownership->has_lease(); };
    const auto service = hooks_.open_partition(
        id.pool, ownership->claim().epoch, std::bind_front(&postgres::PartitionStore::open, &files),
        [&room = ownership->room()] { return room.accepts_messages() ? "" : database_is_full; },
        has_lease);
    loop.run([&] { attach(id, *service, has_lease); });
    log::info("serving {}, which took {} ms to open", to_string(id), (loop.now() - claimed) / 1ms);
    // A store that has failed is opened afresh by the next claim.
    for (bool was_failing = false; !ownership->wait_while_serving(2s);) {
      const std::string problem = service->problem();
      const bool is_failing = !problem.empty() && problem != database_is_full;
      if (std::exchange(was_failing, is_failing) && is_failing) break;
    }
    loop.run([&] {
      export_senders_.erase(id);
      local.detach(id);
      health.detach(id);
    });
    log::info("closing {}", to_string(id));
    service->stop_extensions();
    turn.unlock();
  } catch (const std::exception& error) {
    log::error("cannot open {}: {}", to_string(id), error.what());
    ownership->wait_while_serving(5s);
  }
}

void Cluster::Assembly::announce() {
  if (!ring || !local.serves(own())) return;
  const bool has_disk = !node_->data_directory().empty();
  group->publish(GatewayNotice{self, hooks_.embedded_version(),
                               has_disk ? node_->identity().store.to_string() : "", is_temporary_});
}

// A gateway that knew nothing of them would create their names again.
void Cluster::Assembly::announce_absent_queues() {
  constexpr std::size_t names_per_notice = 1000;
  for (const PartitionId& id : ring->partitions()) {
    if (id == own() || dispatcher->is_available(id)) continue;
    const auto names =
        *ring->known_queues(id) | std::views::values | std::ranges::to<std::vector>();
    for (const auto part : names | std::views::chunk(names_per_notice))
      group->publish(
          AbsentQueuesNotice{id.pool, {part.begin(), part.end()}, ring->has_heard(id.pool)});
  }
}

// If the notice is late or lost, the others treat the stop like a crash.
void Cluster::Assembly::announce_stop() {
  const auto done = std::make_shared<std::promise<void>>();
  const std::future<void> announced = done->get_future();
  loop.post([this, done] {
    list_names(*dispatcher, own(), [this, done](const Listing& listing) {
      const bool is_empty =
          listing && listing->names.empty() && !listing->has_arrivals && !listing->has_exports;
      local.detach(own());
      group->publish(StopNotice{self, is_empty});
      done->set_value();
    });
  });
  announced.wait_for(1s);
}

void Cluster::Assembly::heard(const Notice& notice) {
  const auto* move = std::get_if<MoveNotice>(&notice);
  if (move != nullptr) locator->moved(move->name, move->home);
  if (!ring) return;
  if (move != nullptr) ring->record(move->name, move->home);
  if (const auto* stop = std::get_if<StopNotice>(&notice))
    ring->stopped(stop->gateway, stop->is_empty);
  if (const auto* empty = std::get_if<EmptyPoolsNotice>(&notice)) {
    for (const std::string& pool : empty->pools) ring->forget_if_empty(pool);
    update_status();  // for a `canopy doctor` right after `canopy ring --forget`
  }
  if (const auto* drain = std::get_if<DrainNotice>(&notice)) ring->mark_drained(drain->pool);
  if (const auto* removal = std::get_if<RemovalNotice>(&notice)) ring->remove(removal->pool);
  if (const auto* forget = std::get_if<ForgetNotice>(&notice))
    ring->forget_lost_queues(forget->pool);
  if (const auto* absent = std::get_if<AbsentQueuesNotice>(&notice))
    ring->learn(absent->pool, absent->names, absent->is_firsthand);
  const auto* other = std::get_if<GatewayNotice>(&notice);
  if (other == nullptr) return;
  forwarder->channel().watch(other->gateway, loop.now());
  const bool is_returning =
      ring->known_queues(placement::embedded_partition(other->gateway.peer.name)) != nullptr;
  if (!ring->announced(other->gateway, other->version, other->store, other->is_temporary)) return;
  update_status();
  announce();
  announce_absent_queues();
  loop.after(5s, [this] { announce_absent_queues(); });  // one may have gone unnoticed just now
  // A gateway that returns has missed the departures during its absence.
  if (auto gone = ring->forgotten(); is_returning && !gone.empty())
    group->publish(EmptyPoolsNotice{std::move(gone)});
}

// A gateway is ready while it can serve at least one pool completely. Otherwise the loss of one
// pool would take every gateway out of its load balancer.
void Cluster::Assembly::update_status() {
  if (ring) ring->forget_absent_gateways();
  std::map<std::string, std::string> pool_problems;
  std::uint64_t unavailable = 0;
  const std::vector<PartitionId> all = directory().partitions();
  health.watch_leases();
  for (const PartitionId& id : all) {
    const StorageHealth::Verdict verdict = health.verdict(id);
    unavailable += verdict.available ? 0 : 1;
    if (!placement::is_embedded(id.pool) && pool_problems[id.pool].empty() && !verdict.available)
      pool_problems[id.pool] = verdict.problem;
  }
  std::string problem = local.problem();
  if (!router->is_open()) problem = startup_problem_;
  if (ring && !ring->is_settled())
    problem = group->problem().empty() ? "looking for other gateways" : group->problem();
  if (pools &&
      std::ranges::none_of(pool_problems, [](const auto& pool) { return pool.second.empty(); }))
    problem = pool_problems[placement::first_pool];
  std::vector<node::PoolFacts> pool_facts;
  if (!awaits_database()) pool_facts = health.pools();

  const std::lock_guard lock(mutex_);
  router->set_problem(problem);
  has_only_own_store = ring && all.size() == 1 && problem.empty();
  facts_.startup_error = problem == startup_problem_ ? startup_error_ : "";
  facts_.problem = std::move(problem);
  facts_.pools = std::move(pool_facts);
  counters_.clear();
  const CounterSink add = counter_sink(counters_);
  add(all.size(),
      {"storage.partitions", "Partitions in all pools.", as_gauge("storage_partitions")});
  add(export_senders_.size(), {"storage.partitions_owned", "Partitions that this gateway serves.",
                               as_gauge("storage_partitions_owned")});
  add(unavailable, {"storage.partitions_unavailable", "Partitions that this gateway cannot reach.",
                    as_gauge("storage_partitions_unavailable")});
  add(forwarder->forwarded(), {"storage.forwarded", "Calls forwarded to other gateways."});
  add(dispatcher->unanswered(),
      {"storage.unanswered", "Forwarded calls whose answer was lost or late."});
  add(router->refused(),
      {"storage.refused", "Calls refused because too many were under way.",
       warns("limit", "calls were refused, because too many waited for a partition",
             remedies::waiting)});
  add(forwarder->channel().rejected() + (group ? group->rejected() : 0),
      {"storage.unauthenticated", "Messages from gateways that have another secret."});
}

node::GatewayFacts Cluster::Assembly::facts() const {
  const std::lock_guard lock(mutex_);
  return facts_;
}

void Cluster::Assembly::update_name_problems() {
  std::vector<std::string> twins;
  for (const QueueName& twin : directory().twins()) twins.push_back(queue::arn_of(twin));
  std::vector<std::string> losses;
  if (ring)
    for (const auto& [pool, names] : ring->lost_queues())
      losses.push_back(describe_loss(pool, names));
  const std::lock_guard lock(mutex_);
  facts_.twins = std::move(twins);
  facts_.lost_stores = std::move(losses);
}

std::vector<Counter> Cluster::Assembly::counters() const {
  const std::lock_guard lock(mutex_);
  std::vector<Counter> all = counters_;
  if (!tables) return all;
  static const postgres::PoolCounters none;
  const postgres::PoolCounters& counted = awaits_database() ? none : pools->counters();
  CANOPY_REPORT_COUNTERS(CANOPY_POOL_COUNTERS, counted, counter_sink(all));
  return all;
}

Cluster::Cluster(const std::shared_ptr<detail::NodeCore>& node,
                 const boost::asio::any_io_executor& executor, const GatewayOptions& options,
                 const queue::Limits& limits, IfAway if_away) {
  try {
    assembly_ = std::make_unique<Assembly>(node, executor, options, limits, if_away);
  } catch (const postgres::Error& error) {
    throw StartError(storage_failure(options.storage.url, error));
  }
}

Cluster::~Cluster() { stop(); }

void Cluster::start(ClusterHooks hooks) { assembly_->start(std::move(hooks)); }
void Cluster::stop() { assembly_->stop(); }
void Cluster::retire() { assembly_->retire(); }

void Cluster::call(queue::Caller caller, queue::Action action,
                   std::shared_ptr<gateway::Call> call) {
  const auto* extension = get_if<queue::ExtensionCall>(&action);
  if (extension != nullptr && extension->extension == storage_extension && caller.local) {
    if (!assembly_->awaits_database()) return assembly_->commands->call(*extension, call);
    return call->done(queue::unavailable_because("the gateway is waiting for its database"));
  }
  assembly_->router->call(std::move(caller), std::move(action), std::move(call));
}

void Cluster::cancelled(const std::shared_ptr<gateway::Call>& call) {
  assembly_->router->cancelled(call);
}

void Cluster::give_back(QueueName queue, std::vector<std::string> receipt_handles) {
  assembly_->router->give_back(std::move(queue), std::move(receipt_handles));
}

std::string Cluster::problem() const { return assembly_->router->problem(); }
std::vector<Counter> Cluster::counters() const { return assembly_->counters(); }
node::GatewayFacts Cluster::facts() const { return assembly_->facts(); }
bool Cluster::awaits_database() const { return assembly_->awaits_database(); }
bool Cluster::has_only_own_store() const { return assembly_->has_only_own_store; }
DefinitionCopies* Cluster::definition_copies() const { return assembly_->definition_copies; }

}  // namespace canopy::routing
