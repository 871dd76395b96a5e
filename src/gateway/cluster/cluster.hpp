// A gateway's part in serving the queues of a cluster: it assembles routing, connects it to the
// node and to PostgreSQL, and opens and closes the partitions that the gateway comes to own.
// Thread-safe, except for the constructor, start(), stop() and the destructor.
#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include <canopy/gateway.hpp>

#include "node/diagnostics/gateway_facts.hpp"
#include "storage/partition/partition.hpp"
#include "storage/queue/api/limits.hpp"
#include "storage/store/recovery.hpp"

namespace canopy::routing {

// The ExtensionCall of storage_commands.hpp.
inline constexpr const char* storage_extension = "storage";

using OpenStore = std::function<store::Opened(store::RocksOptions, store::LogEvents&, store::Post)>;

// Why a partition's database takes no new messages; empty if it does. Thread-safe.
using RoomProblem = std::function<std::string()>;

// What a starting gateway does if its database cannot be reached.
enum class IfAway : std::uint8_t { fail, wait };

class DefinitionCopies;

// The parameters of the command "attach". They add to the gateway's StorageOptions.
struct AttachRequest {
  std::string url;
  std::uint32_t partitions = 0;
  bool allow_unreplicated = false;
};
// Blocks until the gateway uses the database. Throws if it cannot.
using Attach = std::function<void(const AttachRequest&)>;

struct ClusterHooks {
  Attach attach;
  // Opens a partition in PostgreSQL, on a thread that also releases the result. May throw.
  std::function<std::shared_ptr<node::Partition>(const std::string& pool, std::uint64_t epoch,
                                                 OpenStore open, RoomProblem room,
                                                 std::function<bool()> has_lease)>
      open_partition;
  // The embedded store, if there is one, and a number that changes with its list of queues.
  gateway::Service* embedded = nullptr;
  std::function<std::uint64_t()> embedded_version;
  // Creates what the configuration declares. It is repeated while it throws, and clients wait.
  std::function<void(gateway::Service& service)> declare;
  // A database that was away at first has been found, so definition_copies() now exists.
  std::function<void()> found_database = [] {};
  // A migration that this gateway drove has ended. Must not block.
  std::function<void(const queue::QueueName& name)> migrated;
  // Called once a second. Must not block.
  std::function<void()> tick;
};

class Cluster final : public gateway::Service {
 public:
  // Creates or checks the database's schema. Throws StartError. If the gateway waits for its
  // database and that turns out to be unusable, it ends the node with the cause.
  Cluster(const std::shared_ptr<detail::NodeCore>& node,
          const boost::asio::any_io_executor& executor, const GatewayOptions& options,
          const queue::Limits& limits, IfAway if_away);
  ~Cluster() override;

  void start(ClusterHooks hooks);
  // Hands the partitions over. Later calls are accepted, but never answered.
  void stop();
  // Makes way for a cluster with a database: finishes the calls that it has, leaves the other
  // gateways, and lets go of the embedded store.
  void retire();

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override;
  void cancelled(const std::shared_ptr<gateway::Call>& call) override;
  void give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) override;
  std::string problem() const override;

  std::vector<Counter> counters() const;
  // Those about readiness, pools and twins.
  node::GatewayFacts facts() const;
  bool awaits_database() const;
  // Whether the cluster is ready, and has no store but this gateway's embedded one.
  bool has_only_own_store() const;
  // Null without PostgreSQL, and until the database has been found.
  DefinitionCopies* definition_copies() const;

 private:
  class Assembly;
  std::unique_ptr<Assembly> assembly_;
};

}  // namespace canopy::routing
