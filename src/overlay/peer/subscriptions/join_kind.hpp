// Checks JoinOptions, and decides which kind of subscription they ask for.
#pragma once

#include <variant>

#include <boost/system/result.hpp>

#include <canopy/subscription.hpp>

#include "overlay/interest/index.hpp"

namespace canopy::peer {

// A member of one group's tree. Whether it reads a log also depends on the group's mode.
struct GroupJoin {
  bool needs_log = false;    // the options make sense only in a durable group
  bool resumes_log = false;  // they continue from a position in a log
};
struct PatternJoin {};
// Publishers send straight to it. It is a member of a queue group if the filter names one.
struct DirectJoin {
  interest::Filter filter;
};
using JoinKind = std::variant<GroupJoin, PatternJoin, DirectJoin>;

DirectJoin direct_join(const wire::GroupName& name, const JoinOptions& options);
boost::system::result<JoinKind> classify_join(const wire::GroupName& name,
                                              const JoinOptions& options);

}  // namespace canopy::peer
