// The objects that make up routing in one gateway, for those that coordinate them.
#pragma once

#include "gateway/cluster/placement_group.hpp"
#include "gateway/cluster/storage_health.hpp"
#include "storage/dispatch/catalogue.hpp"
#include "storage/dispatch/migrator.hpp"
#include "storage/dispatch/pool_set.hpp"
#include "storage/dispatch/ring_directory.hpp"
#include "storage/dispatch/thread_loop.hpp"
#include "storage/postgres/catalogue_tables.hpp"

namespace canopy::routing {

struct ClusterParts {
  Directory& directory() { return catalogue ? static_cast<Directory&>(*catalogue) : *ring; }

  GatewayAddress self;
  ThreadLoop loop;
  LocalPartitions local{loop};
  std::optional<Forwarder> forwarder;
  std::optional<Dispatcher> dispatcher;
  std::optional<RingDirectory> ring;  // without PostgreSQL; with it, the next three
  std::optional<postgres::CatalogueTables> tables;
  std::optional<PoolSet> pools;
  std::optional<Catalogue> catalogue;
  std::optional<Locator> locator;
  std::optional<PlacementGroup> group;
  std::optional<Migrator> migrator;
  StorageHealth health{*this};
};

}  // namespace canopy::routing
