// Lets the receivers of a wide, busy stream share its sending.
//
// A carrier is an internal group whose name is chosen so that this peer is its root. Its members
// are the peers of one set of routes, so its relay plan starts at the publisher. It multicasts
// loads, which are numbered batches. Channels then send only references to them, and stay in charge
// of order, receipts and retries. carried_frames.hpp is the receiving side.
#pragma once

#include <map>
#include <set>

#include "overlay/interest/host.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::channel {

// A load is: u64 number | u32 count | named batch.
inline constexpr std::size_t load_prefix_size = sizeof(std::uint64_t) + sizeof(std::uint32_t);
inline constexpr int carrier_lifetime = 10;  // heartbeats without a load

inline wire::GroupName carrier_group(std::uint64_t carrier) {
  return scribe::internal_group("carrier:" + std::to_string(carrier));
}

class Carriers {
 public:
  struct Place {
    std::uint64_t load = 0;  // 0 if the message is not carried
    std::uint16_t index = 0;
  };
  struct Carrier {
    std::uint64_t id = 0;
    std::set<PeerRef> joining = {};
    MonoTime starts_by = {};  // even if some are still joining
    MonoTime used_at = {};
    MonoTime opened_at = {};
    std::uint64_t open_load = 0;
    wire::BatchWriter writer = {};
    std::vector<std::pair<std::uint64_t, Buffer>> unsent = {};
    bool started = false;

    bool reaches(PeerRef peer) const { return !started || !joining.contains(peer); }
  };

  explicit Carriers(const interest::Host& host) : host_(host) {}

  // Finds or starts the carrier for these sorted peers. Null if there are too many. It is valid
  // until the next flush().
  Carrier* find(const wire::Peers& peers);
  Place add(Carrier& carrier, const wire::NamedEntry& entry);
  bool has_left(std::uint64_t load) const { return !waiting_.contains(load); }
  void on_joined(PeerRef from, std::uint64_t id);
  // A retry suggests that the peer has dropped out. It gets whole copies until it has joined again.
  void doubt(PeerRef peer);
  // Multicasts the loads that are due. Returns whether there were any.
  bool flush();
  void collect_peers(std::vector<PeerRef>& in_use) const;

  std::uint64_t carried() const noexcept { return carried_; }

 private:
  static void seal(Carrier& carrier);
  void invite(Carrier& carrier);

  const interest::Host& host_;
  std::map<wire::Peers, Carrier> carriers_;
  std::set<std::uint64_t> waiting_;  // loads
  std::uint64_t last_load_ = 0;
  std::uint64_t carried_ = 0;
};

}  // namespace canopy::channel
