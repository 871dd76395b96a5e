// Finds a gateway that serves a group's log, by asking all of them.
//
// Gateways that share their stores all confirm the log. The one that stores it is chosen, and
// another only if that one does not answer. Through another, each message would cross a further
// link, and a reader would misjudge what a read costs.
//
// A search probes this node and the gateways of the last listing at once. Meanwhile it lists the
// members of gateways_group() again, and probes those that are new. Not thread-safe.
#pragma once

#include <optional>
#include <set>

#include "overlay/calls/transport.hpp"
#include "overlay/durable/host.hpp"

namespace canopy::durable {

struct Location {
  std::optional<PeerDescriptor> home;  // The gateway that serves the log.

  // If there is a home, its store is the preferred one, and the other fields are incomplete.
  std::map<std::uint64_t, PeerDescriptor> stores;  // It has a working gateway for each store.
  // The store for a new log. This node's is preferred, and then a daemon's.
  std::uint64_t preferred_store = 0;
  bool is_last_resort = false;    // The preferred store belongs to another application.
  std::set<std::string> lacking;  // The names of the gateways that do not have the log.
  bool uncertain = false;         // A gateway did not answer, or its storage is unavailable.
};

class Finder {
 public:
  using Found = std::function<void(const Location&)>;

  Finder(Host& host, calls::Transport& transport) : host_(host), transport_(transport) {}

  // Concurrent searches for one group are merged.
  void find(const wire::GroupName& group, Found found);
  void find(const Call& probe, Found found);
  // The next search does not wait for this process, unless it is listed again.
  void forget(const PeerDescriptor& gateway);

 private:
  struct Search {
    Call probe;
    std::vector<Found> waiting;                    // It is empty once the search has completed.
    std::set<std::pair<Id, std::uint64_t>> asked;  // The gateways' ids and incarnations.
    std::size_t unanswered = 0;                    // It counts the probes and the listing.
    Location location;
    // The first gateway that would forward the calls, with its store.
    std::optional<std::pair<PeerDescriptor, std::uint64_t>> forwarder;
  };
  using SearchPtr = std::shared_ptr<Search>;

  void list_gateways(const SearchPtr& search);
  void ask(const SearchPtr& search, const PeerDescriptor& gateway);
  void answered(Search& search);

  Host& host_;
  calls::Transport& transport_;
  std::map<Id, SearchPtr> searches_;
  std::vector<PeerDescriptor> gateways_;  // The result of the last listing that had replies.
  std::vector<SearchPtr> awaiting_list_;  // These searches share the listing that is under way.
};

}  // namespace canopy::durable
