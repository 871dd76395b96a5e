// A standby member takes an anycast only if the search has met no other taker, not even a full one.
#pragma once

#include <cstdint>

namespace canopy::scribe {

// Such a member reports this AnycastRoom::backlog.
inline constexpr std::uint32_t standby_backlog = 1U << 30;

}  // namespace canopy::scribe
