// The life cycle of a member: where it takes its cluster from, when it is ready, and when it
// forgets the members that have gone. overlay/PROTOCOLS.md has the rules.
//
//     created -> choosing -> joining -> active -> stopped
//        |                      ^
//        +-- a stored cluster --+
//
// A state machine without I/O or a clock. Not thread-safe. The host must outlive it.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <boost/system/error_code.hpp>

#include "base/peer.hpp"
#include "base/random.hpp"
#include "node/bootstrap/election.hpp"
#include "node/bootstrap/founding.hpp"
#include "node/bootstrap/gone_peers.hpp"
#include "node/bootstrap/seeds.hpp"

namespace canopy::node {

class LifeCycleHost {
 public:
  // Asks for one call of tick(), in place of the previous request.
  virtual void wake_at(MonoTime deadline) = 0;
  // Ends in seed_answered(), seed_joining() or seed_failed(), never within the call.
  virtual void dial_seed(const std::string& seed) = 0;
  virtual void found_cluster() = 0;  // chooses a UUID, and starts a ring
  virtual void adopt_cluster(const Uuid& cluster) = 0;
  virtual void resume_alone() = 0;  // starts a ring of the known cluster
  virtual void join_by(PeerRef contact) = 0;
  // Handshakes carry these candidates from now on.
  virtual void announce(wire::Candidates candidates) = 0;
  // Stops the node, because waiting will not help.
  virtual void give_up(boost::system::error_code error, const std::string& text) = 0;
  virtual void info(const std::string& text) = 0;
  virtual void warn(const std::string& text) = 0;

  // How much longer a join through this contact takes because it is far away.
  virtual Duration join_delay(PeerRef contact) const = 0;
  virtual bool has_found_ring() const = 0;  // an active peer answers the join
  virtual bool smaller_id_than(PeerRef peer) const = 0;
  virtual bool shares_ring_with(PeerRef peer) const = 0;  // as far as the leaf set shows
  virtual bool alone() const = 0;
  virtual double ring_size() const = 0;  // an estimate that includes this peer

 protected:
  ~LifeCycleHost() = default;
};

class LifeCycle {
 public:
  enum class Phase : std::uint8_t {
    created,
    choosing,  // has no cluster: asks its seeds, and takes part in their election
    joining,   // has a cluster, but no ring
    active,    // is in a ring, which may be a ring of one
    stopped,
  };

  struct Config {
    Seeds::Config seeds = {};
    GonePeers::Config gone = {};
    Duration patience = std::chrono::seconds(3);      // without any answer
    Duration survey_time = std::chrono::seconds(1);   // for the other seeds, after one has answered
    Duration lonely_pause = std::chrono::seconds(5);  // between searches
    Duration seed_pause = std::chrono::seconds(60);   // between tries of a seed otherwise
    double seed_tries = 4;                            // in that time, by the whole ring
    // For this long, a node that started a ring looks for other rings at all its seeds.
    Duration search_time = std::chrono::minutes(5);
  };

  struct Origin {
    std::string name;
    std::vector<std::string> seeds = {};
    bool may_found = false;
    bool has_data = false;
    bool has_cluster = false;  // from the data directory
  };

  LifeCycle(const Origin& origin, const Config& config, Random random, LifeCycleHost& host);

  // Peers from before a restart, which are dialled like seeds. Before start().
  void remember(const std::vector<std::string>& addresses);
  void start(MonoTime now);
  void tick(MonoTime now);
  void activated(MonoTime now);
  void stop();

  // --- Handshakes with compatible peers ---
  // A seed or a caller belongs to a cluster that is not this node's. These return whether the node
  // has adopted it. Otherwise the host refuses the link.
  bool seed_offers(const std::string& seed, const Uuid& cluster, MonoTime now);
  bool caller_offers(const wire::Hello& caller, MonoTime now);
  void caller_joining(const wire::Candidates& candidates, MonoTime now);

  // --- Seeds and links ---
  void seed_resolved(const std::string& name, const std::vector<std::string>& addresses,
                     MonoTime now);
  void seed_joining(const std::string& seed, const wire::Candidates& candidates, MonoTime now);
  void seed_answered(const std::string& seed, PeerRef peer, MonoTime now);
  // With an error of net::Links::dial_seed(). Not for a link that seed_offers() has declined.
  void seed_failed(const std::string& seed, boost::system::error_code error, std::string_view text,
                   MonoTime now);
  void linked(PeerRef peer, bool has_cluster, MonoTime now);
  void peer_lost(PeerRef peer, MonoTime now);

  // --- Readiness ---
  // Why the seeds keep this node from being ready, or an empty text.
  std::string_view obstacle() const;
  // Whether a majority of the seeds has been in this node's ring since the start. If not, the node
  // keeps dialling the others for a while.
  bool await_majority(MonoTime now);
  // The same without the dialling. It also counts the seeds among these addresses of neighbours.
  bool has_met_seed_majority(std::vector<std::string> in_ring);

  // --- Other members ---
  GonePeers& gone() noexcept { return gone_; }

  const Seeds& seeds() const noexcept { return seeds_; }
  Phase phase() const noexcept { return phase_; }
  FoundingStep first() const noexcept { return first_step(facts_); }
  const std::string& seed_list() const noexcept { return seed_list_; }  // for wire::Hello
  bool is_remembered(const std::string& seed) const { return seeds_.is_remembered(seed); }
  // Whether this node is dialling all its seeds.
  bool searching(MonoTime now) const { return !settled() || now < search_until_; }

 private:
  struct Contact {
    std::string seed;  // empty if the peer has called
    PeerRef peer;
    MonoTime met;
  };

  bool running() const { return phase_ != Phase::created && phase_ != Phase::stopped; }
  bool settled() const { return phase_ == Phase::active && !host_.alone(); }
  // A founder without seeds has nobody to look for.
  bool looks_for_others() const { return running() && (knew_cluster_ || !seeds_.empty()); }
  std::string described(const std::string& seed) const;

  void proceed(MonoTime now);
  void choose_cluster(MonoTime now);
  void adopt(const Uuid& cluster, MonoTime now);
  void update_election(MonoTime now);
  void patience_over(MonoTime now);
  void begin_alone(FoundingStep step, MonoTime now);
  void look_around(MonoTime now);
  void note_company(std::vector<std::string> in_ring = {});
  void add_contact(const Contact& contact);

  FoundingFacts facts_;
  const bool knew_cluster_;
  const bool has_data_;
  const std::string name_;
  const std::string seed_list_;
  const Config config_;
  LifeCycleHost& host_;
  Random random_;
  Seeds seeds_;
  Election election_;
  GonePeers gone_;
  Phase phase_ = Phase::created;
  std::vector<Contact> contacts_;
  // Seeds that answered while this node chose its cluster, and have at most timed out since.
  std::set<std::string> awaited_seeds_;
  MonoTime seeds_awaited_until_{};
  std::set<Id> ready_callers_;  // may found the cluster with this node's vote
  bool provisional_ = false;    // its own cluster may still give way to a caller's
  bool out_of_patience_ = false;
  bool had_neighbors_ = false;
  bool had_majority_ = false;
  MonoTime survey_ends_ = never;
  MonoTime search_until_{};
  MonoTime next_seed_{};
  MonoTime election_due_ = never;
  MonoTime review_due_ = never;  // patience_over() or, once active, look_around()
};

}  // namespace canopy::node
