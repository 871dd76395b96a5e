#include "canopy-sim/resident_memory.hpp"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string>
#include <sys/mman.h>

#include <malloc.h>

namespace canopy::tools {

namespace {

// A line of /proc/self/status, in KiB there; 0 where there is no such file.
std::uint64_t status_bytes(const std::string& field) {
  std::ifstream status("/proc/self/status");
  std::string name;
  while (status >> name) {
    std::uint64_t kib = 0;
    if (name == field && status >> kib) return kib * 1024;
    std::getline(status, name);
  }
  return 0;
}

}  // namespace

std::uint64_t peak_resident_bytes() { return status_bytes("VmHWM:"); }

std::uint64_t heap_bytes() {
  const struct mallinfo2 info = mallinfo2();
  return info.uordblks + info.hblkhd;
}

// Grows glibc's heap by one block, marks it, and frees it for the allocations that follow.
void use_huge_pages(std::size_t nodes) {
  constexpr std::size_t huge_page = std::size_t{2} << 20;
  constexpr std::size_t nodes_per_page = 64;
  constexpr std::size_t pages_max = 4'096;
  const std::size_t bytes = std::min(nodes / nodes_per_page + 1, pages_max) * huge_page;
  if (::mallopt(M_MMAP_MAX, 0) == 0 || ::mallopt(M_TRIM_THRESHOLD, -1) == 0) return;
  void* block = std::aligned_alloc(huge_page, bytes);
  if (block != nullptr) ::madvise(block, bytes, MADV_HUGEPAGE);
  std::free(block);
}

}  // namespace canopy::tools
