#include "files/host/placeholders.hpp"

#include <algorithm>

#include <fcntl.h>
#include <unistd.h>

namespace canopy::files {
namespace {

// It changes nothing about a target, but tells these links from all others.
constexpr const char* placeholder_mark = "././/./";
// The link in a blocker.
constexpr const char* blocker_entry = ".canopy-files-moving";

}  // namespace

std::filesystem::path path_in(const std::string& tree, const std::string& path) {
  return tree + path.substr(std::min(path.find('/'), path.size()));
}

std::string forwarding_target(const std::string& tree, const std::string& path) {
  std::string target = placeholder_mark;
  for (auto levels = std::ranges::count(path, '/'); levels > 0; --levels) target += "../";
  return target + path_in(tree, path).string();
}

void make_placeholder(const OpenFile& parent, const std::string& tree,
                      const std::filesystem::path& path, bool is_file) {
  std::string name = path.filename();
  std::string target = forwarding_target(tree, path);
  if (is_file && (name.ends_with("-wal") || name.ends_with("-shm"))) {
    target = placeholder_mark + name;
  } else if (is_file) {
    if (::mkdirat(parent.fd(), name.c_str(), 0700) != 0) throw_errno("create", path.string());
    name = name + '/' + blocker_entry;
  }
  if (::symlinkat(target.c_str(), parent.fd(), name.c_str()) != 0)
    throw_errno("create", path.string());
}

std::string placeholder_target(const OpenFile& parent, const std::string& name) {
  std::string target = parent.link_target(name);
  if (target.empty()) target = parent.link_target(name + '/' + blocker_entry);
  return target.starts_with(placeholder_mark) ? target : "";
}

bool delete_placeholder(const OpenFile& parent, const std::string& name) {
  if (is_placeholder(parent, name)) {
    if (::unlinkat(parent.fd(), name.c_str(), 0) == 0) return true;
    ::unlinkat(parent.fd(), (name + '/' + blocker_entry).c_str(), 0);
  }
  return ::unlinkat(parent.fd(), name.c_str(), AT_REMOVEDIR) == 0 || errno == ENOENT;
}

void find_placeholders(const OpenFile& parent, const std::filesystem::path& path,
                       std::multimap<std::string, std::filesystem::path>& found) {
  if (std::string target = placeholder_target(parent, path.filename()); !target.empty()) {
    found.emplace(std::move(target), path);
  } else if (const auto inner = enter_directory(parent, path.filename(), path)) {
    for (const DirectoryItem& item : items_in(*inner))
      if (item.is_directory || item.is_link) find_placeholders(*inner, path / item.name, found);
  }
}

}  // namespace canopy::files
