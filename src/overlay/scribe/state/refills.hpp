// What other peers are still owed of one ordered group's stream, as they have
// joined with an older position, or have asked for what they miss.
//
// Each has a cursor, up to which it was sent everything. A data structure
// without I/O; a few entries at most times. Not thread-safe.
#pragma once

#include <optional>
#include <vector>

#include "base/peer.hpp"
#include "overlay/scribe/common/order_item.hpp"

namespace canopy::scribe {

struct Refill {
  PeerRef peer;
  wire::Position cursor;
  // Up to here, this one not included. None: until it has all, and nothing live
  // goes to it before that.
  wire::Position before;

  bool congestion = false;  // it fell behind because its link was too slow

  bool catches_up() const noexcept { return !before; }
  // Whether an item after the cursor is still part of it.
  bool wants(const wire::Position& position) const noexcept { return wants(position, position); }
  bool wants(const wire::Position& first, const wire::Position& last) const noexcept {
    return last > cursor && (catches_up() || first < before);
  }
};

// The part of a link, in terms of wire::LinkStatus::bytes_sent, that carries the latest refill.
struct RefillOnLink {
  PeerRef peer;
  wire::Position last;
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

class Refills {
 public:
  using List = std::vector<Refill>;

  // Whoever is catching up goes on doing so, from the cursor of the newer word.
  void add(PeerRef peer, const wire::Position& after, const wire::Position& before,
           bool congestion = false);
  void remove(PeerRef peer);
  bool catching_up(PeerRef peer) const noexcept;

  void note_sent(const RefillOnLink& sent);
  // Whether what follows `after` has been sent to the peer, and still waits for its link.
  bool is_on_link(PeerRef peer, const wire::Position& after, std::uint64_t bytes_sent) const;

  bool empty() const noexcept { return refills_.empty(); }
  List& all() noexcept { return refills_; }
  const List& all() const noexcept { return refills_; }

  // The earliest cursor from which on a history with this base does not have all.
  std::optional<wire::Position> uncovered(const wire::Position& base) const noexcept;

 private:
  List refills_;
  std::vector<RefillOnLink> on_links_;  // at most one for each peer
};

}  // namespace canopy::scribe
