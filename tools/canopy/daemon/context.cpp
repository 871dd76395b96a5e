#include "canopy/daemon/context.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <canopy/message.hpp>

#include "base/text.hpp"
#include "canopy/output/output.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::tools {

Client::Deadline Context::deadline() const {
  constexpr Duration answer_time_max = std::chrono::seconds(30);
  return std::chrono::steady_clock::now() + timeout.value_or(answer_time_max);
}

InputLimit Context::payload_limit() const {
  const std::size_t told = client.version(deadline()).payload_bytes_max();  // 0 from release 0.1.0
  return {told != 0 ? told : wire::default_max_payload, "the daemon's --limit-payload"};
}

void Context::report(const boost::json::object& object, std::string_view text) const {
  json ? print_json(object) : print(text);
}

wire::GroupName parse_group(const std::string& text) {
  GroupName group = GroupName::parse(text);
  const bool creator_missing = group.creator.empty() && text.ends_with('@');
  if (!is_valid_name(group.name) || creator_missing ||
      (!group.creator.empty() && !is_valid_name(group.creator))) {
    throw UsageError("'" + text +
                     "' is not a valid group name: give NAME or NAME@CREATOR, each of 1 to 255 "
                     "bytes of printable text");
  }
  return {std::move(group.name), std::move(group.creator)};
}

std::string cluster_name(Context& context) {
  return context.ask<control::Status>(control::request(&control::Request::mutable_status))
      .cluster();
}

wire::GroupName group_of(Context& context, const std::string& text) {
  wire::GroupName group = parse_group(text);
  if (group.creator.empty()) group.creator = cluster_name(context);
  return group;
}

Id id_of(const wire::GroupName& group) { return scribe::group_id(group, Id::bits); }

control::Access access_of(Context& context, const wire::GroupName& group,
                          const std::string& token) {
  auto request = control::request(&control::Request::mutable_access, control::to_proto(group));
  request.header.set_group_token(token);
  return context.ask<control::Access>(std::move(request));
}

boost::json::object call_verb(Context& context, const std::string& verb,
                              const wire::GroupName& group, const std::string& token,
                              const boost::json::object& parameters) {
  control::RequestEnvelope request;
  control::Call& call = *request.header.mutable_call();
  call.set_verb(escaped(verb));
  if (!group.name.empty()) *call.mutable_group() = control::to_proto(group);
  call.set_token(token);
  call.set_parameters(boost::json::serialize(parameters));
  std::string text;
  context.ask<control::QueueAnswer>(std::move(request), &text);
  return boost::json::parse(text).as_object();
}

Failure with_manager_advice(const Failure& denial) {
  // The daemon sends no cause with a denial, so only the text tells these two from the others.
  const std::string_view text = denial.what();
  for (const char* other : {"needs a token with", "is reserved for"})
    if (text.find(other) != std::string_view::npos) return denial;
  return {fmt::format("{}. `canopy access` shows who manages the group. If that daemon is "
                      "gone, name this one or a token in --group-operators on every "
                      "daemon. Peers before 0.2.0 know no operators",
                      text),
          denial};
}

}  // namespace canopy::tools
