// The members that have invited one line of anycasts, and which of them gets the next offer.
//
// Members that a search met first take turns; for requests, the latest of them is the nearest and
// is preferred. The others are used only when these have no room or a backlog. A member may hold
// twice as many unprocessed messages as it was seen to process in a round trip, so a slow one gets
// few. Members are forgotten after some rounds of searches that do not find them.
//
// A plain value without a clock. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/wire/anycast_messages.hpp"

namespace canopy::scribe {

// A subscriber with so many unprocessed anycasts is passed over if another has fewer.
inline constexpr std::uint32_t anycast_backlog_from = 4;

class KnownMembers {
 public:
  enum class State : std::uint8_t {
    absent,   // The member gets no offers until it invites the line again.
    open,     // It is offered what its room and window allow.
    resting,  // It had a backlog, and is skipped until another member has taken something.
    probing,  // It has rested, and is offered one message at a time until it takes one.
    full,     // It has no room, and will call the line when it has some.
  };

  struct Member {
    PeerRef peer;
    State state = State::absent;
    // The member will refuse its open offers. It gets no more until those have returned.
    bool draining = false;
    bool called = false;  // It keeps room for this line until it gets an offer or a withdrawal.
    bool alone = false;   // The latest search found it to be the group's only member.
    bool late = false;    // A receipt is overdue, so the line does not wait for this member.
    bool called_since_search = false;  // It has called since the last take_callers().
    std::uint64_t given = 0;      // The messages given to it, adjusted for turns that it missed.
    std::uint32_t in_flight = 0;  // The messages in its open offers.
    std::uint32_t room = 1;       // The most room that it has reported since its latest call.
    // The most room that it has reported to a search. This leaves out the requests that its peer
    // would hold (held_requests.hpp).
    std::uint32_t places = 1;
    std::uint32_t window = anycast_backlog_from;  // The backlog that its speed justifies.
    // If a search has chosen it despite its backlog, that backlog may grow to this size.
    std::uint32_t backlog_allowed = 0;
    std::optional<std::uint32_t> processed = {};  // The counter from its latest receipt.
    std::uint64_t answered_serial = 0;  // The serial number of the latest offer with a receipt.
    MonoTime answered_at = MonoTime::min();
    std::uint64_t series = 0;    // See wire::AnycastOffer.
    std::uint64_t found_in = 0;  // The latest round in which it was found, or 0.
    std::uint64_t turn_in = 0;   // The latest round in which a search met it first, or 0.
  };

  explicit KnownMembers(bool wants_reply) : wants_reply_(wants_reply) {}

  // Adds the peer as absent if it is unknown. That invalidates references to others.
  Member& operator[](PeerRef peer);
  Member* find(PeerRef peer);
  std::vector<Member>& all() { return members_; }
  const std::vector<Member>& all() const { return members_; }

  Member& invited(PeerRef peer, const wire::AnycastInvitation& invitation);
  // `series` and `processed_before` are the member's values when the offer left.
  void answered(Member& member, const wire::AnycastReceipt& receipt, std::uint64_t series,
                std::optional<std::uint32_t> processed_before);
  // An offer of `count` messages has ended.
  static void landed(Member& member, std::uint32_t count);
  // Shrinks all windows, and drops the members that recent rounds have not found.
  void begin_round();
  // Returns the members that a search for new ones need not ask, because they keep calling.
  wire::Peers take_callers();
  // Clears Member::called, and returns whether any member had called.
  bool forget_calls();

  // Returns the member whose turn it is, or null if nobody can be offered anything now.
  // A message that is `overdue` does not wait for the receipt of a nearer member.
  Member* next(bool overdue = false);
  // Returns the members whose whole room is in flight, so that the round trip limits their rate.
  wire::Peers saturated() const;
  // Whether a receipt is due that may let next() succeed.
  bool expects_receipt() const;
  // Divides the messages among the open members, and rounds up.
  std::uint32_t share_of(std::uint32_t messages) const;
  // How many more messages the member may be offered.
  std::uint32_t credit(const Member& member) const;
  // The value for wire::AnycastOffer::backlog_max.
  std::uint32_t backlog_max(const Member& member) const;

 private:
  bool is_recent(std::uint64_t round) const;
  const Member* hindmost() const;
  void open(Member& member);
  Member* next_in_rotation(bool in_turn);

  const bool wants_reply_;
  std::vector<Member> members_;
  std::size_t cursor_ = 0;  // The index of the member that the rotation chose last.
  std::uint64_t round_ = 1;
  std::uint64_t series_ = 0;
};

}  // namespace canopy::scribe
