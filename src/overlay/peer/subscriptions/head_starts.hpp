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
    return !options.positions && detail::OrderedRoom::of(options.shared_room).order != nullptr;
  }
  // Calls `start` when the patience is over, unless too many joins have a head start by then.
  void consider(Done start);
  // Notes a head start in `ticket`, unless that has one. end() must follow, once the join is
  // complete or has failed.
  void begin(std::uint64_t& ticket);
  void end(std::uint64_t& ticket);
  // Tells the subscriber who knows of it so far.
  void mark(detail::SubscriptionState& subscription) const;

  // Calls `done` once every publisher knows the subscriptions that have started so far.
  void when_complete(Done done);
  // The same, or sooner if every peer that answers knows them.
  void when_known(const Done& done);

 private:
  delivery::Parts& interest_;
  peer::Host& host_;
  std::set<std::uint64_t> open_;
  std::uint64_t last_ticket_ = 0;
  std::deque<std::pair<std::uint64_t, Done>> waiters_;  // for the tickets up to that one
};

}  // namespace canopy::node
