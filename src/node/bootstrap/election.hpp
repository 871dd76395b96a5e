// Chooses which of several peers without a cluster creates it. No I/O.
//
// Such peers poll their seeds, and each handshake carries the sender's announcement(): itself, and
// the peers that it reaches through its seeds, directly or not. A peer is *ready* if it reaches a
// majority of its seeds and is itself a seed of theirs or of its own. It wins if it learns of no
// ready peer with a lower id, after every seed has had time to see that it is ready. So of two
// ready peers that talk, either the higher one defers, or the lower one finds it in a cluster and
// joins.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "base/uuid.hpp"
#include "node/bootstrap/seeds.hpp"
#include "overlay/wire/hello.hpp"

namespace canopy::node {

class Election {
 public:
  static constexpr Duration update_interval = std::chrono::milliseconds(100);

  explicit Election(const Id& self) : self_(self) {}

  void seed_announced(const wire::Candidates& candidates, MonoTime now);
  void caller_announced(const wire::Candidates& candidates, MonoTime now);

  // Returns true if this peer has won. `forced` makes it ready without a majority.
  bool update(const SeedSurvey& seeds, bool forced, MonoTime now);

  // Valid for update_interval.
  wire::Candidates announcement(MonoTime now) const;

  // Whether the outcome depends on this peer, which should then poll its seeds often.
  bool involved(MonoTime now) const { return ready_since_ != never || now < called_until_; }

 private:
  // This also gives a running cluster time to contact seeds that restarted without their data.
  static constexpr Duration settling_time = std::chrono::seconds(1);
  // How long to wait for a peer with a lower id to become ready.
  static constexpr Duration grace = std::chrono::seconds(3);
  static constexpr Duration memory = std::chrono::seconds(10);

  struct Sighting {
    MonoTime time;
    bool ready = false;
  };

  Id self_;
  std::map<Id, Sighting> upstream_;  // peers reached through the seeds
  MonoTime ready_since_ = never;
  MonoTime called_until_{};
  MonoTime listed_until_{};     // a seed reaches this peer through its own seeds
  MonoTime deferring_until_{};  // to a caller
};

// The same name and addresses give the same UUID, in any order. Rings that equally configured
// peers create without seeing each other are thus one cluster, and merge when they meet.
Uuid derive_cluster_uuid(const std::string& name, const std::vector<std::string>& addresses);

}  // namespace canopy::node
