#include "overlay/scribe/request/known_members.hpp"

#include <algorithm>

#include "base/find.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t known_members_max = 256;  // Members that are in use may exceed this.
constexpr std::uint64_t rounds_remembered = 3;
constexpr std::uint32_t member_window_max = 16'384;

bool is_unused(const KnownMembers::Member& member) {
  return member.in_flight == 0 && !member.called;
}

bool is_answering(const KnownMembers::Member& member) {
  using State = KnownMembers::State;
  return member.in_flight != 0 && !member.late &&
         (member.state == State::open || member.state == State::probing);
}

}  // namespace

KnownMembers::Member* KnownMembers::find(PeerRef peer) {
  return find_by(members_, peer, &Member::peer);
}

KnownMembers::Member& KnownMembers::operator[](PeerRef peer) {
  if (Member* known = find(peer)) return *known;
  if (members_.size() >= known_members_max) {
    const auto oldest = std::ranges::find_if(members_, is_unused);
    if (oldest != members_.end()) members_.erase(oldest);
  }
  members_.push_back({.peer = peer, .series = ++series_});
  return members_.back();
}

// Returns the member that has been given least, among those that take turns and keep up.
const KnownMembers::Member* KnownMembers::hindmost() const {
  const Member* found = nullptr;
  for (const Member& member : members_) {
    if (member.state == State::open && !member.late && is_recent(member.turn_in) &&
        member.room >= member.window && (!found || member.given < found->given))
      found = &member;
  }
  return found;
}

// The member starts level with the others, and does not make up for the turns that it has missed.
void KnownMembers::open(Member& member) {
  if (member.state == State::open) return;
  if (const Member* last = hindmost()) member.given = last->given;
  member.state = State::open;
}

wire::Peers KnownMembers::take_callers() {
  wire::Peers callers;
  for (Member& member : members_) {
    if (member.called_since_search && member.state == State::full) callers.push_back(member.peer);
    member.called_since_search = false;
  }
  return callers;
}

bool KnownMembers::forget_calls() {
  bool has_any_called = false;
  for (Member& member : members_) {
    if (member.called) has_any_called = true;
    member.called = false;
  }
  return has_any_called;
}

KnownMembers::Member& KnownMembers::invited(PeerRef peer,
                                            const wire::AnycastInvitation& invitation) {
  Member& member = (*this)[peer];
  const bool is_call = invitation.search == wire::MessageId{};
  open(member);
  member.found_in = round_;
  member.room = std::max({invitation.room, is_call ? 1 : member.room, 1U});
  // The cap keeps the sum below from overflowing.
  const std::uint32_t backlog = std::min(invitation.backlog, UINT32_MAX / 2);
  member.backlog_allowed =
      backlog < anycast_backlog_from ? 0 : backlog + backlog / 8 + anycast_backlog_from;
  if (is_call || member.in_flight == 0) member.series = ++series_;
  if (is_call) {
    member.called = true;
    member.called_since_search = true;
    member.draining = member.in_flight != 0;
  } else {
    member.alone = invitation.alone;
    member.places = std::max(member.places, invitation.room);
    if (const Member* last = is_recent(member.turn_in) ? nullptr : hindmost())
      member.given = last->given;
    if (invitation.in_turn) member.turn_in = round_;
  }
  return member;
}

void KnownMembers::answered(Member& member, const wire::AnycastReceipt& receipt,
                            std::uint64_t series, std::optional<std::uint32_t> processed_before) {
  using Refusal = wire::AnycastRefusal;
  member.room = std::max(member.room, receipt.room);
  member.processed = receipt.processed;
  // A responder that is kept busy neither calls nor is found by searches.
  if (wants_reply_ && receipt.taken != 0 && member.in_flight > member.places)
    member.found_in = round_;
  if (const Member* last = member.late ? hindmost() : nullptr) member.given = last->given;
  member.late = false;
  // The counter starts again if the member has left the tree in between. The difference is then
  // negative, and wraps around.
  const std::uint32_t done = receipt.processed - processed_before.value_or(receipt.processed);
  if (done < UINT32_MAX / 2)
    member.window = std::max(member.window, std::min(2 * done, member_window_max));
  if (receipt.taken != 0) {
    for (Member& other : members_) {
      if (other.state == State::resting && &other != &member) other.state = State::probing;
    }
  }
  if (receipt.refusal == Refusal::none) {
    if (member.state == State::probing) open(member);
  } else if (receipt.refusal == Refusal::backlog) {
    if (member.state != State::absent) member.state = State::resting;
    member.backlog_allowed = 0;
  } else if (receipt.refusal != Refusal::waits) {
    member.state = State::absent;
  } else if (series == member.series) {
    // The refusal of an earlier series must not undo a call that has come since.
    member.state = State::full;
    member.draining = true;
    member.series = ++series_;
  }
}

void KnownMembers::landed(Member& member, std::uint32_t count) {
  member.in_flight -= count;
  if (member.in_flight != 0) return;
  member.draining = false;
  member.late = false;
}

bool KnownMembers::is_recent(std::uint64_t round) const {
  return round != 0 && round + rounds_remembered > round_;
}

void KnownMembers::begin_round() {
  ++round_;
  for (Member& member : members_) {
    member.window = std::max(anycast_backlog_from, member.window - member.window / 4);
    member.backlog_allowed = 0;
    if (member.state != State::full && !member.called && !is_recent(member.found_in))
      member.state = State::absent;
  }
  std::erase_if(members_, [](const Member& member) {
    return member.state == State::absent && is_unused(member) &&
           member.window == anycast_backlog_from;
  });
}

std::uint32_t KnownMembers::backlog_max(const Member& member) const {
  return wants_reply_ || member.alone ? 0 : std::max(member.window, member.backlog_allowed);
}

std::uint32_t KnownMembers::credit(const Member& member) const {
  if (member.draining || (member.state != State::open && member.state != State::probing)) return 0;
  std::uint32_t limit = member.state == State::probing ? 1 : member.room;
  if (const std::uint32_t level = backlog_max(member)) limit = std::min(limit, level);
  return limit - std::min(limit, member.in_flight);
}

KnownMembers::Member* KnownMembers::next_in_rotation(bool in_turn) {
  // No member may get more than a window ahead of the hindmost. Otherwise the one with the
  // shortest round trip would get nearly everything.
  const Member* last = in_turn ? hindmost() : nullptr;
  const std::uint64_t given_max = last ? last->given + last->window : UINT64_MAX;
  for (std::size_t step = 1; step <= members_.size(); ++step) {
    const std::size_t index = (cursor_ + step) % members_.size();
    Member& member = members_[index];
    if (is_recent(member.turn_in) != in_turn || credit(member) == 0 || member.given > given_max)
      continue;
    cursor_ = index;
    return &member;
  }
  return nullptr;
}

KnownMembers::Member* KnownMembers::next(bool overdue) {
  // A request waits at a responder only if no other is free.
  const auto queued = [](const Member& member) {
    return member.in_flight + 1 - std::min(member.in_flight + 1, member.places);
  };
  Member* chosen = nullptr;
  for (Member& member : members_) {
    if (credit(member) == 0) continue;
    // A member that has called is keeping its room from other origins.
    if (member.called) return &member;
    if (!chosen || queued(member) < queued(*chosen) ||
        (queued(member) == queued(*chosen) && member.turn_in > chosen->turn_in))
      chosen = &member;
  }
  if (wants_reply_ || !chosen) return chosen;
  if (Member* member = next_in_rotation(true)) return member;
  // The other members are used only if none of those that take turns is about to have room.
  const bool near_one_answers = std::ranges::any_of(members_, [&](const Member& member) {
    return is_recent(member.turn_in) && is_answering(member) &&
           !(overdue && member.in_flight >= member.room);
  });
  return near_one_answers ? nullptr : next_in_rotation(false);
}

wire::Peers KnownMembers::saturated() const {
  wire::Peers peers;
  for (const Member& member : members_)
    if (is_answering(member) && member.in_flight >= member.room && !member.alone)
      peers.push_back(member.peer);
  return peers;
}

bool KnownMembers::expects_receipt() const { return std::ranges::any_of(members_, is_answering); }

std::uint32_t KnownMembers::share_of(std::uint32_t messages) const {
  const auto open = static_cast<std::uint32_t>(
      std::max<std::ptrdiff_t>(std::ranges::count(members_, State::open, &Member::state), 1));
  return std::max((messages + open - 1) / open, 1U);
}

}  // namespace canopy::scribe
