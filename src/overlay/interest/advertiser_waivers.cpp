// The part of Advertiser that decides on waivers, by which a root lets publishers bypass it and
// send only along the group's routes.
#include "overlay/interest/advertiser.hpp"

namespace canopy::interest {

// Returns name_flag::waived, name_flag::counting or 0. A root waives its copies only after it has
// made sure that no subscriber can resume with a position that misses messages.
std::uint32_t Advertiser::waiver_flags(const Id& id, const Group& group) {
  const MonoTime now = host_.env.now();
  const NameCounts* counts = index_.find_name(hash_name(group.name.creator, group.name.name));
  // Members that left before the group was in the table may have had positions.
  if ((group.announced & name_flag::known) == 0 && host_.scribe.was_left(id))
    return name_flag::counting;
  // Until the root's own entry is in the table, that flag is the only record of such members.
  if (!counts || counts->roots == 0) return group.announced & name_flag::counting;
  const bool counts_on = counts->needs_count(now) || (group.member && group.counted);
  // A new root inherits the waiver. Otherwise the members that are moving to it would mistake its
  // new positions for a loss.
  const bool inherits =
      (group.announced & name_flag::known) == 0 && counts->waived == counts->roots;
  if (!counts_on && (inherits || (group.announced & name_flag::waived) != 0))
    return name_flag::waived;
  const Targets* targets = index_.find(group.name, true);
  if (!targets || targets->routes.empty()) return 0;
  if (!counts_on && index_.uses_routes()) {
    if (!waivers_.is_checked(id)) {
      const bool is_new = waivers_.request_check(id);
      if (is_new) host_.env.wake_after({});
    } else if (host_.scribe.is_root(id)) {
      host_.scribe.expire_positions(id);
      return name_flag::waived;
    }
  }
  waivers_.add_retry(id);
  if (waivers_.retry_at() == never)
    waivers_.set_retry_at(host_.env.wake_after(2 * host_.heartbeat()));
  return counts->counted == 0 && now < counts->counted_until ? name_flag::counting : 0;
}

// Each peer has received the routes before this request, and has announced its members of their
// groups in response. It answers once those entries are in every table.
void Advertiser::check_members_for_waivers() {
  if (!waivers_.needs_check() || !changes_.is_started()) return;
  changes_.await_all_owners([this, groups = waivers_.begin_check()] {
    waivers_.finish_check(groups, [this](const Id& id) { update_entry(id); });
    host_.env.wake_after({});
  });
}

}  // namespace canopy::interest
