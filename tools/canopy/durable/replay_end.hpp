// Turns the time of `canopy join --until` into a position. Live messages do not say when they were
// stored, so the log's gateway is asked where a replay from that time would start.
#pragma once

#include "canopy/commands.hpp"

namespace canopy::tools {

// Whether a message that arrives now might have been stored at or after this time. The gateway's
// clock may be up to a second ahead of this machine's.
bool is_time_near(std::uint64_t time_ms);

// Waits until the time has passed, and returns the last position that was stored before it. Blocks,
// and uses a connection of its own. Outlasts an outage of the storage, and returns nothing once
// `stop` is true. Throws Failure, which is an outage if the daemon cannot be reached.
std::optional<std::uint64_t> last_position_before(const DaemonAddress& address,
                                                  const wire::GroupName& group,
                                                  const std::string& token, std::uint64_t time_ms,
                                                  const Reconnector::Stop& stop);

}  // namespace canopy::tools
