#include "storage/dispatch/catalogue.hpp"

#include "io/log.hpp"
#include "storage/postgres/connection.hpp"

namespace canopy::routing {

namespace {

constexpr Duration catalogue_refresh_interval = std::chrono::milliseconds(500);

queue::Error catalogue_is_away() {
  return queue::not_executed_because("the catalogue's database is away");
}

}  // namespace

Catalogue::Catalogue(Loop& loop, Dispatcher& dispatcher, std::unique_ptr<CatalogueStore> store,
                     PartitionId embedded, Loop::Task refreshed)
    : loop_(loop),
      dispatcher_(dispatcher),
      store_(std::move(store)),
      embedded_(std::move(embedded)),
      refreshed_(std::move(refreshed)) {
  try {
    pools_ = store_->pools();
  } catch (const postgres::SetupError&) {
    throw;
  } catch (const postgres::Error& error) {
    pools_.by_name[placement::first_pool].weight = 1;
    note_outage(error);
  }
  refresh();
  loop_.every(std::chrono::seconds(1), [this] {
    for (const QueueName& twin : twins())
      find_twin(
          twin, [](const Lookup&) {}, [] {});
  });
}

// Logs the reason once per outage.
void Catalogue::note_outage(const std::exception& error) {
  if (!away_) log::warn("the catalogue is unavailable: {}", error.what());
  away_ = true;
}

void Catalogue::set_pools(placement::Pools pools) {
  pools_ = std::move(pools);
  refreshed_();
}

placement::Pools Catalogue::read_pools() {
  placement::Pools pools = store_->pools();
  loop_.post([this, pools] { set_pools(pools); });
  return pools;
}

void Catalogue::refresh() {
  store_->post([this] {
    try {
      read_pools();
      away_ = false;
    } catch (const postgres::Error& error) {
      note_outage(error);
    }
    loop_.post([this] { loop_.after(catalogue_refresh_interval, [this] { refresh(); }); });
  });
}

void Catalogue::query(std::function<Lookup()> statements, Found found) {
  if (away_) return found(catalogue_is_away());
  store_->post([this, statements = std::move(statements), found = std::move(found)]() mutable {
    Lookup result = catalogue_is_away();
    try {
      if (!away_) result = statements();
    } catch (const postgres::Error& error) {
      note_outage(error);
    }
    loop_.post([result = std::move(result), found = std::move(found)] { found(result); });
  });
}

PartitionId Catalogue::fallback(const QueueName& name) const {
  return placement::partition_in(placement::first_pool,
                                 pools_.by_name.at(placement::first_pool).partitions, name);
}

// A durable group has one history, so its twin is the outdated content of a restored backup.
bool Catalogue::serves_twin(const QueueName& name) const {
  return twins_.contains(name) && !is_durable_log(name);
}

// Once this gateway's twin is deleted, the name belongs to the other one.
void Catalogue::find_twin(const QueueName& name, Found found, Loop::Task gone) {
  dispatcher_.send(
      embedded_, operation(name, op::Describe{}),
      [this, name, found = std::move(found), gone = std::move(gone)](const Outcome& own) {
        if (!failed_with(own, ErrorCode::queue_does_not_exist) && !redirect_of(own))
          return found(own ? Lookup(std::optional(Home{embedded_})) : own.error());
        twins_.erase(name);
        gone();
      });
}

void Catalogue::find(const QueueName& name, Found found) {
  if (serves_twin(name)) return find_twin(name, found, [=, this] { find(name, found); });
  query([this, name] { return Lookup(store_->find(name)); }, std::move(found));
}

void Catalogue::record(const QueueName& name, const Home& home) {
  if (twins_.contains(name) && home.partition == embedded_) return;
  query([this, name, home] { return Lookup(std::optional(store_->propose(name, home))); },
        [](const Lookup&) {});
}

void Catalogue::reserve(const QueueName& name, const placement::Penalties& penalties, Found found) {
  if (serves_twin(name))
    return find_twin(name, found, [=, this] { reserve(name, penalties, found); });
  const auto statements = [this, name, penalties]() -> Lookup {
    placement::Pools pools = read_pools();
    const auto chosen = pools.choose(name, penalties);
    if (!chosen) {
      if (auto entry = store_->find(name)) return entry;
      return queue::unavailable_because("every pool has weight 0, so none accepts new queues");
    }
    const Home entry = store_->propose(name, {*chosen});
    if (!pools.by_name[entry.partition.pool].removed) return std::optional(entry);
    store_->erase(name, entry.partition.pool);
    return std::optional(store_->propose(name, {*chosen}));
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
