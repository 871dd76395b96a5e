#include "gateway/gateway_core.hpp"

#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "gateway/aws/http_server.hpp"
#include "gateway/aws/queue_url.hpp"
#include "gateway/cluster/attached_storage.hpp"
#include "gateway/cluster/daemon_process.hpp"
#include "gateway/cluster/storage_calls.hpp"
#include "gateway/declared_queues.hpp"
#include "gateway/declared_topics.hpp"
#include "gateway/gateway_options.hpp"
#include "gateway/storage_settings.hpp"
#include "io/directories.hpp"
#include "io/file_limit.hpp"
#include "io/http/tls_context.hpp"
#include "io/log.hpp"
#include "io/signal_guard.hpp"
#include "node/bootstrap/advertise.hpp"
#include "node/node_core.hpp"
#include "overlay/durable/parts.hpp"
#include "storage/dispatch/migrator.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/partition/blocking_call.hpp"
#include "storage/queue/api/md5.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

namespace {

void warn_if_no_keys(const gateway::Credentials& credentials, const GatewayOptions& options) {
  if (credentials.empty() && !options.allow_anonymous)
    log::warn(
        "the gateway has no access key, so it will refuse every request: use --credentials or "
        "--allow-anonymous");
}

// RocksDB starts its background threads once in a process, and does not notice that a child of
// fork() lacks them.
void require_storage_threads() {
  static const HomeProcess first_user;
  if (first_user.is_parent())
    throw StartError(
        "a gateway with storage cannot start after fork() if the parent has had one: start this "
        "process with exec, or fork before the first gateway");
}

GatewayOptions with_stored_settings(const NodeCore& node, GatewayOptions options) {
  options.storage = node::with_attached_storage(node.data_directory(), options.storage);
  for (std::string* path : {&options.credentials_file, &options.certificate_file, &options.key_file,
                            &options.sns.http_ca_file})
    files::make_absolute(*path);
  for (BridgeTokenFile& token : options.bridge_token_files) files::make_absolute(token.file);
  return options;
}

// Other gateways cannot call one whose node is a client.
constexpr const char* sharing_needs_peer =
    "the gateway of a client has only local queues: to share queues through PostgreSQL or with "
    "--queue-scope ring, let the node join the ring, or use a daemon's gateway";

// Does nothing on a client. The mailbox is closed before its node is destroyed.
void tell_overlay(NodeCore& node, std::function<void(node::Overlay&)> tell) {
  if (!node.is_client())
    node.mailbox().post_always([&node, tell = std::move(tell)] { tell(node.overlay()); });
}

}  // namespace

GatewayCore::GatewayCore(std::shared_ptr<NodeCore> node, boost::asio::any_io_executor executor,
                         GatewayOptions options)
    : node_(std::move(node)),
      executor_(std::move(executor)),
      options_(with_stored_settings(*node_, std::move(options))) {
  const node::SignalGuard guard;
  if (const std::string problem = node::problem_with(options_); !problem.empty())
    throw StartError(problem);
  if (node_->is_client() &&
      (options_.storage.is_postgres() || options_.storage.scope == QueueScope::ring))
    throw StartError(sharing_needs_peer);
  if (const std::string problem = node::problem_with_host(options_, node_->options());
      !problem.empty())
    throw StartError(problem);
  try {
    queue::Md5::require();
    if (durable()) {
      require_storage_threads();
      backlog_mark_ = std::make_shared<BacklogMark>(node_->data_directory());
    }
    gateway::Credentials credentials = node::read_credentials(options_);
    warn_if_no_keys(credentials, options_);
    queues_ = std::make_unique<node::QueueBackend>(node_, executor_, options_);
    const auto pause = node_->is_client() ? nullptr : std::make_shared<PublishPause>(node_);
    topics_ = std::make_unique<node::TopicRuntime>(options_, *queues_, NodeRef(node_, executor_),
                                                   node_->identity().cluster);
    make_topics_ = topics_->extensions();
    if (!queues_->is_clustered()) start_local_queues();
    gateway::HttpOptions http = node::to_http_options(options_);
    http.connections_max = node::fit_connection_limit(http.connections_max, http.threads);
    server_ = std::make_unique<gateway::HttpServer>(std::move(http),
                                                    node::to_front_options(options_), *queues_);
    server_->set_credentials(std::move(credentials));
    topics_->start_deliveries(default_place().origin);
    const std::lock_guard before_a_late_database(attach_mutex_);
    if (queues_->is_clustered())
      start_cluster(pause);
    else
      start_local_bridges(pause);
    if (durable() && !node_->is_client())
      durable_groups_ = std::make_unique<node::DurableStorage>(*node_, *queues_);
    start_health();
    announce_url(default_place().origin);
  } catch (const StartError&) {
    throw;
  } catch (const std::exception& error) {
    throw StartError(error.what());
  }
}

GatewayCore::~GatewayCore() {
  const node::SignalGuard guard;
  health_->close();
  tell_overlay(*node_, [](node::Overlay& overlay) { overlay.set_gateway_probe({}); });
  announce_url({});
  stop_bridges();
  { const std::lock_guard attach_has_ended(attach_mutex_); }
  const std::uint64_t refused_by_gateway = shared().refusals.count();
  server_.reset();
  durable_groups_.reset();
  topics_.reset();
  queues_->stop();
  // An application's node may go on without its gateway.
  if (!routing::is_daemon_process) admit_publishes(*node_);
  const auto counted = queues_->queue_counters();
  log::info("queues: {} commands were applied in {} batches; {} requests were refused",
            counted.host.commands, counted.host.batches,
            counted.host.refused + counted.refused + refused_by_gateway);
}

node::Extensions GatewayCore::make_extensions(gateway::Service& local,
                                              const node::QueueBackend::Site& site) {
  node::Extensions extensions = make_topics_(local);
  if (queues_->is_clustered())
    extensions[ClusterBridges::extension] = cluster_bridges_->make_extension(local);
  else
    extensions[routing::storage_extension] = node::make_local_storage(local, node_->self().name);
  if (node_->is_client()) return extensions;
  extensions[node::DurableStorage::extension] = node::DurableStorage::make_extension(
      *node_, *queues_, local,
      {site.pool.empty() ? placement::embedded_partition(node_->self().name).pool : site.pool,
       site.has_lease});
  return extensions;
}

void GatewayCore::start_health() {
  health_ = std::make_shared<node::GatewayHealth>(
      NodeRef(node_, executor_),
      node::GatewayHealth::Sources{
          *queues_, [this] { return bridges(); }, node_->self().name, options_.default_account,
          options_.storage.scope == QueueScope::local, node::shared_settings(options_),
          std::bind_front(&GatewayCore::counters, this),
          std::bind_front(&GatewayCore::measure_logs, this),
          std::bind_front(&GatewayCore::measure_topics, this)});
  const bool is_private = !node_->data_directory().empty() && !queues_->is_clustered();
  tell_overlay(*node_, [health = health_, is_private](node::Overlay& overlay) {
    overlay.set_gateway_probe(health);
    if (is_private) overlay.announce_private_store();
  });
}

void GatewayCore::announce_url(std::string url) const {
  tell_overlay(*node_, [url = std::move(url)](node::Overlay& overlay) {
    overlay.census().set_gateway_url(url);
  });
}

void GatewayCore::measure_logs(std::function<void(node::LogUsage)> done) const {
  tell_overlay(*node_, [done = std::move(done)](node::Overlay& overlay) {
    node::measure_logs(overlay.durable_peer().inventory, done);
  });
}

void GatewayCore::declare(gateway::Service& service) const {
  node::declare_queues(service, options_);
  node::declare_topics(service, options_);
}

gateway::Place GatewayCore::default_place() {
  return shared().options.local_place(options_.default_region, options_.default_account, url());
}

void GatewayCore::start_local_queues() {
  routing::ClusterHooks hooks;
  hooks.declare = std::bind_front(&GatewayCore::declare, this);
  queues_->start(std::bind_front(&GatewayCore::make_extensions, this), std::move(hooks));
}

void GatewayCore::start_local_bridges(const std::shared_ptr<PublishPause>& pause) {
  const std::string& cluster = node_->identity().cluster;
  local_bridges_ =
      std::make_shared<Bridges>(NodeRef(node_, executor_), executor_, *queues_->embedded(),
                                default_place(), cluster, backlog_mark_, node_->is_client());
  local_bridges_->set_tokens(node::read_bridge_tokens(options_.bridge_token_files, cluster));
  const auto known = node::call_and_wait(*queues_, options_.default_account, queue::ListBridges{});
  if (known.has_error()) throw StartError("the bridges cannot be read: " + known.error().message);
  local_bridges_->start(pause, get<queue::ListBridgesResult>(*known).bridges);
}

// Declaring may need other gateways, so it goes on in the background.
void GatewayCore::start_cluster(const std::shared_ptr<PublishPause>& pause) {
  for (const std::string& problem : {node::problem_with_declared_queues(options_, true),
                                     node::problem_with_declared_topics(options_, true)})
    if (!problem.empty()) throw StartError(problem);
  const std::string& cluster = node_->identity().cluster;
  cluster_bridges_ = std::make_shared<ClusterBridges>(
      NodeRef(node_, executor_), executor_, *queues_, default_place(), cluster, backlog_mark_);
  cluster_bridges_->set_tokens(node::read_bridge_tokens(options_.bridge_token_files, cluster));
  cluster_bridges_->share(pause);
  routing::ClusterHooks hooks = cluster_hooks();
  hooks.found_database = [this] {
    const std::lock_guard attaching(attach_mutex_);
    if (!stopping_ && durable_groups_) durable_groups_->announce();
  };
  hooks.declare = std::bind_front(&GatewayCore::declare, this);
  queues_->start(std::bind_front(&GatewayCore::make_extensions, this), std::move(hooks));
  if (!options_.storage.is_postgres() || queues_->awaits_database()) return;
  // A listing returns once all partitions are open, or after the usual wait for them.
  queues_->call(
      queue::Caller::local_root(options_.default_account), queue::ListBridges{},
      routing::make_call([held = pause](const queue::Outcome&) mutable { held.reset(); }));
}

routing::ClusterHooks GatewayCore::cluster_hooks() {
  routing::ClusterHooks hooks;
  hooks.attach = std::bind_front(&GatewayCore::attach_storage, this);
  hooks.declare = [](gateway::Service& /*service*/) {};
  hooks.tick = [bridges = cluster_bridges_] { bridges->reconcile(); };
  hooks.migrated = [bridges = cluster_bridges_, &router = *queues_](const queue::QueueName& name) {
    bridges->reconcile_at(name);
    // Any request makes a topic's new partition load it and resume its deliveries.
    if (topic::topic_of_queue(name))
      router.call(queue::Caller::local_root(name.account),
                  topic::internal_call("GetTopicStats", name),
                  routing::make_call([](const queue::Outcome&) {}));
  };
  return hooks;
}

// Everything that can fail comes first, so that a failure leaves the gateway as it was.
void GatewayCore::attach_storage(const routing::AttachRequest& request) {
  const std::lock_guard attaching(attach_mutex_);
  if (stopping_) throw StartError("The gateway is shutting down.");
  if (queues_->definition_copies()) throw routing::CommandFailed("A database is already attached.");
  if (node_->data_directory().empty())
    throw routing::CommandFailed(
        "This gateway has no data directory in which to remember the database. Restart it with "
        "--storage URL.");
  GatewayOptions options = options_;
  options.storage.url = request.url;
  options.storage.allow_unreplicated |= request.allow_unreplicated;
  if (request.partitions != 0) options.storage.partitions = request.partitions;
  auto cluster = std::make_unique<routing::Cluster>(
      node_, executor_, options, node::to_limits(options), routing::IfAway::fail);
  node::save_attached_storage(node_->data_directory(), options.storage);
  queues_->attach(std::move(cluster), cluster_hooks());
  durable_groups_->announce();
  // A listing returns once all partitions have owners, or after the usual wait for them.
  node::call_and_wait(*queues_, options_.default_account, queue::ListBridges{});
  log::info("attached the database {}", request.url);
}

std::shared_ptr<BridgeSet> GatewayCore::bridges() const {
  if (cluster_bridges_) return cluster_bridges_;
  return local_bridges_;
}

std::string GatewayCore::url() const {
  Endpoint address = node::reachable_address(server_->endpoint(), node_->self().addresses);
  if (tls()) address.host = tls()->url_host(server_->endpoint().host, address.host);
  return (tls() ? "https://" : "http://") + format_endpoint(address);
}

const gateway::TlsContext* GatewayCore::tls() const { return server_->tls(); }

std::string GatewayCore::backup_omission() const {
  if (!queues_->is_clustered()) return {};
  if (options_.storage.is_postgres() || queues_->definition_copies() != nullptr)
    return "The copy does not contain the queues, topics, bridges and durable groups that are "
           "stored in PostgreSQL. Back up the database of each pool with PostgreSQL's tools.";
  if (queues_->facts().pools.size() <= 1) return {};
  return "The copy does not contain the queues and topics that other gateways store. Back up each "
         "gateway.";
}

gateway::Shared& GatewayCore::shared() noexcept { return server_->shared(); }

bool GatewayCore::durable() const {
  return options_.storage.is_postgres() || !node_->data_directory().empty();
}

void GatewayCore::reload_credentials() {
  try {
    node::BridgeTokens tokens =
        node::read_bridge_tokens(options_.bridge_token_files, node_->identity().cluster);
    const gateway::Credentials credentials = node::read_credentials(options_);
    server_->set_credentials(credentials);
    warn_if_no_keys(credentials, options_);
    if (!options_.credentials_file.empty())
      log::info("loaded the credentials in {}: {} key{}", options_.credentials_file,
                credentials.size(), credentials.size() == 1 ? "" : "s");
    bridges()->set_tokens(std::move(tokens));
  } catch (const std::exception& error) {
    throw StartError(error.what());
  }
}

void GatewayCore::reload_certificate() {
  std::string problems;
  try {
    server_->reload_certificate();
    if (!options_.certificate_file.empty())
      log::info("reloaded the certificate in {}", options_.certificate_file);
  } catch (const std::exception& error) {
    problems = error.what();
  }
  try {
    if (topics_) topics_->reload_certificates();
  } catch (const std::exception& error) {
    problems.append(problems.empty() ? "" : "; ").append(error.what());
  }
  if (!problems.empty()) throw StartError(problems);
}

CertificateTerm GatewayCore::certificate_term() const {
  return tls() ? tls()->term() : CertificateTerm();
}

}  // namespace canopy::detail
