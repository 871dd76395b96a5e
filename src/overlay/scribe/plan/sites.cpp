#include "overlay/scribe/plan/sites.hpp"

#include <algorithm>
#include <map>

#include "overlay/wire/env.hpp"

namespace canopy::scribe {

std::uint64_t site_mark(PeerRef self, const pastry::NeighborhoodSet& neighbors,
                        const PeerTable& peers) {
  std::uint64_t lowest = peers[self].id.high64();
  for (const auto& neighbor : neighbors.all()) {
    if (Duration(neighbor.distance_us) >= wire::distant_round_trip) break;
    lowest = std::min(lowest, peers[neighbor.peer].id.high64());
  }
  return lowest;
}

std::vector<std::uint64_t> find_sites(const std::vector<SiteReport>& reports) {
  std::map<std::uint64_t, std::uint64_t> site_of;
  for (const SiteReport& report : reports)
    site_of[report.id] = report.mark == 0 ? report.id : std::min(report.id, report.mark);
  // A mark is never above its id, so its own site is final by the time that it is needed.
  std::map<std::uint64_t, std::size_t> sizes;
  for (auto& [id, site] : site_of) {
    if (const auto named = site_of.find(site); named != site_of.end()) site = named->second;
    ++sizes[site];
  }
  std::vector<std::uint64_t> sites;
  sites.reserve(reports.size());
  for (const SiteReport& report : reports) {
    const std::uint64_t site = site_of.at(report.id);
    sites.push_back(sizes.at(site) > 1 ? site : 0);
  }
  return sites;
}

}  // namespace canopy::scribe
