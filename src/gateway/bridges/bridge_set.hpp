// What a Gateway needs of its bridges, wherever they run. Thread-safe; only drain() blocks.
#pragma once

#include <chrono>

#include <canopy/bridge.hpp>
#include <canopy/detail/initiate.hpp>

#include "gateway/bridges/bridge_tokens.hpp"

namespace canopy::detail {

// A bridge's filter is stored as the second line of its group's name. To a gateway of an earlier
// version that is an invalid name, so it leaves the bridge idle instead of ignoring the filter.
inline GroupName bridge_source(GroupName group, const std::string& filter) {
  if (!filter.empty() || group.name.find('\n') != std::string::npos) group.name += '\n' + filter;
  return group;
}

class BridgeSet {
 public:
  virtual ~BridgeSet() = default;

  virtual void add(GroupName group, const std::string& queue, Completion<BridgeInfo> done) = 0;
  virtual void remove(GroupName group, const std::string& queue, Completion<> done) = 0;
  virtual void list(Completion<std::vector<BridgeInfo>> done) = 0;

  // These concern the bridges that run in this process.
  virtual void set_tokens(node::BridgeTokens tokens) = 0;
  virtual BridgeCounts counted() const = 0;
  // Takes no further messages. Blocks until those that were taken are stored, or returns false.
  virtual bool drain(std::chrono::steady_clock::time_point deadline) = 0;
  virtual void stop() = 0;
};

}  // namespace canopy::detail
