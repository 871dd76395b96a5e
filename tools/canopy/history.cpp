// history: shows what a durable group has stored, and removes consumers.
#include "base/option_value.hpp"
#include "base/text.hpp"
#include "canopy/commands.hpp"
#include "canopy/output.hpp"
#include "canopy/values.hpp"

namespace canopy::tools {
namespace {

void print_history(const boost::json::object& history) {
  const auto number = [&history](const char* name) {
    return history.at(name).to_number<std::uint64_t>();
  };
  const std::uint64_t first = number("first"), last = number("last");
  const std::uint64_t age_ms = number("max_age_ms"), size = number("max_size");
  print_line(first > last
                 ? fmt::format("messages   none; the next is #{}", first)
                 : fmt::format("messages   #{} to #{}, {} bytes", first, last, number("bytes")));
  print_line("max age    " +
             (age_ms == 0 ? "unlimited" : format_duration(std::chrono::milliseconds(age_ms))));
  print_line("max size   " + (size == 0 ? "unlimited" : format_byte_size(size)));
  for (const auto& consumer : history.at("consumers").as_object()) {
    const auto position = consumer.value().to_number<std::uint64_t>();
    print_line(fmt::format("consumer   {}: at #{}, {} behind", consumer.key_c_str(), position,
                           last - position));
  }
}

int show_history(Context& context, const GroupCommand& command, const std::string& forget) {
  const wire::GroupName group = group_of(context, command.group);
  const boost::json::object history = about(command.group, [&] {
    if (!forget.empty()) call_verb(context, "forget", group, command.token, {{"consumer", forget}});
    return call_verb(context, "history", group, command.token);
  });
  boost::json::object named;
  put_group(named, group);
  named.insert(history.begin(), history.end());
  context.json ? print_json(named) : print_history(history);
  return 0;
}

}  // namespace

GroupCommand::Run declare_history(cli::Command command) {
  const auto forget = std::make_shared<std::string>();
  command.option("--forget", *forget, "Remove this consumer first")
      .check([](const std::string& name) {
        return is_valid_name(name) ? "" : "give 1 to 255 bytes of printable text";
      })
      .value_name("CONSUMER");
  return [forget](Context& context, const GroupCommand& given) {
    return show_history(context, given, *forget);
  };
}

}  // namespace canopy::tools
