#include "canopy/daemon/context.hpp"

#include <canopy/message.hpp>

#include "base/text.hpp"
#include "canopy/output/output.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::tools {

Client::Deadline Context::deadline() const {
  constexpr Duration answer_time_max = std::chrono::seconds(30);
  return std::chrono::steady_clock::now() + timeout.value_or(answer_time_max);
}

InputLimit Context::payload_limit() const {
  return {client.daemon().payload_bytes_max(), "the daemon's --limit-payload"};
}

void Context::report(const boost::json::object& object, std::string_view text) const {
  json ? print_json(object) : print(text);
}

GroupName parse_group(const std::string& text) {
  GroupName group = GroupName::parse(text);
  const bool creator_missing = group.creator.empty() && text.ends_with('@');
  if (!is_valid_name(group.name) || creator_missing ||
      (!group.creator.empty() && !is_valid_name(group.creator))) {
    throw UsageError("'" + text +
                     "' is not a valid group name: give NAME or NAME@CREATOR, each of 1 to 255 "
                     "bytes of printable text");
  }
  return group;
}

const std::string& cluster_name(const Context& context) {
  return context.client.daemon().cluster();
}

GroupName group_of(const Context& context, const std::string& text) {
  GroupName group = parse_group(text);
  if (group.creator.empty()) group.creator = cluster_name(context);
  return group;
}

Key id_of(const GroupName& group) {
  return node::to_key(scribe::group_id({group.name, group.creator}, Id::bits));
}

boost::json::object call_verb(const Context& context, const std::string& verb,
                              const GroupName& group, const std::string& token,
                              const boost::json::object& parameters) {
  return context.ask<boost::json::object>(client::call_verb, escaped(verb), group, token,
                                          parameters);
}

Failure with_manager_advice(const Failure& denial) {
  // The daemon sends no cause with a denial, so only the text tells these two from the others.
  const std::string_view text = denial.what();
  for (const char* other : {"needs a token with", "is reserved for"})
    if (text.find(other) != std::string_view::npos) return denial;
  return {fmt::format("{}. `canopy access` shows who manages the group. If that daemon is "
                      "gone, name this one or a token in --group-operators on every "
                      "daemon",
                      text),
          denial};
}

}  // namespace canopy::tools
