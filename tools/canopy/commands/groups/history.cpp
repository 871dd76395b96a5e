// history: shows what a durable group has stored, and removes consumers.
#include "base/text.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"
#include "node/client/verb_results.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::tools {
namespace {

struct HistoryCommand : GroupCommand {
  std::string forget;
};

void print_history(const GroupHistory& history) {
  print_line(history.first > history.last
                 ? fmt::format("messages   none; the next is #{}", history.first)
                 : fmt::format("messages   #{} to #{}, {} bytes", history.first, history.last,
                               history.bytes));
  print_line("max age    " +
             age_limit_text(static_cast<std::uint64_t>(history.retention.age.count())));
  print_line("max size   " + size_limit_text(history.retention.bytes));
  if (history.retention.keep_last) print_line("keeps      the last message of each name");
  for (const std::string& pattern : history.subjects) print_line("subject    " + pattern);
  for (const auto& [name, position] : history.consumers) {
    const auto lag = node::consumer_lag(position, history.first, history.last);
    const auto filter = history.consumer_filters.find(name);
    const bool has_filter = filter != history.consumer_filters.end() && !filter->second.empty();
    print_line(fmt::format("consumer   {}: at #{}, {} behind{}{}", name, position, lag.behind,
                           lag.expired == 0 ? "" : fmt::format(", {} expired unread", lag.expired),
                           has_filter ? ", filter " + filter->second : ""));
  }
}

int run_history(Context& context, const HistoryCommand& command) {
  const GroupName group = group_of(context, command.group);
  boost::json::object history = about(command.group, [&] {
    if (!command.forget.empty())
      call_verb(context, "forget", group, command.token, {{"consumer", command.forget}});
    return call_verb(context, "history", group, command.token);
  });
  put_group(history, group);
  context.json ? print_json(history) : print_history(client::history_in(history));
  return 0;
}

void declare_history(Command& command) {
  auto& given = command.runs(run_history);
  add_group(command, given.group);
  add_token(command, given);
  command.option("--forget", given.forget, "Remove this consumer first")
      .check([](const std::string& name) {
        return is_valid_name(name) ? "" : "give 1 to 255 bytes of printable text";
      })
      .value_name("CONSUMER");
}

const Registration history_entry(Section::groups, 70, "history", declare_history,
                                 "Show a durable group's stored range, limits and consumers");

}  // namespace
}  // namespace canopy::tools
