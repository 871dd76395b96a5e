// Says which members of a group have routes, or why there are none, from this peer's table.
#pragma once

#include <set>

#include <canopy/inspect.hpp>

#include "overlay/interest/index.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::node {

class RouteReport {
 public:
  RouteReport(const interest::Index& index, const PeerTable& peers, const wire::GroupName& group);

  void add_to(Tree& tree) const;

 private:
  RouteState state_ = RouteState::none;
  std::set<Key> members_;
};

}  // namespace canopy::node
