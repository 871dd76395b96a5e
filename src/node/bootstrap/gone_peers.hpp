// The end of other members' life cycles: the neighbours that have left or failed, whether they have
// been replaced, and when they are forgotten. overlay/PROTOCOLS.md has the rules. No I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::node {

struct GonePeer {
  enum class Reason : std::uint8_t {
    left,
    failed,
    forgotten,  // by the operator, which other peers learn
    expired,    // forgotten by this peer alone
  };

  bool is_listed() const { return reason == Reason::left || reason == Reason::failed; }

  PeerDescriptor peer;
  Reason reason = Reason::left;
  MonoTime since = {};
  bool stores = false;    // it may have data that no other peer knows of
  bool replaced = false;  // the ring has not shrunk through its absence
  bool ended = false;     // its host answers without it
  bool said_goodbye = false;
};

// Whether it is a lasting peer that has failed, and has not been replaced.
bool is_vacancy(const GonePeer& gone);

class GonePeers {
 public:
  // Beyond this, the oldest of the least important entries is dropped.
  static constexpr std::size_t size_max = 64;
  static constexpr Duration memory = std::chrono::hours(24);
  static constexpr Duration short_memory = std::chrono::minutes(5);
  // How long before a failure its replacement may arrive.
  static constexpr Duration overlap_max = std::chrono::minutes(2);

  struct Config {
    Duration detection_time = std::chrono::seconds(5);  // of a failure, at most
  };

  GonePeers() = default;
  explicit GonePeers(const Config& config) : config_(config) {}

  // What a peer has said in its handshake.
  void set_stores(const Id& peer, bool stores);
  // The leaf set has changed. Transient neighbours are not counted.
  void set_neighbors(std::set<Id> lasting, bool is_full, MonoTime now);
  // A peer has entered the ring. The first call is for this peer itself.
  void arrived(const PeerDescriptor& peer, MonoTime now);
  void add(const PeerDescriptor& peer, GonePeer::Reason reason, MonoTime now);
  // The peer is in the ring. It also replaces a failed peer that had its addresses.
  void returned(const PeerDescriptor& peer);
  void set_ended(const Id& peer, bool ended);
  // The operator declared the peer dead at this time, which does not cover a later failure. Returns
  // whether the peer is now forgotten.
  bool forget(const Id& id, MonoTime declared);

  // When the earliest failure may have happened, among those of peers that may still be running.
  std::optional<MonoTime> outage_start(MonoTime now) const;
  // Oldest first.
  std::vector<GonePeer> list(MonoTime now) const;

 private:
  static constexpr std::size_t storing_max = 1024;

  // A peer that has not replaced another yet.
  struct Newcomer {
    std::uint64_t incarnation = 0;
    MonoTime since;
    bool is_self = false;
  };

  bool is_large_ring(MonoTime now) const { return now < large_until_; }
  bool take_newcomer_for(const PeerDescriptor& failed, MonoTime now);
  void judge_burst(MonoTime now);

  Config config_;
  std::vector<GonePeer> peers_;
  std::vector<Newcomer> newcomers_;  // oldest first
  std::set<Id> neighbors_;
  std::set<Id> storing_;
  bool has_arrived_ = false;
  MonoTime large_until_ = MonoTime::min();
};

}  // namespace canopy::node
