#include "io/resources.hpp"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <sstream>
#include <string>
#include <vector>

#include <sched.h>
#include <unistd.h>

#include "base/user_file.hpp"

namespace canopy::net {
namespace {

std::string text_of(const std::filesystem::path& file) {
  const bool is_readable = ::access(file.c_str(), R_OK) == 0;
  return is_readable ? read_file(file, 1 << 16) : "";
}

// The folders of this process's control groups and of their ancestors, whose limits apply too.
// A line is ID:CONTROLLERS:PATH. In version 2 it names no controller, and so no subfolder.
std::vector<std::filesystem::path> cgroup_folders() {
  std::vector<std::filesystem::path> folders;
  std::istringstream lines(text_of("/proc/self/cgroup"));
  for (std::string controllers, path; lines.ignore(INT32_MAX, ':') &&
                                      std::getline(lines, controllers, ':') &&
                                      std::getline(lines, path);) {
    folders.emplace_back("/sys/fs/cgroup/" + controllers);
    for (const auto& part : std::filesystem::path(path).relative_path())
      folders.push_back(folders.back() / part);
  }
  return folders;
}

// Where there is no limit, the file is missing, or has "max" or -1.
std::int64_t number_in(const std::filesystem::path& file) {
  std::int64_t number = 0;
  std::istringstream(text_of(file)) >> number;
  return number;
}

std::size_t count_usable_cores() {
  cpu_set_t allowed;
  // The call fails on a machine with more cores than the set holds.
  const bool is_known = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0;
  std::int64_t cores = is_known ? CPU_COUNT(&allowed) : CPU_SETSIZE;
  for (const auto& folder : cgroup_folders()) {
    std::int64_t quota = number_in(folder / "cpu.cfs_quota_us");
    std::int64_t period = number_in(folder / "cpu.cfs_period_us");
    std::istringstream(text_of(folder / "cpu.max")) >> quota >> period;
    if (quota > 0 && period > 0) cores = std::min(cores, quota / period);
  }
  return static_cast<std::size_t>(std::max<std::int64_t>(cores, 1));
}

std::size_t measure_usable_memory() {
  std::int64_t bytes = ::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE);
  for (const auto& folder : cgroup_folders())
    for (const char* name : {"memory.max", "memory.high", "memory.limit_in_bytes"})
      if (const std::int64_t limit = number_in(folder / name); limit > 0)
        bytes = std::min(bytes, limit);
  return static_cast<std::size_t>(bytes);
}

}  // namespace

std::size_t usable_cores() {
  static const std::size_t cores = count_usable_cores();
  return cores;
}

std::size_t usable_memory() {
  static const std::size_t bytes = measure_usable_memory();
  return bytes;
}

}  // namespace canopy::net
