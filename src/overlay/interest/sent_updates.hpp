// The changes in a root's recent rounds. An overloaded ring submits many of them again, and sending
// those to all peers once more would add to the load.
#pragma once

#include <deque>
#include <memory>
#include <set>

#include "overlay/interest/index.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::interest {

class SentUpdates {
 public:
  // The result of a round. It is TAKEN while the round is running.
  using Fate = std::shared_ptr<pb::Outcome::Result>;
  using Fates = std::set<Fate>;

  explicit SentUpdates(Duration lifetime) : lifetime_(lifetime) {}

  // Removes the changes that earlier rounds have carried, and returns the fates of those rounds.
  // The others are noted with `fate`, unless that is null.
  Fates remove_repeats(std::vector<std::string>& updates, const Fate& fate, MonoTime now);
  // What a round's waiters are told if some of their changes were in the `earlier` rounds.
  static pb::Outcome::Result combine(pb::Outcome::Result result, const Fates& earlier);

 private:
  const Duration lifetime_;
  boost::unordered_flat_map<std::uint64_t, Fate> fates_;  // by the hash of the update
  std::deque<std::pair<MonoTime, std::uint64_t>> noted_;
};

}  // namespace canopy::interest
