// For NodeRef::run(), with the result of Overlay::may_lack_groups().
#pragma once

namespace canopy::node {

struct MissingGroupsQuery {};

}  // namespace canopy::node
