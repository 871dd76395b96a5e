// The subscriptions and backlogs of bridges whose partition has closed.
//
// A partition closes after an outage of its database, and usually opens again at the same gateway.
// By then the publishers may have forgotten the oldest messages, so a bridge could not resume.
// Its subscription therefore waits here until some gateway serves the queue again. Thread-safe.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <canopy/subscription.hpp>

#include "base/time.hpp"
#include "gateway/bridges/backlog_mark.hpp"
#include "storage/queue/api/actions.hpp"

namespace canopy::detail {

class WaitingBridges {
 public:
  // The members are those of Bridges::Bridge.
  struct Backlog {
    Subscription subscription;
    std::deque<Message> received;
    StreamPosition position;
    std::string cursor;
    StreamPosition stored_position;
    std::uint64_t lost = 0;
    std::shared_ptr<BacklogMark::Hold> mark;
  };
  // A question whether a queue is served. Its answer concerns only the backlog that it was for.
  struct Check {
    queue::BridgeName name;
    std::uint64_t entry = 0;
  };

  explicit WaitingBridges(std::shared_ptr<BacklogMark> mark) : mark_(std::move(mark)) {}

  void put(const queue::BridgeName& name, Backlog backlog, MonoTime now);
  // Returns nothing if the queue has stored something else since, at another gateway.
  std::optional<Backlog> take(const queue::Bridge& known);

  // Drops the backlogs that have waited too long, and returns a check for each other one that has
  // none under way.
  std::vector<Check> start_checks(MonoTime now);
  // If the queue is served and the backlog is still here, another gateway has resumed the bridge.
  void end_check(const Check& check, bool is_served);
  void clear();

 private:
  struct Entry {
    Backlog backlog;
    std::uint64_t number = 0;
    MonoTime deadline;
    bool is_being_checked = false;
  };

  const std::shared_ptr<BacklogMark> mark_;  // null if bridges are not stored

  std::mutex mutex_;
  std::map<queue::BridgeName, Entry> entries_;
  std::uint64_t entries_made_ = 0;
};

}  // namespace canopy::detail
