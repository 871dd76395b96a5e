// Checks the two delivery rules for one group.
//
// 1. With no failure, every acknowledged message reaches each subscriber that had joined when it
//    was published, exactly once, and no loss is reported.
// 2. After a failure, a subscriber that missed such messages is told of at least that many, or of
//    a loss of unknown size.
#pragma once

#include <map>
#include <vector>

#include "sim/check/checkers.hpp"
#include "sim/engine/network.hpp"

namespace canopy::sim {

class DeliveryChecker {
 public:
  // Returns the number of the first of `count` new messages.
  std::uint32_t publish(std::uint32_t count);
  void acknowledged(std::uint32_t first, std::uint32_t count);

  void joined(NodeIndex node);
  void gone(NodeIndex node) { subscribers_.erase(node); }
  void delivered(NodeIndex node, std::uint32_t number);
  // A count of 0 is a loss of unknown size.
  void told(NodeIndex node, std::uint64_t count);

  Findings judge(bool after_failure) const;

 private:
  struct Subscriber {
    std::size_t owed_from = SIZE_MAX;
    std::vector<bool> received;
    std::uint64_t duplicates = 0;
    std::uint64_t told = 0;
    bool told_unknown = false;
  };

  std::vector<bool> acknowledged_;
  std::map<NodeIndex, Subscriber> subscribers_;
};

}  // namespace canopy::sim
