#include "overlay/scribe/plan/relay_choice.hpp"

#include <algorithm>

namespace canopy::scribe {
namespace {

// A change must promise this factor, because estimates are rough and changes cause pauses.
constexpr double worthwhile_gain = 1.15;
// Only an uplink this many times slower than usual counts as weak.
constexpr double weak_factor = 2;

// Returns the rate that an ordinary relay is assumed to reach. Weak relays hold back those below
// them, so this is a high quantile. Until more peers than the root's own children have reached
// their limits, the others may be as fast as the root.
double usual_uplink(const std::vector<RelayCandidate>& peers, const Uplink& root,
                    std::uint32_t stripes) {
  std::vector<std::uint64_t> rates;
  std::size_t saturated = 0;
  for (const RelayCandidate& peer : peers) {
    if (peer.uplink.rate != 0) rates.push_back(peer.uplink.rate);
    saturated += peer.uplink.saturated ? 1 : 0;
  }
  std::ranges::sort(rates);
  const std::uint64_t quartile = rates.empty() ? 1 : rates[rates.size() * 3 / 4];
  const bool unexplored = saturated <= stripes && saturated < peers.size();
  return static_cast<double>(std::max(quartile, unexplored ? root.rate : 0));
}

}  // namespace

void choose_relays(std::vector<RelayCandidate>& peers, const Uplink& root, std::uint32_t stripes) {
  if (peers.empty()) return;
  const double usual = usual_uplink(peers, root, stripes);
  // The rate of the stream that this peer could sustain as one of so many relays.
  const auto stream_rate = [&](const RelayCandidate& peer, std::size_t relays) {
    const auto measured = static_cast<double>(peer.uplink.rate);
    const bool weak = peer.uplink.saturated && measured * weak_factor < usual;
    const std::size_t edges = (stripes * (peers.size() - 1) + relays - 1) / relays;
    return (weak ? measured : usual) /
           std::max(1.0, peer.published + static_cast<double>(edges) / stripes);
  };
  std::vector<RelayCandidate*> best_first;
  for (RelayCandidate& peer : peers) {
    if (!peer.willing) peer.relays = false;
    if (peer.willing) best_first.push_back(&peer);
  }
  std::ranges::stable_sort(best_first, std::greater(), [&](const RelayCandidate* peer) {
    return stream_rate(*peer, peers.size());
  });

  const double root_alone = static_cast<double>(root.rate) / static_cast<double>(peers.size());
  double best_rate = root_alone;
  std::size_t best_count = 0;
  for (std::size_t count = 1; count <= best_first.size(); ++count) {
    const double rate = stream_rate(*best_first[count - 1], count);
    if (rate < best_rate) continue;
    best_rate = rate;
    best_count = count;
  }
  const auto current =
      static_cast<std::size_t>(std::ranges::count(peers, true, &RelayCandidate::relays));
  double current_rate = current == 0 ? root_alone : usual;
  for (const RelayCandidate& peer : peers) {
    if (peer.relays) current_rate = std::min(current_rate, stream_rate(peer, current));
  }
  if (best_rate <= current_rate * worthwhile_gain) return;
  for (std::size_t i = 0; i < best_first.size(); ++i) best_first[i]->relays = i < best_count;
}

}  // namespace canopy::scribe
