#include "canopy/commands/queue/queue_commands.hpp"

#include "base/list_text.hpp"
#include "base/options/option_value.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {

namespace {

// A third of a year, as that of --timeout.
std::string whole_seconds(const std::string& text) {
  const auto value = OptionValue<std::uint64_t>::parse(text);
  if (value && *value <= 10'000'000) return "";
  return "'" + text + "' is not a valid time: give whole seconds";
}

std::string account_problem(const std::string& text) {
  const bool digits = text.find_first_not_of("0123456789") == std::string::npos;
  return text.size() == 12 && digits ? ""
                                     : "'" + text + "' is not an account id: give twelve digits";
}

void declare_queue(Command& command) {
  auto& scope = command.options<QueueScope>();
  command
      .option("--account", scope.account, "Account of the queues (default: the daemon's --account)")
      .check(account_problem)
      .value_name("DIGITS");
  command.option("--region", scope.region, "Region of the queues (default: the daemon's --region)")
      .value_name("NAME");
  command.footer(
      "QUEUE is a queue name or URL. The daemon needs a gateway:\n"
      "canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
      "Examples:\n"
      "  canopy queue create jobs --attribute VisibilityTimeout=60\n"
      "  canopy queue send jobs 'resize 17.png' --attribute kind=image\n"
      "  canopy queue receive jobs --wait 20 --delete        wait for the next message\n"
      "  tail -f app.log | canopy queue send logs - --lines\n"
      "  canopy queue receive logs --max 1000 --delete --json > logs.jsonl\n"
      "  canopy queue create orders --fifo --attribute ContentBasedDeduplication=true\n"
      "  canopy queue send orders.fifo 'order 4711' --group customer-12\n"
      "  canopy queue ls                                     list queues and message counts\n"
      "  canopy queue call TagQueue '{\"QueueUrl\": \"/queue/jobs\", \"Tags\": {\"team\": "
      "\"a\"}}'\n");
}

const Registration queue_entry(Section::gateway, 10, "queue", declare_queue,
                               "Work with the queues of the daemon's gateway");

}  // namespace

void add_queue(Command& command, std::string& queue) {
  command.option("queue", queue, "Name or URL").required().value_name("QUEUE");
}
void add_attributes(Command& command, std::vector<std::string>& attributes, const char* form,
                    const char* help) {
  command.option("--attribute", attributes, help).value_name(form).repeatable();
}
void add_yes(Command& command, bool& sure) {
  command.flag("--yes,-y", sure, "Skip the confirmation prompt on a terminal");
}

void in_whole_seconds(cli::Option option) {
  option.time_in(std::chrono::seconds(1)).check(whole_seconds).value_name("DURATION");
}

std::pair<std::string, std::string> key_and_value(const std::string& text, const char* command) {
  const std::size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos)
    throw UsageError(fmt::format("{}: --attribute '{}' is not NAME=VALUE", command, text));
  warn_about("--attribute", pair_warning(text));
  return {text.substr(0, equals), text.substr(equals + 1)};
}

MessageAttribute message_attribute(const std::string& text, const char* command) {
  auto [name, value] = key_and_value(text, command);
  const std::size_t colon = name.find(':');
  if (colon == std::string::npos) return {std::move(name), "String", std::move(value)};
  return {name.substr(0, colon), name.substr(colon + 1), std::move(value)};
}

}  // namespace canopy::tools
