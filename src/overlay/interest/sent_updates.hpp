// Remembers the changes in a root's recent rounds. An overloaded ring submits many of them again,
// and sending those to all peers once more would add to the load. No I/O. Not thread-safe.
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
  using SharedResult = std::shared_ptr<pb::Outcome::Result>;
  using SharedResults = std::set<SharedResult>;

  explicit SentUpdates(Duration lifetime) : lifetime_(lifetime) {}

  // Removes the changes that earlier rounds have carried, unless those rounds failed, and returns
  // the results of those rounds. The other updates are remembered with `shared_result`, unless that
  // is null.
  SharedResults remove_repeats(std::vector<std::string>& updates, const SharedResult& shared_result,
                               MonoTime now);
  // What a round's waiters are told if some of their changes were in the `earlier` rounds.
  static pb::Outcome::Result combine(pb::Outcome::Result result, const SharedResults& earlier);

 private:
  const Duration lifetime_;
  // The key is the hash of the update.
  boost::unordered_flat_map<std::uint64_t, SharedResult> results_;
  std::deque<std::pair<MonoTime, std::uint64_t>> noted_;
};

}  // namespace canopy::interest
