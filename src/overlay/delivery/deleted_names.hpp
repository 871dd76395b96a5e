// Holds the messages that a deleted group's root has left to their publisher, until they can go to
// the patterns, queue groups, direct subscriptions and logs that match their name.
//
// They wait for the earlier messages in the AccessGates, and for the name's routes to go: a
// subscriber that outlasts the deletion replaces its route by a direct subscription. No I/O.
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
  struct Line {
    MonoTime deadline;
    std::vector<std::pair<channel::PendingBatch*, Indices>> waiting = {};
  };

  // Returns whether the line is no longer needed.
  bool review(const wire::GroupName& name, Line& line);

  const interest::Host& host_;
  const interest::Index& index_;
  const AccessGates& gates_;
  const Release release_;
  std::map<std::pair<std::string, std::string>, Line> lines_;  // by name and creator
};

}  // namespace canopy::delivery
