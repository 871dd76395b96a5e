// Holds the messages that a deleted group's root has left to their publisher, until they can go to
// the patterns, queue groups, direct subscriptions and logs that match their name.
//
// They wait for the earlier messages in the AccessGates. They also wait until the name has no
// routes, because a subscriber that outlasts the deletion replaces its route by a direct
// subscription. No I/O.
#pragma once

#include "overlay/delivery/access_gates.hpp"

namespace canopy::delivery {

class DeletedNames {
 public:
  using Indices = std::vector<std::uint32_t>;
  using Release = std::function<void(channel::PendingBatch&, const Indices&)>;

  DeletedNames(const interest::Host& host, const interest::Index& index, const AccessGates& gates,
               Release release)
      : host_(host), index_(index), gates_(gates), release_(std::move(release)) {}

  // The items may be released within the call, and wait three heartbeats at most.
  void add(const wire::GroupName& name, channel::PendingBatch& pending, Indices items);
  void tick();

 private:
  struct Queue {
    MonoTime deadline;
    std::vector<std::pair<channel::PendingBatch*, Indices>> waiting = {};
  };

  // Releases the waiting items if it is time. Returns whether the queue is no longer needed.
  bool review(const wire::GroupName& name, Queue& queue);

  const interest::Host& host_;
  const interest::Index& index_;
  const AccessGates& gates_;
  const Release release_;
  std::map<std::pair<std::string, std::string>, Queue> queues_;  // by name and creator
};

}  // namespace canopy::delivery
