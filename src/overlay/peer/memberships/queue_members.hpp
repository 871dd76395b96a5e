// The subscriptions of this process to which publishers send directly: members of queue groups, and
// those with JoinOptions::direct.
//
// Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <map>
#include <memory>

#include "overlay/peer/memberships/memberships.hpp"

namespace canopy::node {

class QueueMembers {
 public:
  QueueMembers(delivery::Parts& interest, Memberships& memberships);
  ~QueueMembers();

  void join(const interest::Filter& filter, const JoinOptions& options,
            std::shared_ptr<Memberships::Join> join);
  // As Memberships::interrupt().
  void interrupt();
  // Ends every subscription because the node stops.
  void end(boost::system::error_code reason);

  void for_each_follower(const SubscriberWatch::Visit& visit);
  // Includes joins in progress.
  std::size_t size() const noexcept { return members_.size(); }

 private:
  class Member;

  void adopt(const wire::GroupName& name, Follower follower);
  std::uint64_t add(interest::Filter filter, std::unique_ptr<Member> member);
  void start_early(std::uint64_t id);
  void activated(std::uint64_t id, bool is_early = false);
  void remove(std::uint64_t id);

  delivery::Parts& interest_;
  Memberships& memberships_;
  std::map<std::uint64_t, std::unique_ptr<Member>> members_;
};

}  // namespace canopy::node
