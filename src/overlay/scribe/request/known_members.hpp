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
    absent,   // not to be used until it invites again
    open,     // it is offered what its room and window allow
    resting,  // it had a backlog, and is skipped until another member has taken something
    probing,  // after resting, it is offered one message
    full,     // it will call
  };

  struct Member {
    PeerRef peer;
    State state = State::absent;
    bool draining = false;  // its unanswered offers will be refused, and must return first
    bool called = false;    // it keeps room for this line until it gets an offer or a withdrawal
    bool alone = false;
    bool late = false;            // with a receipt, so the line does not wait for it
    bool has_called = false;      // since the last search
    std::uint64_t given = 0;      // its place in taking turns, in messages
    std::uint32_t in_flight = 0;  // messages
    std::uint32_t room = 1;       // the most that it has reported
    std::uint32_t places = 1;     // the same without the requests that its peer would hold
    std::uint32_t window = anycast_backlog_from;  // the backlog that its speed justifies
    std::uint32_t allowed = 0;  // a larger one, because a search found nobody with much less
    std::optional<std::uint32_t> processed = {};
    std::uint64_t answered_serial = 0;  // the latest offer that has a receipt
    MonoTime answered_at = MonoTime::min();
    std::uint64_t series = 0;
    std::uint64_t found_in = 0;  // rounds; 0: never
    std::uint64_t turn_in = 0;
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
  // `count` messages are no longer in flight.
  static void landed(Member& member, std::uint32_t count);
  void begin_round();
  // The members that a search for new ones need not ask, because they keep calling.
  wire::Peers take_callers();

  // Whose turn it is; null if nobody can be offered anything now.
  // A message that is `overdue` does not wait for the receipt of a nearer member.
  Member* next(bool overdue = false);
  // The members whose whole room is in flight. They take one roomful in each round trip.
  wire::Peers saturated() const;
  // Whether a receipt is due that may let next() succeed.
  bool expects_receipt() const;
  // One member's part of so many messages.
  std::uint32_t share_of(std::uint32_t messages) const;
  // How many more messages it may be offered.
  std::uint32_t credit(const Member& member) const;
  // As in wire::AnycastOffer.
  std::uint32_t backlog_max(const Member& member) const;

 private:
  bool is_recent(std::uint64_t round) const;
  const Member* hindmost() const;
  void open(Member& member);
  Member* next_in_rotation(bool in_turn);

  const bool wants_reply_;
  std::vector<Member> members_;
  std::size_t cursor_ = 0;
  std::uint64_t round_ = 1;
  std::uint64_t series_ = 0;
};

}  // namespace canopy::scribe
