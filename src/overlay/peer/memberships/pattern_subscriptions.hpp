// The subscriptions of this process to patterns. Those with the same pattern and token share one
// entry. It receives along a route, or from the pattern's own tree through Memberships.
//
// Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <tuple>

#include "overlay/peer/memberships/memberships.hpp"

namespace canopy::node {

class PatternSubscriptions {
 public:
  PatternSubscriptions(scribe::Scribe& scribe, delivery::Parts& interest, Memberships& memberships);
  ~PatternSubscriptions();

  void join(const wire::GroupName& pattern, JoinOptions options,
            std::shared_ptr<Memberships::Join> join);
  // A publisher may have passed over the pattern with this filter id.
  void missed(std::uint64_t filter);
  // Lets the patterns with treeless routes join their trees, if such routes are no longer allowed
  // or the pattern has become popular.
  void join_trees();
  // As Memberships::interrupt().
  void interrupt();
  // Ends every subscription because the node stops. Call this before Memberships::end().
  void end(boost::system::error_code reason);

  void for_each_follower(const SubscriberWatch::Visit& visit);
  // Includes joins in progress.
  std::size_t size() const noexcept { return size_; }

 private:
  class Entry;
  // The pattern's name and creator, the options `token` and `token_only`, and whether it is
  // a route.
  using EntryKey = std::tuple<std::string, std::string, std::string, bool, bool>;

  scribe::Scribe& scribe_;
  delivery::Parts& interest_;
  Memberships& memberships_;
  std::map<EntryKey, std::shared_ptr<Entry>> entries_;
  std::map<std::uint64_t, Entry*> by_filter_;  // only the entries that have no route
  std::size_t size_ = 0;
  bool stopped_ = false;
};

}  // namespace canopy::node
