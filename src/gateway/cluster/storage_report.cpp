#include "gateway/cluster/storage_report.hpp"

#include <boost/json/value.hpp>

#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"

namespace canopy::routing {

namespace json = boost::json;

namespace {

json::object describe_partition(ClusterParts& parts, const PartitionId& id) {
  json::object row{{"pool", id.pool}, {"partition", id.index}};
  parts.loop.run([&] {
    const GatewayAddress owner = parts.dispatcher->owner(id);
    row["owner"] = owner.peer.name;
    row["zone"] = owner.peer.zone;
    row["local"] = owner.id == parts.self.id;
    row["problem"] = parts.health.verdict(id).whole_problem();
  });
  return row;
}

void add_partitions(ClusterParts& parts, const std::string& pool, std::uint32_t count,
                    const PoolSet::Member& member, json::array& rows) {
  // After one failure the pool is not asked again, so that the report stays quick.
  bool answers = member.view.problem.empty();
  std::map<std::uint32_t, std::uint64_t> bytes;
  for (std::uint32_t index = 0; index < count; ++index) {
    json::object row = describe_partition(parts, {pool, index});
    row["epoch"] = index < member.view.partitions.size() ? member.view.partitions[index].epoch : 0;
    row["bytes"] = row["queues"] = nullptr;
    try {
      if (answers && member.pool && index == 0) bytes = member.pool->stored_bytes();
      if (answers && member.pool) row["bytes"] = bytes[index];
      bool available = false;
      parts.loop.run([&] { available = parts.health.verdict({pool, index}).available; });
      if (answers && available) row["queues"] = parts.migrator->list({pool, index}).names.size();
    } catch (const std::runtime_error&) {
      answers = false;
    }
    rows.push_back(std::move(row));
  }
}

}  // namespace

json::object report_storage(ClusterParts& parts) {
  placement::Pools known;
  PoolSet::Members members;
  json::array twins;
  parts.loop.run([&] {
    known = parts.directory().pools();
    if (parts.pools) members = parts.pools->members();
    for (const QueueName& twin : parts.directory().twins()) twins.emplace_back(queue::arn_of(twin));
  });
  if (parts.pools) known.by_name[placement::first_pool].url = parts.pools->first().url;
  json::array pools;
  json::array partitions;
  for (const auto& [name, pool] : known.by_name) {
    if (pool.removed) continue;
    pools.push_back(json::object{{"name", name},
                                 {"url", postgres::redact_url(pool.url)},
                                 {"weight", pool.weight},
                                 {"zone", pool.zone},
                                 {"partitions", pool.partitions},
                                 {"problem", members[name].view.problem}});
    add_partitions(parts, name, pool.partitions, members[name], partitions);
  }
  json::object pins;
  for (const auto& [account, pool] : known.pins) pins[account] = pool;
  return {{"pools", pools}, {"partitions", partitions}, {"pins", pins}, {"twins", twins}};
}

json::object report_queue(ClusterParts& parts, const QueueName& name) {
  const Migrator::Located first = parts.migrator->locate(name);
  json::object report = describe_partition(parts, first.partition);
  json::array shards;
  shards.push_back(report);
  for (std::uint64_t shard = 1; parts.pools && shard < first.definition.read_shards(); ++shard)
    shards.push_back(describe_partition(
        parts, parts.migrator->locate(queue::shard_name(name, shard)).partition));
  report["queue"] = name.name;
  report["shards"] = std::move(shards);
  return report;
}

}  // namespace canopy::routing
