#include "node/disk/catalog_files.hpp"

#include <filesystem>

#include "base/crypto.hpp"
#include "base/user_file.hpp"
#include "io/directories.hpp"
#include "io/durable_file.hpp"
#include "io/log.hpp"
#include "overlay/peer/catalogs/catalog_store.hpp"

namespace canopy::node {
namespace {

constexpr std::string_view catalog_magic = "canopy catalog 1\n";
constexpr const char* catalog_suffix = ".catalog";

durable::CatalogCopy read_catalog(const std::filesystem::path& file) {
  const std::string bytes = read_file(file, peer::CatalogStore::bytes_max, FileKind::regular);
  const auto content =
      std::string_view(bytes).substr(0, bytes.size() - std::min(bytes.size(), sizeof(Sha256)));
  durable::CatalogCopy copy;
  if (!content.starts_with(catalog_magic) || !bytes.ends_with(view_of(sha256(content))) ||
      !durable::parse(content.substr(catalog_magic.size()), copy) || !peer::is_well_formed(copy))
    throw std::runtime_error("it is damaged");
  return copy;
}

}  // namespace

std::vector<durable::CatalogCopy> read_catalogs(const std::string& data_directory) {
  std::vector<durable::CatalogCopy> copies;
  std::error_code unreadable;  // GroupFiles reports that
  for (const auto& entry :
       std::filesystem::directory_iterator(data_directory + "/groups", unreadable)) {
    if (entry.path().extension() != catalog_suffix) continue;
    try {
      copies.push_back(read_catalog(entry.path()));
    } catch (const std::runtime_error& error) {
      log::warn("ignoring the list of transfers in {}: {}", entry.path().string(), error.what());
    }
  }
  return copies;
}

boost::system::error_code write_catalog(const std::string& data_directory, const Id& group,
                                        const std::string& encoded) {
  const std::string directory = data_directory + "/groups";
  const std::string name = group.to_hex() + catalog_suffix;
  if (encoded.empty()) {
    std::error_code error;
    std::filesystem::remove(directory + "/" + name, error);
    if (error) return error;
    return files::sync_directory(directory);
  }
  std::string bytes = std::string(catalog_magic) + encoded;
  bytes += view_of(sha256(bytes));
  return replace_file(directory, name, bytes);
}

}  // namespace canopy::node
