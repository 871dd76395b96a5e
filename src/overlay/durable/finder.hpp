// Finds a gateway that serves a group's log, by asking all of them. The first to confirm wins.
#pragma once

#include <optional>
#include <set>

#include "overlay/calls/transport.hpp"
#include "overlay/durable/host.hpp"

namespace canopy::durable {

struct Location {
  std::optional<PeerDescriptor> home;
  // Without a home: a working gateway for each store, and the store to use for a new log, which is
  // preferably this node's, and otherwise a daemon's.
  std::map<std::uint64_t, PeerDescriptor> stores;
  std::uint64_t preferred_store = 0;
  bool is_last_resort = false;    // that store is another application's
  std::set<std::string> lacking;  // the names of the gateways that do not have the log
  bool uncertain = false;         // a gateway did not answer, or its storage is unavailable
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
    std::vector<Found> waiting;
    std::set<std::pair<Id, std::uint64_t>> asked;  // with their incarnations
    std::size_t unanswered = 0;
    Location location;
  };
  using SearchPtr = std::shared_ptr<Search>;

  void list_gateways(const SearchPtr& search);
  void ask(const SearchPtr& search, const PeerDescriptor& gateway);
  void answered(Search& search);

  Host& host_;
  calls::Transport& transport_;
  std::map<Id, SearchPtr> searches_;
  std::vector<PeerDescriptor> gateways_;
  std::vector<SearchPtr> awaiting_list_;
};

}  // namespace canopy::durable
