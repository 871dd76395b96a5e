// The groups that this node has joined or is joining, with their subscriptions. Memberships adds
// and removes them, and its parts look them up here. On the overlay's thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/promise.hpp"
#include "overlay/peer/memberships/route_inlet.hpp"
#include "overlay/peer/subscriptions/follower.hpp"
#include "overlay/peer/subscriptions/group_observer.hpp"
#include "overlay/peer/subscriptions/join_kind.hpp"
#include "overlay/scribe/common/id_map.hpp"

namespace canopy::node {

struct WaitingJoin {
  JoinOptions options;
  std::shared_ptr<Promise<Subscription>> join;
  GroupObserver* observer = nullptr;  // It is set instead of `join`.
  peer::GroupJoin kind = {};
  bool takes_route = false;  // It is of a NATS client, and the group may have routes.

  void fail(boost::system::error_code error) const {
    if (observer) return observer->joined(error);
    join->fail(error);
  }
};

struct JoinedGroup {
  wire::GroupName name;
  bool joined = false;
  // Subscriptions begin once publishers that use the interest table know of them.
  std::uint64_t advertisement = 0;  // Its number, if it was made.
  bool advertised = false;
  bool reads_streams = false;  // The advertisement says that some subscription takes no route.
  std::unique_ptr<RouteInlet> route;
  MonoTime burst_until = MonoTime::min();  // All queues may overshoot, for recovered messages.
  // Until then, a pattern delays no publisher, because it gets a group that waits for nobody.
  MonoTime unpaced_until = MonoTime::min();
  std::uint64_t head_start = 0;
  std::vector<Follower> subscriptions;
  std::vector<GroupObserver*> observers;  // Only a pattern's tree has any.
  std::vector<WaitingJoin> waiting;       // They wait for the tree.
  std::size_t next_anycast = 0;           // The subscription whose turn it is.
  std::string token;                      // The join under way shows it.

  // Visits the group's own subscriptions, and those of its observers.
  void for_each_follower(this auto& self, const auto& visit) {
    for (auto& follower : self.subscriptions) visit(follower);
    for (GroupObserver* observer : self.observers)
      for (Follower& follower : observer->followers()) visit(follower);
  }

  // Call it before a subscription gets an event. Version 0 means that there is no access list.
  void set_access_version(std::uint64_t version) const {
    if (version == 0) return;
    for (const Follower& follower : subscriptions)
      follower.subscription().set_access_version(version);
  }
};

using JoinedGroups = scribe::IdMap<JoinedGroup>;

// The follower is null if the subscription has ended.
inline std::pair<JoinedGroup*, Follower*> find_follower(
    JoinedGroups& groups, const Id& id, const std::shared_ptr<Follower::State>& subscription) {
  const auto position = groups.find(id);
  if (position == groups.end()) return {};
  auto& all = position->second.subscriptions;
  const auto found = std::ranges::find(all, subscription, &Follower::handle);
  return {&position->second, found == all.end() ? nullptr : &*found};
}

}  // namespace canopy::node
