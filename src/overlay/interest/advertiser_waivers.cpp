// The part of Advertiser that lets publishers bypass the groups whose root this peer is.
#include "overlay/interest/advertiser.hpp"

namespace canopy::interest {

// Publishers bypass a root only after it has made sure that nobody resumes with a wrong count.
std::uint32_t Advertiser::root_flags(const Id& id, const Group& group) {
  const MonoTime now = host_.env.now();
  const NameCounts* counts = index_.find_name(hash_name(group.name.creator, group.name.name));
  // Members that left before the group was in the table may have had positions.
  if ((group.announced & name_flag::known) == 0 && host_.scribe.was_left(id))
    return name_flag::counting;
  // Until its own entry is in the table, that flag is all that remembers them.
  if (!counts || counts->roots == 0) return group.announced & name_flag::counting;
  const bool counts_on = counts->needs_count(now) || (group.member && group.counted);
  // A successor inherits the waiver. Members that are moving to it would mistake new numbers for a
  // loss.
  const bool inherits =
      (group.announced & name_flag::known) == 0 && counts->waived == counts->roots;
  if (!counts_on && (inherits || (group.announced & name_flag::waived) != 0))
    return name_flag::waived;
  const Targets* targets = index_.find(group.name, true);
  if (!targets || targets->routes.empty()) return 0;
  if (!counts_on && index_.uses_routes()) {
    if (listed_.contains(id) && host_.scribe.retire_positions(id)) return name_flag::waived;
    if (!listed_.contains(id) && unlisted_.insert(id).second) host_.env.wake_after({});
  }
  waivers_due_.insert(id);
  if (waivers_at_ == never) waivers_at_ = host_.env.wake_after(2 * host_.heartbeat());
  return counts->counted == 0 && now < counts->counted_until ? name_flag::counting : 0;
}

// Each peer has had the routes before this request, and answers once its members are in the table.
void Advertiser::await_listing() {
  if (unlisted_.empty() || !changes_.is_started() || std::exchange(awaits_listing_, true)) return;
  changes_.await_all_owners([this, groups = std::exchange(unlisted_, {})] {
    awaits_listing_ = false;
    listed_ = groups;
    for (const Id& id : groups) {
      unlisted_.erase(id);
      review(id);
    }
    listed_.clear();
    host_.env.wake_after({});
  });
}

}  // namespace canopy::interest
