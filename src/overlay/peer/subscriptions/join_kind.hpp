// Checks JoinOptions, and decides which kind of subscription they ask for. Safe from any thread.
#pragma once

#include <variant>

#include <boost/system/result.hpp>

#include <canopy/subscription.hpp>

#include "overlay/interest/index.hpp"

namespace canopy::peer {

// A member of one group's tree. Whether it reads a log also depends on the group's mode.
struct GroupJoin {
  bool needs_log = false;    // The options make sense only in a durable group.
  bool resumes_log = false;  // The subscription continues from a position in a log.
};
// A subscription to every group that matches a name with a wildcard.
struct PatternJoin {};
// Publishers send straight to the subscription. It is a member of a queue group if the filter names
// one.
struct DirectJoin {
  interest::Filter filter;
};
using JoinKind = std::variant<GroupJoin, PatternJoin, DirectJoin>;

// Whether `until` lies before `from`. A consumer that exists ignores `from`.
inline bool ends_before_start(const JoinOptions& options) {
  return options.from && options.until && options.consumer.empty() &&
         options.from->kind == options.until->kind && options.from->value > options.until->value;
}

DirectJoin direct_join(const wire::GroupName& name, const JoinOptions& options);
boost::system::result<JoinKind> classify_join(const wire::GroupName& name,
                                              const JoinOptions& options);

}  // namespace canopy::peer
