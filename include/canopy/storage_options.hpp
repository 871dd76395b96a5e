// Where a gateway keeps its queues, and which gateways serve them.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

namespace canopy {

enum class QueueScope : std::uint8_t {
  automatic,  // ring in canopyd or with PostgreSQL, and local otherwise
  local,      // only the gateway that stores a queue serves it
  ring,       // every gateway of the ring serves every queue
};

// With a scope other than local, start the node and keep its executor running: gateways reach
// each other through it.
struct StorageOptions {
  // "embedded", or a libpq URL such as "postgresql://h1,h2,h3/canopy".
  std::string url = "embedded";
  // Accepts a server without synchronous replication or fsync.
  bool allow_unreplicated = false;
  // Partitions can be added, but not removed. 0 keeps those of the database, or creates 8.
  std::uint32_t partitions = 0;
  // How long an owner may be silent before another gateway takes over its partitions.
  std::chrono::microseconds lease = std::chrono::milliseconds(1500);
  // The gateway owns no partitions.
  bool forward_only = false;
  QueueScope scope = QueueScope::automatic;
  // Accepts a server without synchronous standbys, because its disk is replicated. It needs fsync.
  bool replicated_disk = false;
  // Declares that the disk or the database is encrypted, which Canopy cannot check. Otherwise a
  // gateway that checks keys refuses the encryption attributes of queues and topics.
  bool encrypted = false;

  bool is_postgres() const { return url != "embedded"; }
};

}  // namespace canopy
