// call: runs any administrative verb of the daemon.
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "canopy/commands.hpp"
#include "canopy/output/output.hpp"
#include "common/escaped.hpp"

namespace canopy::tools {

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
  context.client.ask<control::QueueAnswer>(std::move(request), context.deadline(), &text);
  return boost::json::parse(text).as_object();
}

int run(Context& context, const CallCommand& command) {
  boost::json::object parameters;
  for (const std::string& parameter : command.parameters) {
    const std::size_t equals = parameter.find('=');
    if (equals == std::string::npos) throw UsageError("call: --set needs NAME=VALUE");
    if (!parameters.emplace(parameter.substr(0, equals), parameter.substr(equals + 1)).second)
      throw UsageError("call: --set gives a parameter twice");
  }
  const auto group = command.group.empty() ? wire::GroupName() : group_of(context, command.group);
  print_json(call_verb(context, command.verb, group, command.group_token, parameters));
  return 0;
}

}  // namespace canopy::tools
