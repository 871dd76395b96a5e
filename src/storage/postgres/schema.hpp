// The tables of a pool, in the schema "canopy". Functions throw Error.
#pragma once

#include "storage/postgres/database.hpp"
#include "storage/postgres/durability.hpp"

namespace canopy::postgres {

// Stored in canopy.meta.format. Raise it when gateways store something that those of the previous
// version cannot read.
inline constexpr std::uint64_t schema_version = 2;

struct PoolIdentity {
  std::string uuid;
  std::string secret;  // authenticates calls between gateways
  std::uint32_t partitions = 0;
};

// Finds the primary, creates what is missing there and upgrades the schema. Partitions are only
// ever added; 0 keeps those that exist, or makes 8.
PoolIdentity prepare_database(Database& database, std::uint32_t partitions, Durability durability);

// Checks the role's privileges, the server's durability settings, and that the schema's version is
// not higher than this gateway's.
PoolIdentity check_schema(Connection& connection, Durability durability);

// Raises a lower version to this gateway's. While a gateway of the lower version is connected, it
// changes nothing and throws an Error that is worth retrying.
void upgrade_schema(Connection& connection);

// Adds the reserves and the record of epochs if the database lacks them.
// Returns why the role cannot; a pool works without them.
std::string add_safeguards(Connection& connection);

}  // namespace canopy::postgres
