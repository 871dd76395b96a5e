// The offers of one AnycastLine that have no receipt yet, by their first sequence number.
//
// An offer is repeated to the same member until it is answered, and each copy has a serial number
// of its own. This class decides which receipts count, and keeps KnownMembers::Member::in_flight
// equal to the messages in that member's offers. No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "overlay/scribe/request/anycast_queue.hpp"
#include "overlay/scribe/request/known_members.hpp"

namespace canopy::scribe {

class OpenOffers {
 public:
  struct Offer {
    // A receipt for an earlier offer of the same messages does not count. Nor does the refusal of
    // an earlier copy, because the member may yet take those messages from the latest one.
    bool is_settled_by(const wire::AnycastReceipt& receipt) const {
      if (receipt.serial < first_serial) return false;
      return receipt.taken >= run.count || receipt.serial == serial;
    }

    AnycastRun run;
    PeerRef member;
    std::uint32_t backlog_max = 0;  // See wire::AnycastOffer.
    // These two are the member's values at the time of the first copy.
    std::uint64_t series = 0;
    std::optional<std::uint32_t> processed_before = {};
    std::uint64_t first_serial = 0;
    std::uint64_t serial = 0;  // The serial number of the latest copy.
    MonoTime late_at{};        // At this time the line stops waiting for the member.
    MonoTime due{};            // The time of the next copy.
    Duration pause{};          // How long that copy will wait for its receipt.
  };
  using Iterator = std::map<std::uint64_t, Offer>::iterator;

  bool empty() const noexcept { return offers_.empty(); }
  Iterator begin() { return offers_.begin(); }
  Iterator end() { return offers_.end(); }
  Iterator find(std::uint64_t first) { return offers_.find(first); }

  // The caller must send the first copy before any other, and call note_copy() for each.
  Offer& add(KnownMembers::Member& member, AnycastRun&& run, std::uint32_t backlog_max,
             MonoTime late_at, Duration pause) {
    member.in_flight += run.count;
    member.given += run.count;
    member.called = false;
    const std::uint64_t first = run.first;
    Offer offer{std::move(run), member.peer, backlog_max, member.series, member.processed};
    offer.first_serial = last_serial_ + 1;
    offer.late_at = late_at;
    offer.pause = pause;
    return offers_.emplace_hint(offers_.end(), first, std::move(offer))->second;
  }

  // Numbers the copy that is being sent, and schedules the next one. The pause doubles each time.
  void note_copy(Offer& offer, MonoTime now, Duration pause_max) {
    ++last_serial_;
    offer.serial = last_serial_;
    offer.due = now + offer.pause;
    offer.pause = std::min(2 * offer.pause, pause_max);
  }

  // Ends the offer, and returns its messages.
  AnycastRun remove(Iterator offer, KnownMembers& members) {
    KnownMembers::landed(members[offer->second.member], offer->second.run.count);
    return std::move(offers_.extract(offer).mapped().run);
  }

  // Returns the messages of an offer that its caller has withdrawn. The offer stays without a
  // caller and a body, because its receipt will still report the member's room.
  static AnycastRun withdraw(Offer& offer) {
    AnycastRun run = offer.run;
    offer.run.caller = nullptr;
    offer.run.body = {};
    return run;
  }

  MonoTime next_deadline() const {
    MonoTime earliest = never;
    for (const auto& [first, offer] : offers_)
      earliest = std::min({earliest, offer.late_at, offer.due, offer.run.deadline});
    return earliest;
  }

 private:
  std::map<std::uint64_t, Offer> offers_;
  std::uint64_t last_serial_ = 0;
};

}  // namespace canopy::scribe
