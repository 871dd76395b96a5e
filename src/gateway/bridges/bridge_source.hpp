// A bridge is stored under its queue and a group name that also holds its settings:
//
//   NAME ['\n' FILTER] [by_key_suffix] [to_group_suffix]
//
// Neither a name nor a filter has a line feed, so the parts cannot be confused. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include <canopy/bridge.hpp>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/api/bridged_message.hpp"

namespace canopy::detail {

inline constexpr std::string_view to_group_suffix = "\n\ngroup";

inline GroupName bridge_source(const BridgeSpec& spec) {
  GroupName group = spec.group;
  if ((group.name + spec.filter).contains('\n')) return {"\n", group.creator};  // invalid
  if (!spec.filter.empty()) group.name += '\n' + spec.filter;
  if (spec.groups == MessageGroups::by_key) group.name += queue::by_key_suffix;
  if (spec.direction == BridgeDirection::to_group) group.name += to_group_suffix;
  return group;
}

inline std::string without_key_suffix(std::string source) {
  if (source.ends_with(queue::by_key_suffix))
    source.resize(source.size() - queue::by_key_suffix.size());
  return source;
}
inline std::string name_in(const std::string& source) {
  return source.substr(0, source.find('\n'));
}
// Only for a bridge from a group.
inline std::string filter_in(const std::string& source) {
  return without_key_suffix(source).erase(0, name_in(source).size() + 1);
}

inline GroupName group_of(const queue::BridgeName& bridge) {
  return {name_in(bridge.group.name), bridge.group.creator};
}
inline bool feeds_group(const queue::BridgeName& bridge) {
  return bridge.group.name.ends_with(to_group_suffix);
}

// Leaves the default creator to the node, because that of a client is its daemon's.
inline GroupName relative_name(const GroupName& group, const std::string& cluster) {
  return {group.name, group.creator == cluster ? "" : group.creator};
}

}  // namespace canopy::detail
