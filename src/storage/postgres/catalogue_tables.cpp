#include "storage/postgres/catalogue_tables.hpp"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>

namespace canopy::postgres {

namespace {

queue::Home home_from(const Rows& rows) {
  return {{rows.text(0, 0), static_cast<std::uint32_t>(rows.number(0, 1))}, rows.number(0, 2)};
}

}  // namespace

placement::Pools CatalogueTables::pools() {
  placement::Pools pools;
  // The first pool exists even if its row is lost, and its partitions can grow.
  const Rows rows =
      database_.run("SELECT name, url, uuid, partitions, weight, zone, removed FROM canopy.pool");
  pools.by_name[placement::first_pool].weight = 1;
  for (int row = 0; row < rows.size(); ++row)
    pools.by_name[rows.text(row, 0)] = {rows.text(row, 1),
                                        rows.text(row, 2),
                                        static_cast<std::uint32_t>(rows.number(row, 3)),
                                        static_cast<std::uint32_t>(rows.number(row, 4)),
                                        rows.text(row, 5),
                                        rows.number(row, 6) != 0};
  const Rows pins = database_.run(R"(
    SELECT greatest(count, 1), account, pool
    FROM (SELECT count(*) FROM canopy.part) parts LEFT JOIN canopy.tenant ON true)");
  pools.by_name[placement::first_pool].partitions = static_cast<std::uint32_t>(pins.number(0, 0));
  for (int row = 0; row < pins.size(); ++row)
    if (!pins.view(row, 1).empty()) pools.pins[pins.text(row, 1)] = pins.text(row, 2);
  return pools;
}

bool CatalogueTables::add_pool(const std::string& name, const placement::PoolInfo& pool) {
  const Rows added =
      database_.run(R"(
    INSERT INTO canopy.pool VALUES ($1, $2, $3, $4, $5, $6, false) ON CONFLICT (name) DO UPDATE
    SET url = $2, uuid = $3, partitions = $4, weight = $5, zone = $6, removed = false
    WHERE pool.removed RETURNING name)",
                    {name, pool.url, pool.uuid, pool.partitions, pool.weight, pool.zone});
  return added.size() > 0;
}

void CatalogueTables::set_weight(const std::string& pool, std::uint32_t weight) {
  database_.run("UPDATE canopy.pool SET weight = $2 WHERE name = $1", {pool, weight});
}

void CatalogueTables::set_zone(const std::string& pool, const std::string& zone) {
  database_.run("UPDATE canopy.pool SET zone = $2 WHERE name = $1", {pool, zone});
}

void CatalogueTables::remove_pool(const std::string& pool) {
  database_.run(R"(
    WITH entries AS (DELETE FROM canopy.entry WHERE pool = $1),
         pins AS (DELETE FROM canopy.tenant WHERE pool = $1)
    UPDATE canopy.pool SET removed = true, weight = 0 WHERE name = $1)",
                {pool});
}

void CatalogueTables::pin(const queue::AccountId& account, const std::string& pool) {
  if (pool.empty())
    database_.run("DELETE FROM canopy.tenant WHERE account = $1", {account});
  else
    database_.run(
        "INSERT INTO canopy.tenant VALUES ($1, $2) ON CONFLICT (account) DO UPDATE SET pool = $2",
        {account, pool});
}

std::optional<queue::Home> CatalogueTables::find(const queue::QueueName& name) {
  const Rows rows = database_.run(R"(
    SELECT pool, part, generation FROM canopy.entry
    WHERE account = $1 AND region = $2 AND name = $3)",
                                  {name.account, name.region, name.name});
  return rows.size() == 0 ? std::nullopt : std::optional(home_from(rows));
}

// The row is written even if it does not change, because only a write proves it replicated.
queue::Home CatalogueTables::propose(const queue::QueueName& name, const queue::Home& home) {
  return home_from(database_.run(R"(
    INSERT INTO canopy.entry VALUES ($1, $2, $3, $4, $5, $6)
    ON CONFLICT (account, region, name) DO UPDATE SET
      pool = CASE WHEN $6 > entry.generation THEN $4 ELSE entry.pool END,
      part = CASE WHEN $6 > entry.generation THEN $5 ELSE entry.part END,
      generation = greatest($6, entry.generation)
    RETURNING pool, part, generation)",
                                 {name.account, name.region, name.name, home.partition.pool,
                                  home.partition.index, home.generation}));
}

std::set<queue::QueueName> CatalogueTables::propose_all(std::span<const queue::op::NameInfo> names,
                                                        const queue::PartitionId& partition) {
  constexpr std::size_t statement_names_max = 2'000;
  std::set<queue::QueueName> elsewhere;
  while (!names.empty()) {
    boost::json::array proposed;
    for (const auto& info : names.first(std::min(names.size(), statement_names_max)))
      proposed.emplace_back(
          boost::json::array{info.name.account, info.name.region, info.name.name, info.generation});
    names = names.subspan(proposed.size());
    const Rows rows = database_.run(R"(
      WITH written AS (
        INSERT INTO canopy.entry AS entry
        SELECT one->>0, one->>1, one->>2, $2::text, $3::int, (one->>3)::bigint
        FROM jsonb_array_elements($1::jsonb) one
        ON CONFLICT (account, region, name) DO UPDATE SET
          pool = CASE WHEN excluded.generation > entry.generation THEN $2 ELSE entry.pool END,
          part = CASE WHEN excluded.generation > entry.generation THEN $3 ELSE entry.part END,
          generation = greatest(excluded.generation, entry.generation)
        RETURNING *)
      SELECT region, account, name FROM written WHERE (pool, part) <> ($2, $3))",
                                    {serialize(proposed), partition.pool, partition.index});
    for (int row = 0; row < rows.size(); ++row)
      elsewhere.insert({rows.text(row, 0), rows.text(row, 1), rows.text(row, 2)});
  }
  return elsewhere;
}

void CatalogueTables::erase(const queue::QueueName& name, const std::string& pool) {
  database_.run(
      "DELETE FROM canopy.entry WHERE account = $1 AND region = $2 AND name = $3 AND pool = $4",
      {name.account, name.region, name.name, pool});
}

std::map<std::string, std::string> CatalogueTables::definitions() {
  const Rows rows = database_.run("SELECT id, data FROM canopy.definition");
  std::map<std::string, std::string> all;
  for (int row = 0; row < rows.size(); ++row) all[rows.text(row, 0)] = rows.text(row, 1);
  return all;
}

void CatalogueTables::set_definition(const std::string& group, const std::string& definition) {
  if (definition.empty())
    database_.run("DELETE FROM canopy.definition WHERE id = $1", {group});
  else
    database_.run(
        "INSERT INTO canopy.definition VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET data = $2",
        {group, Bytes{definition}});
}

}  // namespace canopy::postgres
