// Groups through which peers and daemons talk among themselves. Their users recover from a loss, so
// it is not counted with the losses of applications.
#pragma once

#include "overlay/scribe/common/group_name.hpp"

namespace canopy::scribe {

inline bool is_housekeeping(const wire::GroupName& name) noexcept {
  return name.creator.starts_with("$canopy-") && !is_filter_group(name);
}

// Every peer is a member of this group, which carries the changes to the interest table.
inline wire::GroupName table_group() { return internal_group("interest-table"); }
inline const Id& table_group_id() {
  static const Id id = group_id(table_group(), Id::bits);
  return id;
}

}  // namespace canopy::scribe
