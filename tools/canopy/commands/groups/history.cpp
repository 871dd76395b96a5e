// history: shows what a durable group has stored, and removes consumers.
#include "base/text.hpp"
#include "canopy/commands.hpp"
#include "canopy/commands/groups/retention.hpp"
#include "canopy/daemon/filter_check.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "node/convert/replay_text.hpp"

template <>
struct canopy::control::AnswerField<canopy::control::History> {
  static auto get(const Answer& from) { return from.has_history() ? &from.history() : nullptr; }
};

namespace canopy::tools {
namespace {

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
int show_history(Context& context, const GroupCommand& command, const std::string& forget) {
  const wire::GroupName group = group_of(context, command.group);
  const auto history = about(command.group, [&] {
    if (!forget.empty()) {
      auto request =
          control::group_request(&control::Request::mutable_commit, group, command.token);
      request.header.mutable_commit()->set_consumer(forget);
      context.client.ask<control::Done>(request, context.deadline());
    }
    return context.client.ask<control::History>(
        control::group_request(&control::Request::mutable_history, group, command.token),
        context.deadline());
  });
  if (context.json)
    print_history_json(group, history);
  else
    print_history(history);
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
