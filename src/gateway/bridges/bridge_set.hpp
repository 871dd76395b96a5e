// What a Gateway needs of its bridges, wherever they run. Thread-safe; nothing blocks.
#pragma once

#include <canopy/bridge.hpp>
#include <canopy/detail/initiate.hpp>

#include "gateway/bridges/bridge_tokens.hpp"

namespace canopy::detail {

class BridgeSet {
 public:
  virtual ~BridgeSet() = default;

  virtual void add(GroupName group, const std::string& queue, Completion<BridgeInfo> done) = 0;
  virtual void remove(GroupName group, const std::string& queue, Completion<> done) = 0;
  virtual void list(Completion<std::vector<BridgeInfo>> done) = 0;

  // These concern the bridges that run in this process.
  virtual void set_tokens(node::BridgeTokens tokens) = 0;
  virtual BridgeCounts counted() const = 0;
  virtual void stop() = 0;
};

}  // namespace canopy::detail
