// call: runs any administrative verb of the daemon.
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

struct CallCommand : GroupCommand {
  std::string verb;
  std::vector<std::string> parameters;  // NAME=VALUE
};

int run_call(Context& context, const CallCommand& command) {
  boost::json::object parameters;
  for (const std::string& parameter : command.parameters) {
    const std::size_t equals = parameter.find('=');
    if (equals == std::string::npos) throw UsageError("call: --set needs NAME=VALUE");
    if (!parameters.emplace(parameter.substr(0, equals), parameter.substr(equals + 1)).second)
      throw UsageError("call: --set gives a parameter twice");
  }
  const auto group = command.group.empty() ? GroupName() : group_of(context, command.group);
  print_json(call_verb(context, command.verb, group, command.token, parameters));
  return 0;
}

void declare_call(Command& command) {
  auto& given = command.runs(run_call);
  command
      .option("verb", given.verb,
              "Such as members, access or commit; an unknown verb lists them all")
      .required()
      .value_name("VERB");
  command.option("group", given.group, "NAME or NAME@CREATOR").value_name("GROUP");
  command.option("--set", given.parameters, "A parameter of the verb")
      .repeatable()
      .value_name("NAME=VALUE");
  add_token_file(command, given.token_file);
  command.check([&] {
    if (!given.group.empty()) parse_group(given.group);
    given.token = presented_token(given.token_file);
  });
}

const Registration call_entry(Section::admin, 30, "call", declare_call,
                              "Run one of the daemon's administrative verbs, and print its JSON");

}  // namespace
}  // namespace canopy::tools
