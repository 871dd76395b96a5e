#include "canopy/commands/ca/bundle.hpp"

#include <chrono>
#include <filesystem>
#include <stdexcept>
#include <string_view>

#include <fmt/core.h>

#include "base/user_file.hpp"
#include "canopy/failure.hpp"
#include "io/clock.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t tar_block_bytes = 512;
constexpr std::size_t tar_name_bytes_max = 100;
constexpr std::size_t bundle_file_bytes_max = std::size_t{16} << 20;

std::string bundle_name_problem(const std::string& name, const BundleFiles& files) {
  if (name == "ca.key") return "the CA's key must not be on a peer";
  if (name == "ca.pem" || name == "crl.pem" || name == "peer.pem" || name == "peer.key" ||
      files.contains(name))
    return "the bundle already has a file of this name";
  if (name.size() > tar_name_bytes_max)
    return fmt::format("its name is longer than {} bytes", tar_name_bytes_max);
  return {};
}

std::string tar_header(const std::string& name, std::size_t size) {
  std::string header(tar_block_bytes, '\0');
  const auto put = [&](std::size_t offset, std::string_view field) {
    header.replace(offset, field.size(), field);
  };
  const bool is_password_file = name == "pgpass";
  put(0, name);
  put(100, is_password_file ? "0000600" : "0000640");
  // tar uses the numeric owner and group only if the host lacks the names below.
  put(108, "0000000");
  put(116, "0000000");
  put(124, fmt::format("{:011o}", size));
  put(136, fmt::format("{:011o}", net::wall_now().time_since_epoch() / std::chrono::seconds(1)));
  put(148, "        ");  // the checksum counts its own field as spaces
  put(156, "0");         // a regular file
  put(257, "ustar");
  put(263, "00");
  put(265, is_password_file ? "canopy" : "root");
  put(297, "canopy");
  unsigned checksum = 0;
  for (const char byte : header) checksum += static_cast<unsigned char>(byte);
  put(148, fmt::format("{:06o}", checksum) + '\0');
  return header;
}

}  // namespace

BundleFiles read_bundle_files(const std::vector<std::string>& paths) {
  BundleFiles files;
  for (const std::string& path : paths) {
    const std::string name = std::filesystem::path(path).filename();
    std::string problem = bundle_name_problem(name, files);
    try {
      if (problem.empty()) files[name] = read_file(path, bundle_file_bytes_max);
    } catch (const std::runtime_error& error) {
      problem = error.what();
    }
    if (!problem.empty()) throw Failure(fmt::format("cannot add {}: {}", path, problem));
  }
  return files;
}

void refuse_foreign_keys(const BundleFiles& files, const std::string& ca_directory,
                         const std::string& peer) {
  const auto without_returns = [](std::string text) {
    std::erase(text, '\r');
    return text;
  };
  for (const auto& entry : std::filesystem::directory_iterator(ca_directory)) {
    if (entry.path().extension() != ".key" || entry.path().stem() == peer) continue;
    std::string key = read_file(entry.path(), bundle_file_bytes_max);
    key.erase(key.find_last_not_of('\n') + 1);
    for (const auto& [name, content] : files)
      if (!key.empty() && without_returns(content).find(key) != std::string::npos)
        throw Failure(
            fmt::format("cannot add {}: it holds the key {}, which must not be on this peer", name,
                        entry.path().string()));
  }
}

std::string to_tar(const BundleFiles& files) {
  std::string archive;
  for (const auto& [name, content] : files) {
    archive += tar_header(name, content.size());
    archive += content;
    archive.append((tar_block_bytes - content.size() % tar_block_bytes) % tar_block_bytes, '\0');
  }
  archive.append(2 * tar_block_bytes, '\0');
  return archive;
}

}  // namespace canopy::tools
