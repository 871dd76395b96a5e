// The headers that Canopy itself adds to messages.
#pragma once

#include <string_view>

namespace canopy {

// The key with which the message was published.
inline constexpr std::string_view key_header = "canopy-key";
// The topics and groups that the message has passed.
inline constexpr std::string_view trail_header = "canopy-trail";
// How often the command of `canopy join --exec` has failed for this job.
inline constexpr std::string_view failures_header = "canopy-failures";

}  // namespace canopy
