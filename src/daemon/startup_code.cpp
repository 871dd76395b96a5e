#include "daemon/startup_code.hpp"

#include <cstdint>
#include <sys/mman.h>

#include <link.h>
#include <unistd.h>

namespace canopy::node {

namespace {

int drop_read_only_segments(dl_phdr_info* object, std::size_t, void*) {
  const auto page = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  for (int i = 0; i < object->dlpi_phnum; ++i) {
    const auto& segment = object->dlpi_phdr[i];
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_W) != 0) continue;
    const std::uintptr_t start = object->dlpi_addr + segment.p_vaddr;
    const auto begin = (start + page - 1) & ~(page - 1);
    const auto end = (start + segment.p_filesz) & ~(page - 1);
    // Mapped from the file and never written to: nothing is lost.
    if (begin < end) ::madvise(reinterpret_cast<void*>(begin), end - begin, MADV_DONTNEED);
  }
  return 0;
}

}  // namespace

void drop_startup_code() { ::dl_iterate_phdr(drop_read_only_segments, nullptr); }

}  // namespace canopy::node
