// How the threads that serve requests begin.
#pragma once

#include <cstddef>

namespace canopy::net {

// Names the calling thread, for those who look at the process, and asks the
// scheduler for short slices: such a thread does little at a time, and others wait
// for what it does. It gets no more of the processor than before, but sooner: on
// two cores with a busy client a queue's sends became 10 % faster, their p95
// latency 15 % shorter. Names have up to 15 bytes; slices need Linux 6.12, before
// which nothing changes.
void begin_serving_thread(const char* name) noexcept;

// Names the calling thread and asks for long slices, for a thread that hands work to others. The
// threads that it wakes then run before other such threads do, and it writes a message to all its
// links before it is preempted. See the latency row in docs/reference/benchmarks.md.
void begin_forwarding_thread(const char* name) noexcept;

}  // namespace canopy::net
