// The tables of a pool, in the schema "canopy". Functions throw Error.
#pragma once

#include "postgres/connection.hpp"

namespace canopy::postgres {

struct PoolIdentity {
  std::string uuid;
  std::string secret;  // authenticates calls between gateways
  std::uint32_t partitions = 0;
};

// Creates what is missing. Partitions are only ever added; 0 keeps those that exist, or makes 8.
PoolIdentity create_schema(Connection& connection, std::uint32_t partitions,
                           bool allow_unreplicated);

// Checks the schema's version, the role's privileges and the server's durability settings.
PoolIdentity check_schema(Connection& connection, bool allow_unreplicated);

void check_durability(Connection& connection, bool allow_unreplicated);

}  // namespace canopy::postgres
