// Groups through which peers and daemons talk among themselves. Their users recover from a loss, so
// it is not counted with the losses of applications.
#pragma once

#include "base/text/daemon_groups.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::scribe {

inline bool is_housekeeping(const wire::GroupName& name) noexcept {
  return name.creator.starts_with("$canopy-") && !is_filter_group(name);
}

// Whether publishers keep the group's messages, because applications would be told of their loss.
inline bool is_recoverable(const wire::GroupName& name) noexcept {
  return !is_housekeeping(name) && name.name != placement_group_name;
}

// A crowded peer's messages to many names share one of these (overlay/channel/carrier.hpp).
inline wire::GroupName carrier_group(std::uint64_t carrier) {
  return internal_group("carrier:" + std::to_string(carrier));
}
inline bool is_carrier(const wire::GroupName& name) noexcept {
  return is_internal(name) && name.name.starts_with("carrier:");
}

// Every peer is a member of this group, which carries the changes to the interest table.
inline wire::GroupName table_group() { return internal_group("interest-table"); }
inline const Id& table_group_id() {
  static const Id id = group_id(table_group(), Id::bits);
  return id;
}

}  // namespace canopy::scribe
