#include "routing/catalogue.hpp"

#include "net/log.hpp"

namespace canopy::routing {

namespace {

constexpr Duration catalogue_refresh_interval = std::chrono::milliseconds(500);

queue::Error catalogue_is_away() {
  return queue::not_executed_because("the catalogue's database is away");
}

}  // namespace

Catalogue::Catalogue(Loop& loop, Dispatcher& dispatcher, postgres::CatalogueTables& tables,
                     PartitionId embedded, Loop::Task refreshed)
    : loop_(loop),
      dispatcher_(dispatcher),
      tables_(tables),
      embedded_(std::move(embedded)),
      refreshed_(std::move(refreshed)),
      pools_(tables.pools()) {
  refresh();
}

void Catalogue::set_pools(placement::Pools pools) {
  pools_ = std::move(pools);
  refreshed_();
}

placement::Pools Catalogue::read_pools() {
  placement::Pools pools = tables_.pools();
  loop_.post([this, pools] { set_pools(pools); });
  return pools;
}

void Catalogue::refresh() {
  worker_.post([this] {
    try {
      read_pools();
      away_ = false;
    } catch (const postgres::Error&) {
      away_ = true;
    }
    loop_.post([this] { loop_.after(catalogue_refresh_interval, [this] { refresh(); }); });
  });
}

void Catalogue::query(std::function<Lookup()> statements, Found found) {
  if (away_) return found(catalogue_is_away());
  worker_.post([this, statements = std::move(statements), found = std::move(found)]() mutable {
    Lookup result = catalogue_is_away();
    try {
      if (!away_) result = statements();
    } catch (const postgres::Error& error) {
      log::warn("the catalogue is unavailable: {}", error.what());
      tables_.database().suspect_host();
      away_ = true;
    }
    loop_.post([result = std::move(result), found = std::move(found)] { found(result); });
  });
}

PartitionId Catalogue::fallback(const QueueName& name) const {
  return placement::partition_in(placement::first_pool,
                                 pools_.by_name.at(placement::first_pool).partitions, name);
}

void Catalogue::find(const QueueName& name, Found found) {
  if (twins_.contains(name)) return found(std::optional(Home{embedded_}));
  query([this, name] { return Lookup(tables_.find(name)); }, std::move(found));
}

void Catalogue::record(const QueueName& name, const Home& home) {
  if (twins_.contains(name)) {
    if (home.partition != embedded_) twins_.erase(name);
    return;
  }
  query([this, name, home] { return Lookup(std::optional(tables_.propose(name, home))); },
        [](const Lookup&) {});
}

void Catalogue::reserve(const QueueName& name, const placement::Penalties& penalties, Found found) {
  if (twins_.contains(name)) {
    // Once this gateway's twin is deleted, the name belongs to the other one.
    return search(dispatcher_, {embedded_}, name, [=, this](const Lookup& own) {
      if (!own || *own) return found(own);
      twins_.erase(name);
      reserve(name, penalties, found);
    });
  }
  const auto statements = [this, name, penalties]() -> Lookup {
    placement::Pools pools = read_pools();
    const auto chosen = pools.choose(name, penalties);
    if (!chosen) {
      if (auto entry = tables_.find(name)) return entry;
      return queue::unavailable_because("every pool has weight 0, so none accepts new queues");
    }
    const Home entry = tables_.propose(name, {*chosen});
    if (!pools.by_name[entry.partition.pool].removed) return std::optional(entry);
    tables_.erase(name, entry.partition.pool);
    return std::optional(tables_.propose(name, {*chosen}));
  };
  query(statements, [this, name, penalties, found = std::move(found)](const Lookup& entry) {
    if (!entry || pools_.accepts((*entry)->partition.pool, name.account)) return found(entry);
    reconsider(name, **entry, penalties, found);
  });
}

// The entry may be that of a deleted queue, in a pool that no longer takes new ones. The name is
// then redirected, and the creation follows the redirect.
void Catalogue::reconsider(const QueueName& name, const Home& entry,
                           const placement::Penalties& penalties, Found found) {
  const auto better = pools_.choose(name, penalties);
  if (!better) return found(std::optional(entry));
  // A redirect from an earlier stay at the better place would make a cycle, so check for one.
  dispatcher_.send(*better, operation(name, op::Describe{}),
                   [=, this, found = std::move(found)](const Outcome& there) {
                     if (!failed_with(there, ErrorCode::queue_does_not_exist))
                       return found(std::optional(entry));
                     dispatcher_.send(
                         entry.partition, operation(name, op::Vacate{*better}),
                         [entry, found](const Outcome&) { found(std::optional(entry)); });
                   });
}

}  // namespace canopy::routing
