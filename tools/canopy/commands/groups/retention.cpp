// retention and purge: change what a durable group keeps.
#include "canopy/commands/groups/retention.hpp"

#include "base/options/option_value.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

// Checks an option here, and passes its text on to the daemon.
template <class Accepts>
cli::Check pass_on(const std::shared_ptr<json::object>& parameters, const char* name,
                   Accepts accepts, std::string_view forms) {
  return [=](const std::string& text) {
    (*parameters)[name] = text;
    return accepts(text) ? "" : fmt::format("'{}' is not allowed: give {}", text, forms);
  };
}

json::object run_verb(Context& context, const GroupCommand& command, const char* verb,
                      const json::object& parameters) {
  const wire::GroupName group = group_of(context, command.group);
  const json::object answer = managing(
      command.group, [&] { return call_verb(context, verb, group, command.token, parameters); });
  json::object result;
  put_group(result, group);
  for (const auto& field : answer) result[field.key()] = field.value();
  return result;
}

std::uint64_t number_in(const json::object& object, std::string_view name) {
  return object.at(name).to_number<std::uint64_t>();
}

}  // namespace

std::string age_limit_text(std::uint64_t age_ms) {
  return age_ms == 0 ? "unlimited" : format_duration(std::chrono::milliseconds(age_ms));
}

std::string size_limit_text(std::uint64_t bytes) {
  return bytes == 0 ? "unlimited" : format_byte_size(bytes);
}

GroupCommand::Run declare_retention(cli::Command command) {
  const auto limits = std::make_shared<json::object>();
  command
      .option_read_by("--max-age", pass_on(limits, "max_age", node::parse_age, node::age_forms),
                      "How long the group keeps messages; 0 for no limit")
      .value_name("DURATION");
  command
      .option_read_by("--max-size", pass_on(limits, "max_size", parse_byte_size, node::size_forms),
                      "How much the group keeps; 0 for no limit")
      .value_name("SIZE");
  command.footer(
      "Needs the right to manage. A limit that is not given stays as it is. Messages beyond the\n"
      "new limits are removed at once. Consumers keep their positions. `canopy history` shows\n"
      "the limits.");
  return [limits](Context& context, const GroupCommand& given) {
    if (limits->empty())
      throw UsageError("retention: give --max-age or --max-size; `canopy history` shows them");
    const json::object result = run_verb(context, given, "set-retention", *limits);
    if (context.json) {
      print_json(result);
    } else {
      print_line("max age    " + age_limit_text(number_in(result, "max_age_ms")));
      print_line("max size   " + size_limit_text(number_in(result, "max_size")));
    }
    return 0;
  };
}

GroupCommand::Run declare_purge(cli::Command command) {
  const auto end = std::make_shared<json::object>();
  command
      .option_read_by("--before",
                      pass_on(end, "before", node::parse_purge_end, node::purge_end_forms),
                      "Keep this message and later ones (default: remove all)")
      .value_name("POSITION|TIME");
  command.footer(
      "Needs the right to manage. Positions are not reused, and consumers keep theirs. One that\n"
      "has not read the removed messages is told of a gap.");
  return [end](Context& context, const GroupCommand& given) {
    const json::object result = run_verb(context, given, "purge", *end);
    const std::uint64_t first = number_in(result, "first");
    const std::uint64_t last = number_in(result, "last");
    if (context.json) {
      print_json(result);
    } else {
      print_line(fmt::format("removed {}; {}", counted(number_in(result, "removed"), "message"),
                             first > last ? fmt::format("the next is #{}", first)
                                          : fmt::format("#{} to #{} remain", first, last)));
    }
    return 0;
  };
}

}  // namespace canopy::tools
