#include "overlay/scribe/state/refills.hpp"

#include <algorithm>

namespace canopy::scribe {

void Refills::add(PeerRef peer, const wire::Position& after, const wire::Position& before,
                  bool congestion) {
  const auto known = std::ranges::find(refills_, peer, &Refill::peer);
  if (known == refills_.end()) {
    refills_.push_back({peer, after, before, congestion});
  } else {
    known->cursor = after;
    if (!known->catches_up()) known->before = before;
  }
}

void Refills::remove(PeerRef peer) {
  std::erase_if(refills_, [peer](const Refill& refill) { return refill.peer == peer; });
  std::erase_if(on_links_, [peer](const RefillOnLink& sent) { return sent.peer == peer; });
}

void Refills::note_sent(const RefillOnLink& sent) {
  std::erase_if(on_links_, [&](const RefillOnLink& known) { return known.peer == sent.peer; });
  if (sent.begin < sent.end) on_links_.push_back(sent);
}

bool Refills::is_on_link(PeerRef peer, const wire::Position& after,
                         std::uint64_t bytes_sent) const {
  const auto sent = std::ranges::find(on_links_, peer, &RefillOnLink::peer);
  return sent != on_links_.end() && after < sent->last && sent->begin <= bytes_sent &&
         bytes_sent < sent->end;
}

bool Refills::catching_up(PeerRef peer) const noexcept {
  return std::ranges::any_of(refills_, [peer](const Refill& refill) {
    return refill.peer == peer && refill.catches_up();
  });
}

std::optional<wire::Position> Refills::uncovered(const wire::Position& base) const noexcept {
  std::optional<wire::Position> earliest;
  for (const Refill& refill : refills_) {
    if (refill.cursor < base && (!earliest || refill.cursor < *earliest)) earliest = refill.cursor;
  }
  return earliest;
}

}  // namespace canopy::scribe
