#include "routing/cluster.hpp"

#include <fmt/format.h>

#include "net/log.hpp"
#include "node/node_core.hpp"
#include "postgres/partition_store.hpp"
#include "postgres/schema.hpp"
#include "routing/courier.hpp"
#include "routing/definition_copies.hpp"
#include "routing/postgres_catalogue_store.hpp"
#include "routing/router.hpp"
#include "routing/storage_commands.hpp"
#include "runtime/entropy.hpp"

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

// Lets start-up code past the router's gate. Its calls block.
class StartupService final : public gateway::Service {
 public:
  StartupService(Loop& loop, Router& router) : loop_(loop), router_(router) {}

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override {
    const auto request = std::make_shared<Request>(Request{std::move(caller), std::move(action)});
    call->done(loop_.await<Outcome>(
        [&router = router_, request](const Reply& done) { router.route(request, done); }));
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
           const queue::Limits& limits, std::string secret);

  void start(ClusterHooks hooks);
  void stop();
  std::vector<Counter> counters() const;

  using ClusterParts::formats;
  std::optional<Router> router;
  std::optional<StorageCommands> commands;
  std::unique_ptr<DefinitionCopies> definition_copies;

 private:
  PartitionId own() const { return placement::embedded_partition(self.peer.name); }
  void attach(const PartitionId& id, gateway::Service& service,
              LocalPartitions::HasLease has_lease);
  void serve(const PartitionId& id, const std::shared_ptr<postgres::Tenure>& tenure);
  void finish_startup();
  void heard(const Notice& notice);
  void announce();
  void update_status();

  const std::shared_ptr<detail::NodeCore> node_;
  const postgres::StoreMemory memory_;
  ClusterHooks hooks_;
  std::map<PartitionId, std::shared_ptr<Courier>> couriers_;
  std::map<PartitionId, const postgres::Tenure*> attached_;
  std::string startup_problem_ = "the gateway is starting";
  std::future<void> startup_;
  mutable std::mutex mutex_;
  std::vector<Counter> counters_;
};

Cluster::Assembly::Assembly(const std::shared_ptr<detail::NodeCore>& node,
                            const boost::asio::any_io_executor& executor,
                            const GatewayOptions& options, const queue::Limits& limits,
                            std::string secret)
    : node_(node), memory_(options.storage_memory_bytes) {
  self.id = node::system_entropy() >> 1 | 1;
  self.format = queue::current_format;
  if (!on_overlay(*node_, [this](node::Overlay& overlay) { self.peer = overlay.self(); }))
    throw StartError("the node has been closed");
  const StorageOptions& storage = options.storage;
  postgres::PoolIdentity identity;
  if (storage.is_postgres()) {
    tables.emplace(storage.url, postgres::client_name(self.id) + " catalogue");
    identity = postgres::create_schema(*tables->database().connect(), storage.partitions,
                                       storage.allow_unreplicated);
    secret = identity.secret;
    definition_copies = std::make_unique<DefinitionCopies>(*tables, identity.uuid);
  }
  forwarder.emplace(loop, local, self.id, secret,
                    [core = node_.get()](const PeerDescriptor& to, const Buffer& frame) {
                      core->mailbox().post_always(
                          [core, to, frame] { core->overlay().send_to_gateway(to, frame); });
                    });
  dispatcher.emplace(loop, local, *forwarder, formats, options.limits.wait_max);
  if (tables) {
    pools.emplace(loop, *forwarder, *dispatcher, formats,
                  postgres::PoolOptions{placement::first_pool, storage.url, identity.uuid, self,
                                        storage.lease, storage.allow_unreplicated,
                                        storage.forward_only, !node_->data_directory().empty()},
                  [this](const PartitionId& id, const auto& tenure) { serve(id, tenure); });
    catalogue.emplace(loop, *dispatcher, std::make_unique<PostgresCatalogueStore>(*tables), own(),
                      [this] { pools->follow(catalogue->pools()); });
  } else {
    ring.emplace(loop, local, *dispatcher, own(), node_->data_directory());
  }
  locator.emplace(loop, *dispatcher, directory());
  group.emplace(
      loop, detail::NodeRef(node_, executor), secret,
      [this](const Notice& notice) { heard(notice); },
      [this] {
        announce();
        if (ring) loop.after(1200ms, [this] { ring->settle(); });
      });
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
                               storage.is_postgres(), self.id});
  commands.emplace(static_cast<ClusterParts&>(*this));
}

void Cluster::Assembly::start(ClusterHooks hooks) {
  hooks_ = std::move(hooks);
  on_overlay(*node_, [this](node::Overlay& overlay) {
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
    hooks_.tick();
  });
  loop.start();
  startup_ = std::async(std::launch::async, [this] { finish_startup(); });
}

void Cluster::Assembly::stop() {
  loop.interrupt();
  if (tables) tables->database().close();
  const bool started = startup_.valid();
  startup_ = {};
  if (started) commands->stop();
  if (started && pools) pools->close();
  // Gives the last answers time to reach the link.
  if (started) loop.run([this] { forwarder->channel().flush(loop.now()); });
  loop.stop();
}

void Cluster::Assembly::finish_startup() {
  for (std::string problem;;) {
    try {
      if (!problem.empty()) loop.pause(500ms);
      if (tables && hooks_.embedded != nullptr) PoolAdmin(*this).register_embedded_store();
      StartupService service(loop, *router);
      hooks_.declare(service);
      return loop.post([this] { router->open(); });
    } catch (const Interrupted&) {
      return;
    } catch (const std::exception& error) {
      if (std::exchange(problem, error.what()) != error.what())
        log::warn("the gateway is not ready: {}", problem);
      loop.post([this, problem] { startup_problem_ = problem; });
    }
  }
}

void Cluster::Assembly::attach(const PartitionId& id, gateway::Service& service,
                               LocalPartitions::HasLease has_lease) {
  local.attach(id, service, std::move(has_lease));
  (couriers_[id] = std::make_shared<Courier>(loop, *dispatcher, *locator, id, service))->poll();
}

void Cluster::Assembly::serve(const PartitionId& id,
                              const std::shared_ptr<postgres::Tenure>& tenure) {
  try {
    const MonoTime claimed = loop.now();
    postgres::PartitionStore files(*tenure, memory_);
    const auto service = hooks_.open_partition(
        tenure->claim().epoch, std::bind_front(&postgres::PartitionStore::open, &files));
    // A later tenure of this gateway can overtake one that has been lost.
    loop.run([&] {
      if (tenure->stage() != postgres::Tenure::Stage::serving) return;
      attached_[id] = tenure.get();
      attach(id, *service, [tenure] { return tenure->has_lease(); });
    });
    log::info("serving {}, which took {} ms to open", to_string(id), (loop.now() - claimed) / 1ms);
    // A store that has failed is opened afresh by the next claim.
    bool failing = false;
    while (!tenure->wait_while_serving(2s) &&
           !(std::exchange(failing, !service->problem().empty()) && failing)) {
    }
    loop.run([&] {
      if (attached_[id] != tenure.get()) return;
      attached_.erase(id);
      couriers_.erase(id);
      local.detach(id);
    });
    log::info("closing {}", to_string(id));
  } catch (const std::exception& error) {
    log::error("cannot open {}: {}", to_string(id), error.what());
    tenure->wait_while_serving(5s);
  }
}

void Cluster::Assembly::announce() {
  if (ring) group->publish(GatewayNotice{self, hooks_.embedded_version()});
}

void Cluster::Assembly::heard(const Notice& notice) {
  if (const auto* move = std::get_if<MoveNotice>(&notice)) locator->moved(move->name, move->home);
  if (!ring) return;
  if (const auto* removal = std::get_if<RemovalNotice>(&notice)) ring->remove(removal->pool);
  const auto* other = std::get_if<GatewayNotice>(&notice);
  if (other == nullptr) return;
  forwarder->channel().watch(other->gateway, loop.now());
  formats.saw({&other->gateway, 1}, loop.now());
  if (ring->announced(other->gateway, other->version)) announce();
}

// A gateway is ready while it can serve at least one pool completely. Otherwise the loss of one
// pool would take every gateway out of its load balancer.
void Cluster::Assembly::update_status() {
  std::map<std::string, std::string> pool_problems;
  std::uint64_t unavailable = 0;
  const std::vector<PartitionId> all = directory().partitions();
  for (const PartitionId& id : all) {
    const bool available = dispatcher->is_available(id);
    unavailable += available ? 0 : 1;
    if (!placement::is_embedded(id.pool) && pool_problems[id.pool].empty() && !available)
      pool_problems[id.pool] = dispatcher->why_unavailable(id);
  }
  std::string problem = local.problem();
  if (!router->is_open()) problem = startup_problem_;
  if (ring && !ring->is_settled())
    problem = group->problem().empty() ? "looking for other gateways" : group->problem();
  if (pools &&
      std::ranges::none_of(pool_problems, [](const auto& pool) { return pool.second.empty(); }))
    problem = pool_problems[placement::first_pool];
  router->set_problem(std::move(problem));

  const std::lock_guard lock(mutex_);
  counters_ = {{"storage.partitions", all.size()},
               {"storage.partitions_owned", couriers_.size()},
               {"storage.partitions_unavailable", unavailable},
               {"storage.forwarded", forwarder->forwarded()},
               {"storage.refused", router->refused()},
               {"storage.unauthenticated", forwarder->channel().rejected() + group->rejected()}};
}

std::vector<Counter> Cluster::Assembly::counters() const {
  const std::lock_guard lock(mutex_);
  std::vector<Counter> all = counters_;
  if (!pools) return all;
  const postgres::PoolCounters& counted = pools->counters();
  all.insert(all.end(), {{"storage.commits", counted.commits},
                         {"storage.slow_commits", counted.slow_commits},
                         {"storage.log_bytes", counted.log_bytes},
                         {"storage.claims", counted.claims},
                         {"storage.partitions_lost", counted.partitions_lost},
                         {"storage.errors", counted.errors}});
  return all;
}

Cluster::Cluster(const std::shared_ptr<detail::NodeCore>& node,
                 const boost::asio::any_io_executor& executor, const GatewayOptions& options,
                 const queue::Limits& limits, const std::string& secret) {
  try {
    assembly_ = std::make_unique<Assembly>(node, executor, options, limits, secret);
  } catch (const postgres::Error& error) {
    throw StartError(fmt::format("cannot use the storage at {}: {}",
                                 postgres::redact_url(options.storage.url), error.what()));
  }
}

Cluster::~Cluster() { stop(); }

void Cluster::start(ClusterHooks hooks) { assembly_->start(std::move(hooks)); }
void Cluster::stop() { assembly_->stop(); }

void Cluster::call(queue::Caller caller, queue::Action action,
                   std::shared_ptr<gateway::Call> call) {
  const auto* extension = std::get_if<queue::ExtensionCall>(&action);
  if (extension != nullptr && extension->extension == storage_extension && caller.local)
    return assembly_->commands->call(*extension, call);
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
const std::atomic<queue::FormatVersion>& Cluster::format() const {
  return assembly_->formats.format();
}
DefinitionCopies* Cluster::definition_copies() const { return assembly_->definition_copies.get(); }

}  // namespace canopy::routing
