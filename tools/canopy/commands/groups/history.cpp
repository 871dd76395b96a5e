// history: shows what a durable group has stored, and removes consumers.
#include "base/text.hpp"
#include "canopy/daemon/filter_check.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"
#include "node/convert/replay_text.hpp"

template <>
struct canopy::control::AnswerField<canopy::control::History> {
  static auto get(const Answer& from) { return from.has_history() ? &from.history() : nullptr; }
};

namespace canopy::tools {
namespace {

struct HistoryCommand : GroupCommand {
  std::string forget;
};

void print_history(const control::History& history) {
  print_line(history.first() > history.last()
                 ? fmt::format("messages   none; the next is #{}", history.first())
                 : fmt::format("messages   #{} to #{}, {} bytes", history.first(), history.last(),
                               history.bytes()));
  print_line("max age    " + age_limit_text(history.retention().age_ms()));
  print_line("max size   " + size_limit_text(history.retention().bytes()));
  for (const std::string& pattern : history.subjects()) print_line("subject    " + pattern);
  for (const control::Counter& consumer : history.consumers()) {
    const auto lag = node::consumer_lag(consumer.value(), history.first(), history.last());
    const std::string filter = stored_filter(history, consumer.name()).value_or("");
    print_line(fmt::format("consumer   {}: at #{}, {} behind{}{}", consumer.name(),
                           consumer.value(), lag.behind,
                           lag.expired == 0 ? "" : fmt::format(", {} expired unread", lag.expired),
                           filter.empty() ? "" : ", filter " + filter));
  }
}

void print_history_json(const wire::GroupName& group, const control::History& history) {
  boost::json::object object;
  put_group(object, group);
  object["epoch"] = history.epoch();
  object["first"] = history.first();
  object["last"] = history.last();
  object["bytes"] = history.bytes();
  object["max_age_ms"] = history.retention().age_ms();
  object["max_size"] = history.retention().bytes();
  object["subjects"] = boost::json::array(history.subjects().begin(), history.subjects().end());
  boost::json::object& consumers = object["consumers"].emplace_object();
  boost::json::object lags;
  for (const control::Counter& consumer : history.consumers()) {
    const auto lag = node::consumer_lag(consumer.value(), history.first(), history.last());
    consumers[consumer.name()] = consumer.value();
    lags[consumer.name()] = {{"behind", lag.behind}, {"expired", lag.expired}};
  }
  boost::json::object& filters = object["filters"].emplace_object();
  for (const auto& stored : history.consumer_filters())
    filters[stored.consumer()] = stored.filter();
  object["lag"] = std::move(lags);
  print_json(object);
}

// Uses typed requests instead of call_verb, so that it works with a daemon not yet upgraded.
int run_history(Context& context, const HistoryCommand& command) {
  const wire::GroupName group = group_of(context, command.group);
  const auto history = about(command.group, [&] {
    if (!command.forget.empty()) {
      auto request =
          control::group_request(&control::Request::mutable_commit, group, command.token);
      request.header.mutable_commit()->set_consumer(command.forget);
      context.ask<control::Done>(request);
    }
    return context.ask<control::History>(
        control::group_request(&control::Request::mutable_history, group, command.token));
  });
  if (context.json)
    print_history_json(group, history);
  else
    print_history(history);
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
