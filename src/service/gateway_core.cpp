#include "service/gateway_core.hpp"

#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/option_value.hpp"
#include "gateway/http_server.hpp"
#include "gateway/queue_url.hpp"
#include "net/log.hpp"
#include "node/node_core.hpp"
#include "queue/api/md5.hpp"
#include "routing/request.hpp"
#include "runtime/file_limit.hpp"
#include "runtime/signal_guard.hpp"
#include "service/blocking_call.hpp"
#include "service/cluster_bridges.hpp"
#include "service/declared_queues.hpp"
#include "service/declared_topics.hpp"
#include "service/gateway_options.hpp"
#include "service/storage_calls.hpp"
#include "topic/api/call.hpp"

namespace canopy::detail {

namespace {

void warn_if_no_keys(const gateway::Credentials& credentials, const GatewayOptions& options) {
  if (credentials.empty() && !options.allow_anonymous)
    log::warn(
        "the gateway has no access key, so it will refuse every request: use --credentials or "
        "--allow-anonymous");
}

}  // namespace

GatewayCore::GatewayCore(std::shared_ptr<NodeCore> node, boost::asio::any_io_executor executor,
                         GatewayOptions options)
    : node_(std::move(node)), options_(std::move(options)) {
  const node::SignalGuard guard;
  if (const std::string problem = node::problem_with(options_); !problem.empty())
    throw StartError(problem);
  try {
    queue::Md5::require();
    gateway::Credentials credentials = node::read_credentials(options_);
    warn_if_no_keys(credentials, options_);
    queues_ = std::make_unique<node::QueueBackend>(node_, executor, options_);
    topics_ = std::make_unique<node::TopicRuntime>(
        options_, queues_->service(), NodeRef(node_, executor), node_->identity().cluster);
    make_topics_ = topics_->extensions();
    if (!queues_->is_clustered()) start_local_queues();
    gateway::HttpOptions http = node::to_http_options(options_);
    http.connections_max = node::fit_connection_limit(http.connections_max, http.threads);
    server_ = std::make_unique<gateway::HttpServer>(
        std::move(http), node::to_front_options(options_), queues_->service());
    server_->set_credentials(std::move(credentials));
    topics_->start_deliveries(default_place().origin);
    if (queues_->is_clustered())
      start_cluster(executor);
    else
      start_local_bridges(executor);
    if (durable()) durable_groups_ = std::make_unique<node::DurableStorage>(*node_, *queues_);
  } catch (const StartError&) {
    throw;
  } catch (const std::exception& error) {
    throw StartError(error.what());
  }
}

GatewayCore::~GatewayCore() {
  bridges_->stop();
  const std::uint64_t refused_by_gateway = shared().refusals.count();
  server_.reset();
  durable_groups_.reset();
  topics_.reset();
  queues_->stop();
  const auto counted = queues_->queue_counters();
  log::info("queues: {} commands were applied in {} batches; {} requests were refused",
            counted.host.commands, counted.host.batches,
            counted.host.refused + counted.refused + refused_by_gateway);
}

node::Extensions GatewayCore::make_extensions(gateway::Service& local) {
  node::Extensions extensions = make_topics_(local);
  if (queues_->is_clustered())
    extensions[ClusterBridges::extension] =
        static_cast<ClusterBridges&>(*bridges_).make_extension(local);
  else
    extensions[routing::storage_extension] = node::make_local_storage(local, node_->self().name);
  extensions[node::DurableStorage::extension] =
      node::DurableStorage::make_extension(*node_, *queues_, local);
  return extensions;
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

void GatewayCore::start_local_bridges(const boost::asio::any_io_executor& executor) {
  const std::string& cluster = node_->identity().cluster;
  const auto bridges = std::make_shared<Bridges>(NodeRef(node_, executor), executor,
                                                 queues_->service(), default_place(), cluster);
  bridges->set_tokens(node::read_bridge_tokens(options_.bridge_token_files, cluster));
  const auto known =
      node::call_and_wait(queues_->service(), options_.default_account, queue::ListBridges{});
  if (known.has_error()) throw StartError("the bridges cannot be read: " + known.error().message);
  bridges->resume(std::get<queue::ListBridgesResult>(*known).bridges);
  bridges_ = bridges;
}

// Declaring may need other gateways, so it goes on in the background.
void GatewayCore::start_cluster(const boost::asio::any_io_executor& executor) {
  for (const std::string& problem : {node::problem_with_declared_queues(options_, true),
                                     node::problem_with_declared_topics(options_, true)})
    if (!problem.empty()) throw StartError(problem);
  const std::string& cluster = node_->identity().cluster;
  const auto bridges = std::make_shared<ClusterBridges>(
      NodeRef(node_, executor), executor, queues_->service(), default_place(), cluster);
  bridges->set_tokens(node::read_bridge_tokens(options_.bridge_token_files, cluster));
  bridges_ = bridges;
  routing::ClusterHooks hooks;
  hooks.declare = std::bind_front(&GatewayCore::declare, this);
  hooks.tick = [bridges] { bridges->reconcile(); };
  hooks.migrated = [bridges, &router = queues_->service()](const queue::QueueName& name) {
    bridges->reconcile_at(name);
    // Any request makes a topic's new partition load it and resume its deliveries.
    if (topic::topic_of_queue(name))
      router.call(queue::Caller::local_root(name.account),
                  topic::internal_call("GetTopicStats", name),
                  routing::make_call([](const queue::Outcome&) {}));
  };
  queues_->start(std::bind_front(&GatewayCore::make_extensions, this), std::move(hooks));
}

std::string GatewayCore::url() const {
  return fmt::format("{}://{}", options_.certificate_file.empty() ? "http" : "https",
                     format_endpoint(server_->endpoint()));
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
    bridges_->set_tokens(std::move(tokens));
  } catch (const std::exception& error) {
    throw StartError(error.what());
  }
}

void GatewayCore::reload_certificate() {
  try {
    server_->reload_certificate();
  } catch (const std::exception& error) {
    throw StartError(error.what());
  }
  if (!options_.certificate_file.empty())
    log::info("reloaded the certificate in {}", options_.certificate_file);
}

bool GatewayCore::drain(std::chrono::milliseconds time_max) {
  bridges_->stop();
  return server_->drain(time_max);
}

}  // namespace canopy::detail

namespace canopy {

Gateway::Gateway(Node& node, GatewayOptions options)
    : core_(std::make_unique<detail::GatewayCore>(node.core_, node.get_executor(),
                                                  std::move(options))) {}

Gateway::~Gateway() = default;

std::string Gateway::url() const { return core_->url(); }
bool Gateway::durable() const { return core_->durable(); }
std::string Gateway::problem() const { return core_->problem(); }
void Gateway::reload_credentials() { core_->reload_credentials(); }
void Gateway::reload_certificate() { core_->reload_certificate(); }
bool Gateway::drain(std::chrono::milliseconds time_max) { return core_->drain(time_max); }

BridgeCounts Gateway::bridge_counts() const { return core_->bridges()->counted(); }
std::vector<Counter> Gateway::counters() const { return core_->counters(); }
std::shared_ptr<detail::BridgeSet> Gateway::bridges() const { return core_->bridges(); }

void Gateway::start_add(const std::shared_ptr<detail::BridgeSet>& bridges, GroupName group,
                        const std::string& queue, detail::Completion<BridgeInfo> done) {
  bridges->add(std::move(group), queue, std::move(done));
}

void Gateway::start_remove(const std::shared_ptr<detail::BridgeSet>& bridges, GroupName group,
                           const std::string& queue, detail::Completion<> done) {
  bridges->remove(std::move(group), queue, std::move(done));
}

void Gateway::start_list(const std::shared_ptr<detail::BridgeSet>& bridges,
                         detail::Completion<std::vector<BridgeInfo>> done) {
  bridges->list(std::move(done));
}

}  // namespace canopy
