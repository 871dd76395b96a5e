// retention and purge: change what a durable group keeps.
#include "base/options/option_value.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct RetentionCommand : GroupCommand {
  json::object parameters;
  bool keep_last = false;
};

// Checks an option here, and passes its text on to the daemon.
template <class Accepts>
cli::Check pass_on(json::object& parameters, const char* name, Accepts accepts,
                   std::string_view forms) {
  return [=, &parameters](const std::string& text) {
    parameters[name] = text;
    return accepts(text) ? "" : fmt::format("'{}' is not allowed: give {}", text, forms);
  };
}

json::object run_verb(Context& context, const RetentionCommand& command, const char* verb) {
  const GroupName group = group_of(context, command.group);
  const json::object answer = managing(command.group, [&] {
    return call_verb(context, verb, group, command.token, command.parameters);
  });
  json::object result;
  put_group(result, group);
  for (const auto& field : answer) result[field.key()] = field.value();
  return result;
}

int run_retention(Context& context, const RetentionCommand& given) {
  if (given.parameters.empty())
    throw UsageError(
        "retention: give --max-age, --max-size or --keep-last; `canopy history` shows them");
  const json::object result = run_verb(context, given, "set-retention");
  if (context.json) {
    print_json(result);
  } else {
    print_line("max age    " + age_limit_text(listed_number(result, "max_age_ms")));
    print_line("max size   " + size_limit_text(listed_number(result, "max_size")));
    if (result.at("keep_last").as_bool()) print_line("keeps      the last message of each name");
  }
  return 0;
}

void declare_retention(Command& command) {
  auto& given = command.runs(run_retention);
  add_group(command, given.group);
  add_token(command, given);
  command
      .option_read_by("--max-age",
                      pass_on(given.parameters, "max_age", node::parse_age, node::age_forms),
                      "How long the group keeps messages; 0 for no limit")
      .value_name("DURATION");
  command
      .option_read_by("--max-size",
                      pass_on(given.parameters, "max_size", parse_byte_size, node::size_forms),
                      "How much the group keeps; 0 for no limit")
      .value_name("SIZE");
  command.flag("--keep-last", given.keep_last,
               "From now on, keep the last message of each name, whatever the limits");
  command.check([&given] {
    if (given.keep_last) given.parameters["keep_last"] = true;
  });
  command.footer(
      "Needs the right to manage. A limit that is not given stays as it is. Messages beyond the\n"
      "new limits are removed at once. Consumers keep their positions. `canopy history` shows\n"
      "the limits.");
}

const Registration retention_entry(Section::groups, 80, "retention", declare_retention,
                                   "Change how long and how much a durable group keeps");

int run_purge(Context& context, const RetentionCommand& given) {
  const json::object result = run_verb(context, given, "purge");
  const std::uint64_t first = listed_number(result, "first");
  const std::uint64_t last = listed_number(result, "last");
  if (context.json) {
    print_json(result);
  } else {
    print_line(fmt::format("removed {}; {}", counted(listed_number(result, "removed"), "message"),
                           first > last ? fmt::format("the next is #{}", first)
                                        : fmt::format("#{} to #{} remain", first, last)));
  }
  return 0;
}

void declare_purge(Command& command) {
  auto& given = command.runs(run_purge);
  add_group(command, given.group);
  add_token(command, given);
  command
      .option_read_by(
          "--before",
          pass_on(given.parameters, "before", node::parse_purge_end, node::purge_end_forms),
          "Keep this message and later ones (default: remove all)")
      .value_name("POSITION|TIME");
  command.footer(
      "Needs the right to manage. Positions are not reused, and consumers keep theirs. One that\n"
      "has not read the removed messages is told of a gap.");
}

const Registration purge_entry(Section::groups, 90, "purge", declare_purge,
                               "Remove a durable group's messages, and keep its consumers");

}  // namespace
}  // namespace canopy::tools
