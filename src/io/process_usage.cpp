#include "io/process_usage.hpp"

#include <ctime>
#include <filesystem>
#include <sstream>
#include <sys/stat.h>

#include <unistd.h>

#include "base/user_file.hpp"

namespace canopy::node {
namespace {

std::uint64_t count_open_files() {
  constexpr const char* folder = "/proc/self/fd";
  // Recent kernels give the number as the folder's size.
  struct stat facts {};
  if (::stat(folder, &facts) == 0 && facts.st_size > 0)
    return static_cast<std::uint64_t>(facts.st_size);
  std::uint64_t count = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator next(folder, error), end; !error && next != end;
       next.increment(error))
    ++count;
  return count == 0 ? 0 : count - 1;  // without the iterator's own
}

std::string read_proc_file(const char* path) {
  try {
    return read_file(path, 4096, FileKind::regular);
  } catch (const std::runtime_error&) {
    return {};  // there is no /proc, or no descriptor
  }
}

}  // namespace

ProcessUsage process_usage() {
  ProcessUsage usage;
  usage.cpu_ms = static_cast<std::uint64_t>(std::clock() / (CLOCKS_PER_SEC / 1000));
  std::uint64_t mapped_pages = 0;
  std::uint64_t resident_pages = 0;
  std::istringstream pages(read_proc_file("/proc/self/statm"));
  pages.imbue(std::locale::classic());
  if (pages >> mapped_pages >> resident_pages)
    usage.memory_bytes = resident_pages * static_cast<std::uint64_t>(::getpagesize());
  usage.open_files = count_open_files();
  return usage;
}

}  // namespace canopy::node
