// Tells which of a group's publishes are still on the link to the next hop.
//
// The link is reliable, so a retry of such a publish would only queue behind the original and slow
// it down. Transmissions are numbered, and leave in that order. No I/O and no clock.
#pragma once

#include <algorithm>
#include <cstdint>

#include "overlay/wire/env.hpp"

namespace canopy::scribe {

class LinkTransit {
 public:
  // Returns the transmission's number.
  std::uint64_t send() noexcept { return ++sent_; }
  // The transmission has arrived, and so have all earlier ones.
  void acknowledged(std::uint64_t number) noexcept { arrived_ = std::max(arrived_, number); }
  bool has_arrived(std::uint64_t number) const noexcept { return number <= arrived_; }

  // Infers arrivals from the link's byte counts. `queued` means that some of the group's data has
  // not been written to the socket yet.
  void observe(const wire::LinkProgress& link, bool queued) noexcept {
    // The counts of a new connection start again, and it carries nothing of the old one.
    const bool reconnected = link.committed < written_bytes_;
    if (link.delivered < written_bytes_ && !reconnected) return;
    acknowledged(written_);
    if (queued) return;
    written_ = sent_;
    written_bytes_ = link.committed;
    if (link.delivered >= written_bytes_) acknowledged(written_);
  }

 private:
  std::uint64_t sent_ = 0;
  std::uint64_t arrived_ = 0;
  // The transmissions up to `written_` lie within the link's first `written_bytes_`.
  std::uint64_t written_ = 0;
  std::uint64_t written_bytes_ = 0;
};

}  // namespace canopy::scribe
