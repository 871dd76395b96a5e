// What a gateway contributes to the assessment of its daemon.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/diagnostics/shared_settings.hpp"

namespace canopy::node {

struct PoolFacts {
  std::string name = {};
  bool is_embedded = false;
  std::string problem = {};  // of its database
  std::string warning = {};  // about its database's settings, with the remedy below
  std::string warning_remedy = {};
  std::size_t partitions = 0;
  std::size_t troubled = 0;            // partitions that have a problem
  std::string partition_problem = {};  // of the first of them
  std::string halted = {};             // why a partition is halted
};

// Where a gateway keeps its queues. Gateways exchange it as base/codec/archive.hpp packs it.
struct StoragePlace {
  enum class Kind : std::uint8_t { local, ring, database };

  std::string gateway = {};
  Kind kind = Kind::local;
  std::string identity = {};                    // equal for gateways that share their queues
  std::optional<SharedSettings> settings = {};  // unless its queues are local
};

struct GatewayFacts {
  std::string problem = {};  // why it is not ready
  std::string startup_error = {};
  std::vector<PoolFacts> pools = {};
  std::vector<std::string> twins = {};  // queues that exist both in its own store and elsewhere
  std::vector<std::string> lost_stores = {};  // descriptions of other gateways' missing queues
  StoragePlace place = {};
  std::vector<StoragePlace> other_places = {};          // of the gateways that disagree with it
  std::map<std::string, SharedSettings> partners = {};  // the gateways that share its queues
  // Descriptions of what fails.
  std::vector<std::string> bridges = {};
  std::vector<std::string> subscriptions = {};
  std::vector<std::string> dead_letter_queues = {};
  bool too_many_queues = false;         // to check their dead-letter queues
  bool too_many_subscriptions = false;  // to check their queues
  std::vector<std::string> dead_letters = {};
  std::vector<std::string> old_messages = {};
  std::vector<std::string> lagging_consumers = {};
  std::vector<std::string> overtaken_consumers = {};  // whose unread messages are gone
  std::map<std::string, std::string> affected = {};  // bridges and topics, by the counter of losses
  // How far the storage's clock is behind the system clock. It is negative if it is ahead.
  std::chrono::milliseconds clock_lag = {};
};

// Called on the overlay's thread. No function blocks.
class GatewayProbe {
 public:
  virtual ~GatewayProbe() = default;

  virtual GatewayFacts facts() = 0;
  virtual std::vector<Counter> counters() = 0;
  // Renews the facts that need calls to the storage. Calls `done` at most once, on any thread.
  virtual void examine(std::function<void()> done) = 0;
  // Called once a second while the node is in the ring.
  virtual void tick() = 0;
};

}  // namespace canopy::node
