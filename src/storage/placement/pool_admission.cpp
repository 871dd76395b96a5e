#include "storage/placement/pool_admission.hpp"

#include <algorithm>

namespace canopy::placement {

namespace {
// A gateway of this cluster shows itself alive in the first database within two or three polls.
constexpr std::uint64_t foreign_after_ms = 1500;
}  // namespace

bool PoolAdmission::admits(const Renewals& users, const std::optional<std::set<GatewayId>>& own) {
  std::erase_if(strangers_,
                [&](const auto& entry) { return !own || !users.contains(entry.first); });
  if (users.empty()) return !is_foreign_;
  if (!own) return false;
  if (std::ranges::any_of(users, [&](const auto& user) { return own->contains(user.first); }))
    return true;
  for (const auto& [id, renewal] : users)
    is_foreign_ |= renewal >= strangers_.try_emplace(id, renewal).first->second + foreign_after_ms;
  return false;
}

}  // namespace canopy::placement
