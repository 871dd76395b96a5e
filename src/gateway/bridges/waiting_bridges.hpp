// The backlogs of bridges whose partition has closed.
//
// A partition closes after an outage of its database. By then the publishers may have forgotten the
// oldest messages, so a new bridge could not resume. The backlog therefore waits here until the
// queue is served again. If the partition has opened at this gateway, its bridge takes the backlog
// over. Otherwise the messages are passed on to the queue, which drops those that it already has.
// Like a running bridge, a backlog waits for as long as its queue exists. Thread-safe.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gateway/bridges/backlog.hpp"

namespace canopy::detail {

class WaitingBridges {
 public:
  // Identifies a backlog. A bridge that has moved away and back can leave a second one.
  using Ticket = std::pair<queue::BridgeName, std::uint64_t>;

  WaitingBridges(std::string cluster, std::shared_ptr<BacklogMark> mark)
      : cluster_(std::move(cluster)), mark_(std::move(mark)) {}

  void put(Backlog backlog);
  // Returns nothing if the queue has stored something else since, at another gateway.
  std::optional<Backlog> take(const queue::Bridge& known);

  // Returns the backlogs that have no request under way. The caller asks for the queue of each.
  std::vector<Ticket> start_requests();
  // Takes the outcome of a backlog's request, and returns the part to send as its next request.
  std::optional<queue::SendMulticasts> answered(const Ticket& ticket,
                                                boost::system::error_code error);
  void clear();

 private:
  struct Entry {
    Backlog backlog;  // It has no subscription once its messages are being passed on.
    // The number of messages in the request that is under way, if there is one.
    std::optional<std::size_t> request;
  };

  const std::string cluster_;
  const std::shared_ptr<BacklogMark> mark_;  // null if bridges are not stored

  std::mutex mutex_;
  std::map<Ticket, Entry> entries_;
  std::uint64_t entries_made_ = 0;
};

}  // namespace canopy::detail
