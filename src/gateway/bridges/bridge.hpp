// The state of one bridge, for the files that implement Bridges.
#pragma once

#include <boost/asio/steady_timer.hpp>

#include "gateway/bridges/bridges.hpp"

namespace canopy::detail {

struct Bridges::Bridge {
  Bridge(queue::BridgeName named, std::string source, const boost::asio::any_io_executor& executor)
      : name(std::move(named)), group{std::move(source), name.group.creator}, timer(executor) {}

  const queue::BridgeName name;
  const GroupName group;
  std::string shown_group;
  BridgeCounts counts;      // as the queue has them
  std::uint64_t lost = 0;   // in addition
  StreamPosition position;  // after the last event received; stored with that event
  boost::asio::steady_timer timer;

  Subscription subscription;
  bool joined = false;
  bool retries_join = false;
  bool over = false;
  bool verbatim_token = false;  // the form to present next (see TokenText)
  std::string problem;
  std::string log_problem;      // a subscription waits for a missing log without an event
  std::uint64_t log_check = 0;  // the number of its last one
  std::vector<std::shared_ptr<Add>> waiting;  // until it has been tried to join

  std::vector<Message> received;
  std::size_t sending = 0;         // the first of them
  std::uint64_t sending_lost = 0;  // are counted with them
  bool is_sending = false;
  std::shared_ptr<BacklogMark::Hold> backlog;  // active while anything is not stored
  bool may_have_lost_backlog = false;          // in the previous run; until its first events

  // While the previous owner of the queue's partition may still send what this bridge has missed:
  bool is_resuming = false;
  std::vector<Event> postponed;  // the first events, if they begin with that loss
  StreamPosition stored;         // at the start
  StreamPosition fed;            // how far the previous owner has got
};

// A handler that does nothing once the bridge has ended.
template <class Use>
auto Bridges::bound(const BridgePtr& bridge, Use use) {
  return [weak = weak_from_this(), weak_bridge = std::weak_ptr(bridge),
          use = std::move(use)](auto... results) mutable {
    const auto self = weak.lock();
    const auto one = weak_bridge.lock();
    if (!self || !one) return;
    const std::lock_guard lock(self->mutex_);
    if (!one->over) use(*self, one, std::move(results)...);
  };
}

}  // namespace canopy::detail
