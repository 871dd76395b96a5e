#include "gateway/cluster/attached_storage.hpp"

#include <filesystem>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <canopy/options.hpp>

#include "base/json_text.hpp"
#include "base/user_file.hpp"
#include "gateway/cluster/command_parameters.hpp"
#include "io/durable_file.hpp"
#include "io/log.hpp"
#include "storage/postgres/url.hpp"

namespace canopy::node {

namespace {
constexpr const char* attached_file = "storage.json";
constexpr std::size_t attached_bytes_max = std::size_t{64} << 10;
}  // namespace

void save_attached_storage(const std::string& directory, const StorageOptions& storage) {
  const boost::json::object record{{"url", storage.url},
                                   {"allow_unreplicated", storage.allow_unreplicated}};
  if (const auto error = replace_file(directory, attached_file, serialize(record) + '\n'))
    throw StartError(
        fmt::format("cannot write {}/{}: {}", directory, attached_file, error.message()));
}

StorageOptions with_attached_storage(const std::string& directory, StorageOptions storage) {
  if (directory.empty() || storage.is_postgres()) return storage;
  const std::string path = directory + '/' + attached_file;
  try {
    if (!std::filesystem::exists(path)) return storage;
    const boost::json::value record = parse_json_text(read_text_file(path, attached_bytes_max));
    if (!record.is_object()) throw std::runtime_error("It must hold a JSON object.");
    storage.url = routing::url_member(record.get_object());
    storage.allow_unreplicated |= routing::flag_member(record.get_object(), "allow_unreplicated");
  } catch (const std::exception& error) {
    throw StartError(
        fmt::format("cannot use {} (--storage URL overrides this file): {}", path, error.what()));
  }
  if (storage.scope == QueueScope::local)
    throw StartError(
        fmt::format("{} attaches this gateway to PostgreSQL: remove --queue-scope local", path));
  log::info("using the database {}, as recorded in {}", postgres::redact_url(storage.url), path);
  return storage;
}

}  // namespace canopy::node
