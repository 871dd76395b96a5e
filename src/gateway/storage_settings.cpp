#include "gateway/storage_settings.hpp"

#include <fmt/format.h>

#include "base/text_reader.hpp"
#include "io/log.hpp"
#include "io/piped_file.hpp"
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
           "which gateways serve a queue; auto is ring with PostgreSQL, and local otherwise")
      .choice("auto", QueueScope::automatic)
      .choice("local", QueueScope::local)
      .choice("ring", QueueScope::ring);
  table
      .add("gateway-secret-file", storage.secret_file,
           "secret shared by gateways with --queue-scope ring and no database")
      .value_name("FILE");
  table.check([&storage]() -> std::optional<std::string> {
    if (storage.is_postgres() && storage.scope == QueueScope::local)
      return "queues in PostgreSQL are served by all gateways: remove --queue-scope local";
    if (!storage.is_postgres() && storage.forward_only)
      return "--storage-forward-only needs --storage with a PostgreSQL URL";
    return std::nullopt;
  });
}

std::string read_gateway_secret(const StorageOptions& storage) {
  constexpr std::size_t secret_bytes_min = 16;
  constexpr std::size_t secret_bytes_max = 4096;
  if (storage.secret_file.empty()) return {};
  try {
    // The secret may be binary. White space is ignored, so that copies saved by different editors
    // agree.
    std::string secret = net::read_piped_file(storage.secret_file, secret_bytes_max);
    secret = std::string(trim_blanks(secret));
    std::erase_if(secret, [](unsigned char c) { return std::isspace(c) != 0; });
    if (secret.size() < secret_bytes_min)
      throw std::runtime_error(
          "the secret must have at least 16 characters: create one with `openssl rand -hex 32`");
    return secret;
  } catch (const std::runtime_error& error) {
    throw StartError(
        fmt::format("--gateway-secret-file {}: {}", storage.secret_file, error.what()));
  }
}

bool is_clustered(const GatewayOptions& options) {
  const StorageOptions& storage = options.storage;
  if (storage.is_postgres()) return true;
  if (storage.scope != QueueScope::ring) return false;
  if (options.allow_anonymous || !storage.secret_file.empty()) return true;
  log::warn(
      "queues stay local despite --queue-scope ring: a gateway that checks credentials needs "
      "--gateway-secret-file to trust other gateways");
  return false;
}

}  // namespace canopy::node
