#include "gateway/cluster/pool_admin.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "io/log.hpp"
#include "storage/postgres/schema.hpp"
#include "storage/queue/api/shard_name.hpp"

namespace canopy::routing {

namespace {

constexpr std::size_t pools_max = 64;

void no_progress(std::uint64_t /*done*/, std::uint64_t /*total*/) {}

void check_pool_name(const std::string& name) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  if (name.empty() || name.size() > 64 || !std::ranges::all_of(name, is_allowed))
    throw CommandFailed(
        "A pool's name has 1 to 64 letters, digits, dots, hyphens and underscores.");
}

std::string describe_queue(const QueueName& name) {
  return is_durable_log(name) ? "the durable group with the id " + name.name
                              : "'" + name.name + "'";
}

queue::Error twin_refusal(const std::vector<QueueName>& twins, const std::string& pool) {
  const std::string more =
      twins.size() > 1 ? fmt::format(" (and {} more)", twins.size() - 1) : std::string();
  return {ErrorCode::queue_name_exists,
          fmt::format("{0}{1} stays in {2}, because another one has the same name. {3}`canopy "
                      "storage drain {2} --delete-duplicates` deletes it with its messages.",
                      describe_queue(twins.front()), more, pool,
                      is_durable_log(twins.front())
                          ? ""
                          : "Empty it through the gateway that stores it, and delete it there. ")};
}

}  // namespace

postgres::CatalogueTables& PoolAdmin::tables() {
  if (!parts_.tables)
    throw CommandFailed("Pools need PostgreSQL: start the gateways with --storage URL.");
  return *parts_.tables;
}

placement::Pools PoolAdmin::current_pools() {
  placement::Pools pools = parts_.tables ? tables().pools() : placement::Pools();
  parts_.loop.run([&] {
    if (parts_.catalogue) parts_.catalogue->set_pools(pools);
    pools = parts_.directory().pools();
  });
  std::erase_if(pools.by_name, [](const auto& entry) { return entry.second.removed; });
  return pools;
}

placement::PoolInfo PoolAdmin::require(const std::string& pool) {
  const placement::Pools pools = current_pools();
  if (!pools.by_name.contains(pool))
    throw CommandFailed(
        {ErrorCode::resource_not_found,
         fmt::format("There is no pool '{}'. `canopy storage ls` lists the pools.", pool)});
  return pools.by_name.at(pool);
}

void PoolAdmin::require_database(const std::string& pool) {
  const placement::PoolInfo info = require(pool);
  if (placement::is_embedded(pool))
    throw CommandFailed("An embedded store has no weight, zone or pinned accounts.");
  if (pool == placement::first_pool) tables().add_pool(pool, info);  // its row is optional
}

void PoolAdmin::require_unpinned(const std::string& pool) {
  for (const auto& [account, pinned] : current_pools().pins)
    if (pinned == pool)
      throw CommandFailed(fmt::format(
          "The account {} is pinned to the pool {}. Pin it elsewhere or unpin it first.", account,
          pool));
}

void PoolAdmin::require_empty(const std::string& pool) {
  for (std::uint32_t index = require(pool).partitions; index-- > 0;) {
    const op::NamePage page = parts_.migrator->list({pool, index});
    if (!page.names.empty())
      throw CommandFailed(fmt::format(
          "The pool {0} still holds data, such as '{1}'. Move it with `canopy storage drain {0}`.",
          pool, page.names.front().name.name));
    if (page.has_arrivals || page.has_exports)
      throw CommandFailed(fmt::format(
          "The pool {} still holds data that is on its way to or from another pool. Try again.",
          pool));
  }
}

bool PoolAdmin::is_available(const PartitionId& partition) {
  bool available = false;
  parts_.loop.run([&] { available = parts_.dispatcher->is_available(partition); });
  return available;
}

// An empty embedded store is not listed as a pool, but draining or removing it is not an error.
bool PoolAdmin::is_unused_store(const std::string& pool) {
  bool is_forgotten = false;
  if (parts_.ring)
    parts_.loop.run(
        [&] { is_forgotten = std::ranges::count(parts_.ring->forgotten(), pool) != 0; });
  if (is_forgotten) return true;
  return parts_.tables && placement::is_embedded(pool) && !current_pools().by_name.contains(pool) &&
         is_available({pool, 0}) && parts_.migrator->list({pool, 0}).names.empty();
}

// Whether the catalogue leads to another queue of this name. Moving this one would hide that.
bool PoolAdmin::is_hidden_twin(const QueueName& name, const PartitionId& partition) {
  if (!parts_.tables || !placement::is_embedded(partition.pool)) return false;
  const auto entry = tables().find(name);
  if (!entry || entry->partition == partition) return false;
  return parts_.migrator->follow(name, entry->partition).value_or(partition) != partition;
}

bool PoolAdmin::has_twin_in_ring(const QueueName& name, const PartitionId& partition) {
  if (!parts_.ring) return false;
  const auto found =
      parts_.loop.await<Lookup>([&parts = parts_, name, partition](const Found& done) {
        std::vector<PartitionId> others = parts.ring->partitions();
        std::erase(others, partition);
        search(*parts.dispatcher, std::move(others), name, done);
      });
  if (!found) throw CommandFailed(found.error());
  return found->has_value();
}

void PoolAdmin::seal(const std::string& pool, bool sealed) {
  if (placement::is_embedded(pool)) return;  // new queues are never placed there
  for (std::uint32_t index = require(pool).partitions; index-- > 0;)
    parts_.migrator->perform({pool, index}, {}, op::Seal{sealed});
}

// Gateways read the list of pools twice a second, and their listings cover only those they know.
void PoolAdmin::let_gateways_catch_up() {
  current_pools();
  parts_.loop.pause(std::chrono::seconds(1));
}

void PoolAdmin::add(const std::string& name, placement::PoolInfo pool) {
  postgres::CatalogueTables& catalogue = tables();
  check_pool_name(name);
  placement::Pools known = current_pools();
  known.by_name[placement::first_pool].uuid = parts_.pools->first().uuid;
  if (known.by_name.contains(name) && known.by_name[name].url != pool.url)
    throw CommandFailed(fmt::format("The pool {} already exists, with another URL.", name));
  if (known.by_name.size() >= pools_max)
    throw CommandFailed(fmt::format("There can be at most {} pools.", pools_max));
  postgres::Database database(std::make_shared<postgres::Servers>(pool.url),
                              postgres::client_name(parts_.self.id) + " setup");
  const auto identity =
      postgres::prepare_database(database, known.by_name.contains(name) ? 0 : pool.partitions,
                                 parts_.pools->first().durability);
  for (const auto& [other, info] : known.by_name)
    if (other != name && info.uuid == identity.uuid)
      throw CommandFailed(fmt::format("That database is the pool {}, or a copy of it.", other));
  pool.uuid = identity.uuid;
  pool.partitions = identity.partitions;
  const std::uint32_t weight = std::exchange(pool.weight, 0);
  catalogue.add_pool(name, pool);
  let_gateways_catch_up();
  seal(name, false);
  Registered existing;
  for (std::uint32_t index = 0; index < pool.partitions; ++index) enter({name, index}, existing);
  set_weight(name, weight);
}

void PoolAdmin::set_weight(const std::string& pool, std::uint32_t weight) {
  require_database(pool);
  tables().set_weight(pool, weight);
  current_pools();
}

void PoolAdmin::set_zone(const std::string& pool, const std::string& zone) {
  require_database(pool);
  tables().set_zone(pool, zone);
  current_pools();
}

void PoolAdmin::pin(const queue::AccountId& account, const std::string& pool) {
  if (!pool.empty()) require_database(pool);
  tables().pin(account, pool);
  current_pools();
}

void PoolAdmin::remove(const std::string& pool) {
  if (is_unused_store(pool)) return;
  const placement::PoolInfo info = require(pool);
  // A gateway that is gone for good cannot be asked. Its queues return if it does.
  const bool is_lost = placement::is_embedded(pool) && !is_available({pool, 0});
  if (!is_lost) require_empty(pool);
  if (pool == placement::first_pool)
    throw CommandFailed(
        "The pool default holds the catalogue, so it can be drained but not removed.");
  if (parts_.ring) {
    if (!is_lost) throw CommandFailed("That gateway is running. Stop it first.");
    return parts_.loop.run([&] { parts_.group->publish(RemovalNotice{pool}); });
  }
  require_unpinned(pool);
  if (!is_lost) {
    try {
      tables().set_weight(pool, 0);
      seal(pool, true);
      require_empty(pool);
      // The pool's redirects and decisions must no longer be needed.
      if (rebuild(no_progress).has_arrivals)
        throw CommandFailed("A migration is under way. Try again when it has ended.");
    } catch (const CommandFailed&) {
      seal(pool, false);
      tables().set_weight(pool, info.weight);
      throw;
    }
  }
  tables().remove_pool(pool);
  let_gateways_catch_up();
}

void PoolAdmin::forget(const std::string& pool) {
  if (!parts_.ring || !placement::is_embedded(pool))
    throw CommandFailed("Only gateways that share queues without a database remember lost queues.");
  require(pool);
  parts_.loop.run([&] { parts_.group->publish(ForgetNotice{pool}); });
}

void PoolAdmin::forget_empty(const std::string& pool) {
  bool is_forgotten = false;
  parts_.loop.run([&] {
    if (!parts_.ring) return;
    is_forgotten = parts_.ring->forget_if_empty(pool);
    parts_.group->publish(EmptyPoolsNotice{{pool}});
  });
  if (!is_forgotten)
    throw CommandFailed(fmt::format("{} is not an absent gateway without queues.", pool));
}

std::string describe_loss(const std::string& pool, const std::vector<QueueName>& names) {
  constexpr std::size_t listed_max = 10;
  std::string text = pool + " has another data directory than before, which lacks ";
  for (std::size_t i = 0; i < std::min(names.size(), listed_max); ++i)
    text += (i == 0 ? "" : ", ") + describe_queue(names[i]);
  if (names.size() > listed_max) text += fmt::format(" and {} more", names.size() - listed_max);
  return text;
}

PoolAdmin::Moved PoolAdmin::migrate(const QueueName& name, const std::string& pool,
                                    const Migrator::Progress& progress) {
  const std::uint64_t shards = parts_.migrator->locate(name).definition.read_shards();
  if (placement::is_embedded(pool)) {
    if (!is_available({pool, 0}))
      throw CommandFailed(fmt::format("{} is not a running gateway with --data.", pool));
    if (parts_.tables && tables().add_pool(pool, {})) let_gateways_catch_up();
  }
  const std::uint32_t partitions = require(pool).partitions;
  Moved moved;
  placement::Penalties taken;
  for (std::uint64_t shard = 0; shard < (parts_.tables ? shards : 1); ++shard) {
    const QueueName part = queue::shard_name(name, shard);
    const PartitionId source = parts_.migrator->locate(part).partition;
    const PartitionId target =
        source.pool == pool ? source : placement::partition_in(pool, partitions, part, taken);
    ++taken[target];
    if (source == target) continue;
    if (is_hidden_twin(part, source)) throw CommandFailed(twin_refusal({part}, source.pool));
    moved = {moved.queues + 1, std::max(moved.longest_pause,
                                        parts_.migrator->migrate(part, source, target, progress))};
  }
  return moved;
}

// Returns the pools that take the queues.
placement::Pools PoolAdmin::begin_drain(const std::string& pool) {
  placement::Pools others;
  if (parts_.ring) {
    parts_.loop.run([&] { others = parts_.ring->drain_targets(pool); });
    if (!others.choose({}))
      throw CommandFailed(
          "No other gateway can take the queues. Start one with --data and --queue-scope ring.");
    parts_.loop.run([&] { parts_.group->publish(DrainNotice{pool}); });
    return others;
  }
  others = tables().pools();
  others.by_name.erase(pool);
  if (!others.choose({}))
    throw CommandFailed("No other pool has a weight above 0. Add one with `canopy storage add`.");
  if (!placement::is_embedded(pool)) set_weight(pool, 0);
  return others;
}

PoolAdmin::Moved PoolAdmin::drain(const std::string& pool, bool delete_twins,
                                  const Migrator::Progress& progress) {
  if (is_unused_store(pool)) return {};
  const std::uint32_t partitions = require(pool).partitions;
  require_unpinned(pool);
  const placement::Pools others = begin_drain(pool);

  std::vector<std::pair<QueueName, PartitionId>> queues;
  for (std::uint32_t index = 0; index < partitions; ++index)
    for (const op::NameInfo& info : parts_.migrator->list({pool, index}).names)
      queues.emplace_back(info.name, PartitionId{pool, index});
  Moved moved;
  std::vector<QueueName> twins;
  for (const auto& [name, source] : queues) {
    progress(moved.queues, queues.size());
    try {
      if (is_hidden_twin(name, source) || has_twin_in_ring(name, source)) {
        if (!delete_twins) throw CommandFailed(twin_refusal({name}, pool));
        parts_.migrator->remove(source, name);
        log::info("deleted the duplicate of {} in {}", describe_queue(name), pool);
        continue;
      }
      const Duration paused =
          parts_.migrator->migrate(name, source, others.choose(name).value(), no_progress);
      moved = {moved.queues + 1, std::max(moved.longest_pause, paused)};
    } catch (const CommandFailed& failure) {
      if (failure.code == ErrorCode::queue_name_exists)
        twins.push_back(name);
      else if (failure.code != ErrorCode::queue_does_not_exist)
        throw CommandFailed(
            {failure.code, fmt::format("Moved {} of {}, and stopped at '{}': {}", moved.queues,
                                       queues.size(), name.name, failure.what())});
    }
  }
  // The others fetch a gateway's list after its next announcement. It may be switched off then.
  if (parts_.ring && !queues.empty()) parts_.loop.pause(std::chrono::milliseconds(1500));
  if (twins.empty()) return moved;
  queue::Error refusal = twin_refusal(twins, pool);
  refusal.message.insert(0, fmt::format("Moved {} of {}. ", moved.queues, queues.size()));
  throw CommandFailed(refusal);
}

void PoolAdmin::enter(const PartitionId& partition, Registered& result) {
  const op::NamePage page = parts_.migrator->list(partition);
  result.has_arrivals |= page.has_arrivals;
  result.entries += page.names.size();
  result.conflicts.merge(tables().propose_all(page.names, partition));
}

PoolAdmin::Registered PoolAdmin::rebuild(const Migrator::Progress& progress) {
  tables();
  const placement::Pools pools = current_pools();
  Registered result;
  std::uint64_t done = 0;
  for (const auto& [name, pool] : pools.by_name) {
    progress(done++, pools.by_name.size());
    for (std::uint32_t index = 0; index < pool.partitions; ++index) enter({name, index}, result);
  }
  return result;
}

void PoolAdmin::register_embedded_store() {
  const PartitionId own = placement::embedded_partition(parts_.self.peer.name);
  if (parts_.migrator->list(own).names.empty()) return;
  tables().add_pool(own.pool, {});
  current_pools();
  Registered result;
  enter(own, result);
  for (const QueueName& twin : result.conflicts)
    log::warn(
        "{} exists both in this gateway's embedded store and elsewhere, and this gateway serves "
        "{}. "
        "`canopy storage drain {} --delete-duplicates` deletes its own copy",
        describe_queue(twin), is_durable_log(twin) ? "the other copy" : "its own copy", own.pool);
  parts_.loop.run([&] {
    parts_.catalogue->set_twins(result.conflicts);
    for (const QueueName& twin : result.conflicts) parts_.locator->forget(twin);
  });
}

}  // namespace canopy::routing
