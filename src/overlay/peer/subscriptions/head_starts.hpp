// Lets a NATS subscription start for the peers that answer, while one that is silent holds up the
// rest of its join. The client's flush still waits for all of it.
//
// Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <deque>
#include <set>

#include <canopy/options.hpp>

#include "overlay/delivery/parts.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class HeadStarts {
 public:
  using Done = std::function<void()>;
  // How long a join may take before it gets a head start.
  static constexpr Duration patience = std::chrono::milliseconds(50);

  HeadStarts(delivery::Parts& interest, peer::Host& host) : interest_(interest), host_(host) {}

  // Whether the subscriber can be told that its join is incomplete, and waits for the rest itself.
  static bool applies_to(const JoinOptions& options) {
    return detail::OrderedRoom::is_in(options.shared_room);
  }
  // Calls `start` when the patience is over, unless too many joins have a head start by then.
  void consider(Done start);
  // Opens a head start and stores its number in `ticket`, unless that is already above 0. end()
  // must follow once the join is complete or has failed. It resets the ticket, and ignores one that
  // is 0.
  void begin(std::uint64_t& ticket);
  void end(std::uint64_t& ticket);
  // Tells the subscriber which peers know of its subscription so far.
  void mark(detail::SubscriptionState& subscription) const;

  // Calls `done` once every publisher knows the subscriptions that have started so far.
  void when_complete(Done done);
  // As when_complete(), but calls `done` sooner if every peer that answers knows them.
  void when_known(const Done& done);

 private:
  delivery::Parts& interest_;
  peer::Host& host_;
  // A call of when_complete(). It waits for the head starts up to this ticket.
  struct Waiter {
    std::uint64_t ticket = 0;
    Done done;
  };
  std::set<std::uint64_t> open_;  // the tickets of the joins that are not complete yet
  std::uint64_t last_ticket_ = 0;
  std::deque<Waiter> waiters_;  // in the order of their tickets
};

}  // namespace canopy::node
