// What a Gateway needs of its bridges, wherever they run. Thread-safe; drain() and stop() block.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <canopy/bridge.hpp>
#include <canopy/detail/initiate.hpp>

#include "gateway/bridges/bridge_tokens.hpp"

namespace canopy::detail {

class BridgeSet {
 public:
  virtual ~BridgeSet() = default;

  // In both, `group` is a bridge_source().
  virtual void add(GroupName group, const std::string& queue, std::optional<ReplayStart> from,
                   Completion<BridgeInfo> done) = 0;
  virtual void remove(GroupName group, const std::string& queue, UnstoredMessages unstored,
                      Completion<> done) = 0;
  virtual void list(Completion<std::vector<BridgeInfo>> done) = 0;

  // These concern the bridges that run in this process.
  virtual void set_tokens(node::BridgeTokens tokens) = 0;
  virtual BridgeCounts counted() const = 0;
  // No bridge joins from now on. Returns the groups whose messages could not be read again later.
  virtual std::set<GroupName> close() = 0;
  // Takes no further messages. Blocks until those that were taken are stored, or returns false.
  virtual bool drain(std::chrono::steady_clock::time_point deadline) = 0;
  // Stores what is left until the deadline, without the executor, and then ends all bridges.
  virtual void stop(std::chrono::steady_clock::time_point deadline) = 0;
};

}  // namespace canopy::detail
