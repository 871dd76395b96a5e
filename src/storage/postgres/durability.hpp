// Proves that a commit is as durable as the gateway demands. Functions throw Error.
#pragma once

#include "storage/postgres/connection.hpp"

namespace canopy::postgres {

enum class Durability : std::uint8_t {
  none,     // whatever the server does
  disk,     // synced to the server's disk, which is replicated by other means
  standby,  // also on a synchronous standby
};

inline constexpr const char* standby_names_remedy =
    "Name the standbys, as in synchronous_standby_names = 'ANY 1 (db1, db2, db3)'.";

// Throws SetupError if the server's settings cannot provide it.
void check_durability(Connection& connection, Durability durability);

// The server also ends a commit's wait when synchronous replication is switched off, or when a
// client that is no standby confirms it. Each commit is therefore followed by a cheap query that
// reveals any change of the settings or the replication clients. One thread.
class CommitGuard {
 public:
  explicit CommitGuard(Durability durability) : durability_(durability) {}

  // Examines the server and commits a write, which shows that all earlier ones are durable.
  void prove(Connection& connection);
  // Returns only if the statement's writes are durable. Call prove() on a new connection first.
  Rows commit(Connection& connection, std::string_view sql, const Parameters& parameters);

  // A risk in the server's settings that does not stop the gateway; empty if there is none.
  const std::string& warning() const { return warning_; }

 private:
  void examine_replication(Connection& connection);

  const Durability durability_;
  std::string examined_;  // the server's state at the last proof
  std::string warning_;
};

}  // namespace canopy::postgres
