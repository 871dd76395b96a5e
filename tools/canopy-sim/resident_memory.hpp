// How much memory this process has in use, and how it is paged.
#pragma once

#include <cstddef>
#include <cstdint>

namespace canopy::tools {

// By the kernel's account, the most so far.
std::uint64_t peak_resident_bytes();
// By the allocator's: what has been allocated and not freed.
std::uint64_t heap_bytes();

// Asks for huge pages for the heap of a simulation of this size. Events visit nodes at random, so
// with small pages most accesses miss the TLB. Memory becomes resident only when it is used. If the
// kernel or the allocator does not go along, the simulation is only slower.
void use_huge_pages(std::size_t nodes);

}  // namespace canopy::tools
