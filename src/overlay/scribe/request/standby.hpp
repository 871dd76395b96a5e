// A standby member takes an anycast only if the search has met no other taker, not even a full one.
#pragma once

#include <cstdint>

namespace canopy::scribe {

// The AnycastRoom::backlog of such a member. Peers up to 0.4.0 take it for a very busy one.
inline constexpr std::uint32_t standby_backlog = 1U << 30;

}  // namespace canopy::scribe
