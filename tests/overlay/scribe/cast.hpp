// Who appears in the tests of this layer's parts, and when they begin.
#pragma once

#include <chrono>

#include "base/peer.hpp"
#include "base/time.hpp"

// In the enclosing namespace, these names would make GCC warn of shadowing in every header that a
// unity build includes later.
namespace canopy::scribe {
inline namespace cast {

inline constexpr MonoTime start{std::chrono::hours(1)};
inline const PeerRef ann{1};
inline const PeerRef bob{2};
inline const PeerRef cid{3};

}  // namespace cast
}  // namespace canopy::scribe
