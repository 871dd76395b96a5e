// Groups through which peers and daemons talk among themselves. Their users recover from a loss, so
// it is not counted with the losses of applications.
#pragma once

#include "overlay/scribe/common/group_name.hpp"

namespace canopy::scribe {

inline bool is_housekeeping(const wire::GroupName& name) noexcept {
  return name.creator.starts_with("$canopy-") && !is_filter_group(name);
}

}  // namespace canopy::scribe
