#include "gateway/queue_backend.hpp"

#include "gateway/durable/layout.hpp"
#include "gateway/gateway_options.hpp"
#include "gateway/storage_settings.hpp"
#include "io/entropy.hpp"
#include "node/node_core.hpp"
#include "storage/dispatch/request.hpp"
#include "storage/partition/blocking_call.hpp"
#include "storage/queue/format/partition_ops.hpp"

namespace canopy::node {

namespace {

// Bits of an incarnation that QueueHost needs for itself.
constexpr unsigned incarnation_shift = 16;
// These bound the work of a takeover.
constexpr std::uint64_t remote_flush_bytes = std::uint64_t{8} << 20;
constexpr std::size_t remote_load_bytes_max = std::size_t{32} << 20;

QueueServiceOptions with_fresh_secrets(QueueServiceOptions options) {
  for (char& byte : options.host.machine.fresh_key) byte = static_cast<char>(system_entropy());
  options.host.machine.seed = system_entropy();
  return options;
}

QueueServiceOptions service_options(const detail::NodeCore& node, const GatewayOptions& options) {
  QueueServiceOptions service;
  service.directory = node.data_directory();
  // The embedded store is this peer's, whatever cluster it is in.
  service.owner = {{}, node.identity().store};
  service.memory_bytes = options.storage_memory_bytes;
  service.stored_bytes_max = options.queues_in_memory_bytes_max;
  service.request_bytes_max = options.waiting_bytes_max;
  queue::MachineConfig& machine = service.host.machine;
  machine.limits = to_limits(options);
  machine.origin = {node.identity().id.high64(), node.identity().incarnation << incarnation_shift};
  machine.cell = machine.origin.peer;
  machine.clustered = is_clustered(options);
  machine.sharding = options.storage.is_postgres();
  service.host.create_on_first_use = options.create_on_first_use && !machine.clustered;
  return service;
}

void add_totals(QueueService::Counters& sum, const QueueService::Counters& more) {
  sum.log_ends_discarded += more.log_ends_discarded;
  sum.clock_steps += more.clock_steps;
  sum.host.batches += more.host.batches;
  sum.host.commands += more.host.commands;
  sum.host.refused += more.host.refused;
  sum.host.restarts += more.host.restarts;
  sum.host.discards += more.host.discards;
  sum.machine.in_flight_limited += more.machine.in_flight_limited;
  sum.machine.redeliveries_limited += more.machine.redeliveries_limited;
  sum.machine.retries += more.machine.retries;
  sum.machine.waiters_refused += more.machine.waiters_refused;
  sum.refused += more.refused;
}

}  // namespace

QueueBackend::QueueBackend(const std::shared_ptr<detail::NodeCore>& node,
                           const boost::asio::any_io_executor& executor,
                           const GatewayOptions& options)
    : options_(service_options(*node, options)),
      creates_on_first_use_(options.create_on_first_use) {
  const queue::MachineConfig& machine = options_.host.machine;
  if (machine.clustered) {
    clusters_.push_back(std::make_unique<routing::Cluster>(node, executor, options, machine.limits,
                                                           routing::IfAway::wait));
    cluster_ = clusters_.back().get();
  }
  if (!options.storage.is_postgres() || !options_.directory.empty())
    embedded_ = std::make_unique<Partition>(with_fresh_secrets(options_));
}

void QueueBackend::stop() {
  for (const auto& cluster : clusters_) cluster->stop();
}

void QueueBackend::start(MakePoolExtensions make_extensions, routing::ClusterHooks hooks) {
  make_extensions_ = std::move(make_extensions);
  if (embedded_) embedded_->start([this](Service& local) { return make_extensions_(local, {}); });
  if (!cluster_) return hooks.declare(*embedded_);
  start_cluster(std::move(hooks));
}

void QueueBackend::attach(std::unique_ptr<routing::Cluster> cluster, routing::ClusterHooks hooks) {
  options_.host.machine.sharding = true;
  routing::Cluster* former = cluster_.exchange(cluster.get());
  clusters_.push_back(std::move(cluster));
  embedded_->queues().join_cluster();
  former->retire();
  // This logged operation changes nothing. Once it is applied, so are the former cluster's calls,
  // and the catalogue cannot miss a queue that one of them created.
  call_and_wait(*embedded_, {}, queue::op::call({}, queue::op::Seal{false}));
  start_cluster(std::move(hooks));
}

void QueueBackend::start_cluster(routing::ClusterHooks hooks) {
  hooks.embedded = embedded_.get();
  hooks.embedded_version = [this] { return embedded_->queues().counters().machine.name_changes; };
  hooks.open_partition = std::bind_front(&QueueBackend::open_partition, this);
  cluster_.load()->start(std::move(hooks));
}

gateway::Service& QueueBackend::next() const {
  if (routing::Cluster* cluster = cluster_) return *cluster;
  return *embedded_;
}

// The router's thread would cost a lone gateway a fifth of its throughput.
bool QueueBackend::needs_no_routing(const queue::Action& action) const {
  using namespace queue;
  const routing::Cluster* cluster = cluster_;
  if (cluster == nullptr || !cluster->has_only_own_store()) return false;
  if (const auto* call = get_if<ExtensionCall>(&action))
    return call->queue.region == durable::region && !call->creates &&
           call->extension != routing::storage_extension;
  return !creates_on_first_use_ && routing::holds_any<SendMessage, SendMessageBatch, ReceiveMessage,
                                                      DeleteMessage, DeleteMessageBatch>(action);
}

void QueueBackend::call(queue::Caller caller, queue::Action action,
                        std::shared_ptr<gateway::Call> call) {
  Service& service = needs_no_routing(action) ? *embedded_ : next();
  service.call(std::move(caller), std::move(action), std::move(call));
}

void QueueBackend::call_all(std::vector<gateway::Ask>& asks) {
  const bool is_direct = std::ranges::all_of(
      asks, [this](const gateway::Ask& ask) { return needs_no_routing(ask.action); });
  (is_direct ? *embedded_ : next()).call_all(asks);
}

void QueueBackend::cancelled(const std::shared_ptr<gateway::Call>& call) {
  next().cancelled(call);
  if (embedded_ && is_clustered()) embedded_->cancelled(call);  // it may not have been routed
}

void QueueBackend::give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) {
  next().give_back(std::move(queue), std::move(receipt_handles));
}

// The cluster learns of the embedded store's problem only at its next review.
std::string QueueBackend::problem() const {
  const std::string own = embedded_ ? embedded_->problem() : "";
  return own.empty() ? next().problem() : own;
}

std::shared_ptr<Partition> QueueBackend::open_partition(const std::string& pool,
                                                        std::uint64_t epoch,
                                                        routing::OpenStore open,
                                                        routing::RoomProblem room,
                                                        std::function<bool()> has_lease) {
  QueueServiceOptions options = with_fresh_secrets(options_);
  options.directory.clear();
  options.open_remote = std::move(open);
  options.remote_room_problem = std::move(room);
  options.host.flush_bytes = remote_flush_bytes;
  options.host.machine.limits.load_bytes_max = remote_load_bytes_max;
  options.host.machine.origin.incarnation = epoch << incarnation_shift;
  auto partition = std::make_unique<Partition>(options);
  const Site site{pool, std::move(has_lease)};
  partition->start([&](Service& local) { return make_extensions_(local, site); });
  const std::lock_guard lock(mutex_);
  owned_.insert(partition.get());
  return {partition.release(), [this](Partition* closing) {
            const std::unique_ptr<Partition> last(closing);
            const std::lock_guard counting(mutex_);
            owned_.erase(closing);
            add_totals(closed_, closing->queues().counters());
          }};
}

GatewayFacts QueueBackend::facts() const {
  GatewayFacts facts = is_clustered() ? cluster_.load()->facts() : GatewayFacts();
  facts.problem = problem();
  if (embedded_) facts.clock_lag = embedded_->clock()->lag();
  const std::lock_guard lock(mutex_);
  for (const Partition* partition : owned_) {
    const std::chrono::milliseconds lag = partition->clock()->lag();
    if (std::chrono::abs(lag) > std::chrono::abs(facts.clock_lag)) facts.clock_lag = lag;
  }
  return facts;
}

QueueService::Counters QueueBackend::queue_counters() const {
  const std::lock_guard lock(mutex_);
  QueueService::Counters sum = closed_;
  if (embedded_) add_totals(sum, embedded_->queues().counters());
  for (Partition* partition : owned_) add_totals(sum, partition->queues().counters());
  return sum;
}

}  // namespace canopy::node
