#include "gateway/storage_settings.hpp"

#include "storage/postgres/url.hpp"

namespace canopy::node {

void declare_storage(OptionTable& table, StorageOptions& storage) {
  using namespace std::chrono_literals;
  table
      .add("storage", storage.url,
           "where queues are stored: embedded, or postgresql://USER@HOST1,HOST2/DATABASE to share "
           "them between gateways")
      .value_name("URL")
      .redacted_by(postgres::redact_url)
      .check([](const std::string& url) {
        return url == "embedded" ? std::nullopt : postgres::problem_with_url(url);
      });
  table.add("storage-allow-unreplicated", storage.allow_unreplicated,
            "accept a PostgreSQL server without synchronous replication or fsync");
  table.add("storage-replicated-disk", storage.replicated_disk,
            "accept a PostgreSQL server whose disk is replicated in place of synchronous standbys");
  table.add("storage-encrypted", storage.encrypted,
            "declare the disk or database encrypted, so that queues and topics accept and report "
            "server-side encryption");
  table
      .add("storage-partitions", storage.partitions,
           "number of partitions in the database, which can only grow; 0 keeps them, or creates 8")
      .range(0, 256);
  table
      .add("storage-lease", storage.lease,
           "how long this gateway may be silent before others take over its partitions")
      .range(200ms, 1min);
  table.add("storage-forward-only", storage.forward_only,
            "own no partitions, and forward all calls to other gateways");
  table
      .add("queue-scope", storage.scope,
           "which gateways serve a queue; auto is ring in a daemon, and local in an application")
      .choice("auto", QueueScope::automatic)
      .choice("local", QueueScope::local)
      .choice("ring", QueueScope::ring);
  table.check([&storage]() -> std::optional<std::string> {
    if (storage.is_postgres() && storage.scope == QueueScope::local)
      return "queues in PostgreSQL are served by all gateways: remove --queue-scope local";
    if (!storage.is_postgres() && storage.forward_only)
      return "--storage-forward-only needs --storage with a PostgreSQL URL";
    return std::nullopt;
  });
}

bool is_clustered(const GatewayOptions& options) {
  return options.storage.is_postgres() || options.storage.scope == QueueScope::ring;
}

std::string problem_with_host(const GatewayOptions& options, const NodeOptions& node) {
  const bool checks_keys = !options.allow_anonymous;
  if (checks_keys && !options.storage.is_postgres() && node.data_directory.empty())
    return "a gateway that checks access keys must not lose messages that it has acknowledged: "
           "give --data, or --storage with a PostgreSQL URL. Only --allow-anonymous keeps queues "
           "in memory";
  // Gateways with a database prove themselves by its secret.
  if (checks_keys && !options.storage.is_postgres() && is_clustered(options) && node.allow_any_peer)
    return "with --allow-any-peer, anyone could use the queues that gateways share, without an "
           "access key: give the peers a --secret-file instead, or use --queue-scope local";
  return {};
}

}  // namespace canopy::node
