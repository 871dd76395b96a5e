// Collects what find_loop() needs: the bridges of all gateways, the subjects of their groups, and
// the subscriptions of their topics.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "gateway/bridges/bridge_host.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::detail {

// After this time, the check uses the answers that it has.
inline constexpr std::chrono::seconds loop_check_time_max{3};

struct LoopVerdict {
  std::string loop;          // as find_loop() names it
  bool is_complete = false;  // Otherwise, storage that has not answered may hide a loop.
};

// The bridge need not be stored yet. `done` runs once, on the host's executor.
void check_for_loop(std::shared_ptr<BridgeHost> host, const queue::BridgeName& bridge,
                    std::function<void(const LoopVerdict&)> done);

}  // namespace canopy::detail
