// What direct paths need from their peer's carrier (overlay/channel/carrier.hpp), which multicasts
// the messages of many groups in numbered *loads*. The interface exists because Scribe must not
// include that layer. Not thread-safe.
#pragma once

#include <span>
#include <string_view>

#include "overlay/wire/env.hpp"

namespace canopy::scribe {

class PathCarrier {
 public:
  // Whether the carrier is forming or running.
  virtual bool is_active() const = 0;
  // Whether more than a minimal window of loads has not been admitted yet.
  virtual bool is_backlogged() const = 0;
  // Counts a message for these peers on other machines. Returns whether to call add_record().
  virtual bool takes(std::span<const PeerRef> peers, std::size_t bytes) = 0;
  // Adds a record of a wire::DirectData, and returns the number of its load.
  virtual std::uint64_t add_record(std::string_view record, std::string_view body) = 0;
  // Whether the load is still on its way to the peer. UINT64_MAX stands for future loads.
  virtual bool will_bring(PeerRef peer, std::uint64_t load) const = 0;
  // Whether the peer keeps up with the other members. Its rate then says nothing about its link.
  virtual bool paces(PeerRef peer) const = 0;
  // The peer is late, and must not relay or pace the loads. It may be invited again later.
  virtual void exclude(PeerRef peer) = 0;

 protected:
  ~PathCarrier() = default;
};

}  // namespace canopy::scribe
