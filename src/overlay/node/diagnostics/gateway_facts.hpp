// What a gateway contributes to the assessment of its daemon.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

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
  std::string identity = {};  // equal for gateways that share their queues
};

struct GatewayFacts {
  std::string problem = {};  // why it is not ready
  std::string startup_error = {};
  std::vector<PoolFacts> pools = {};
  std::vector<std::string> twins = {};  // queues that exist both in its own store and elsewhere
  StoragePlace place = {};
  std::vector<StoragePlace> other_places = {};  // of the gateways that disagree with it
  // Descriptions of what fails.
  std::vector<std::string> bridges = {};
  std::vector<std::string> subscriptions = {};
  std::vector<std::string> dead_letter_queues = {};
  bool too_many_queues = false;  // to check their dead-letter queues
};

// Called on the overlay's thread. No function blocks.
class GatewayProbe {
 public:
  virtual ~GatewayProbe() = default;

  virtual GatewayFacts facts() = 0;
  // Renews the facts that need calls to the storage. Calls `done` at most once, on any thread.
  virtual void examine(std::function<void()> done) = 0;
  // Called once a second while the node is in the ring.
  virtual void tick() = 0;
};

}  // namespace canopy::node
