#include "node/bootstrap/election.hpp"

#include <algorithm>
#include <iterator>
#include <set>

#include <boost/endian/conversion.hpp>

#include "base/sha1.hpp"

namespace canopy::node {

void Election::seed_announced(const wire::Candidates& candidates, MonoTime now) {
  for (const wire::Candidate& candidate : candidates) {
    // The announcement may be one interval old. Without that, entries could circulate for ever.
    const Sighting sighting{now - std::chrono::milliseconds(candidate.age_ms) - update_interval,
                            candidate.ready};
    if (candidate.id == self_) {
      listed_until_ = std::max(listed_until_, sighting.time + memory);
      continue;
    }
    Sighting& known = upstream_.try_emplace(candidate.id, sighting).first->second;
    if (known.time < sighting.time) known = sighting;
    if (upstream_.size() >= wire::candidates_max) upstream_.erase(std::prev(upstream_.end()));
  }
}

void Election::caller_announced(const wire::Candidates& candidates, MonoTime now) {
  if (candidates.empty()) return;
  called_until_ = now + memory;
  if (candidates.front().ready && candidates.front().id < self_) deferring_until_ = now + memory;
}

bool Election::update(const SeedSurvey& seeds, bool forced, MonoTime now) {
  std::erase_if(upstream_, [&](const auto& entry) { return entry.second.time + memory < now; });
  const bool is_seed = seeds.includes_self || now < listed_until_;
  if (!forced && !(is_seed && seeds.joining + 1 > seeds.missing)) {
    ready_since_ = never;
    return false;
  }
  ready_since_ = std::min(ready_since_, now);
  if (!seeds.all_tried || now < deferring_until_) return false;
  if (std::min(now, seeds.oldest_answer) < ready_since_ + settling_time) return false;
  return std::none_of(upstream_.begin(), upstream_.lower_bound(self_), [&](const auto& lower) {
    return lower.second.ready || now < ready_since_ + grace;
  });
}

wire::Candidates Election::announcement(MonoTime now) const {
  wire::Candidates candidates{{self_, 0, ready_since_ != never}};
  for (const auto& [id, sighting] : upstream_) {
    const auto age_ms = (now - sighting.time) / std::chrono::milliseconds(1);
    candidates.push_back({id, static_cast<std::uint32_t>(age_ms), sighting.ready});
  }
  return candidates;
}

Uuid derive_cluster_uuid(const std::string& name, const std::vector<std::string>& addresses) {
  std::string text = name;
  for (const std::string& address : std::set(addresses.begin(), addresses.end()))
    text += '\n' + address;
  const auto hash = sha1(text);
  return Uuid::from_random_bits(boost::endian::load_big_u64(hash.data()),
                                boost::endian::load_big_u64(hash.data() + 8));
}

}  // namespace canopy::node
