// The tables of a pool, in the schema "canopy". Functions throw Error.
#pragma once

#include "storage/postgres/database.hpp"
#include "storage/postgres/durability.hpp"

namespace canopy::postgres {

struct PoolIdentity {
  std::string uuid;
  std::string secret;  // authenticates calls between gateways
  std::uint32_t partitions = 0;
};

// Finds the primary and creates what is missing there. Partitions are only ever added; 0 keeps
// those that exist, or makes 8.
PoolIdentity prepare_database(Database& database, std::uint32_t partitions, Durability durability);

// Checks the schema's version, the role's privileges and the server's durability settings.
PoolIdentity check_schema(Connection& connection, Durability durability);

// Adds the reserves and the record of epochs if the database lacks them.
// Returns why the role cannot; a pool works without them.
std::string add_safeguards(Connection& connection);

}  // namespace canopy::postgres
