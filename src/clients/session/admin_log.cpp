#include "clients/session/admin_log.hpp"

#include <algorithm>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "io/log.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t logged_value_bytes_max = 600;
constexpr std::size_t recent_actions_max = 1024;

// Other parameters may hold messages, tokens or the passwords in URLs.
constexpr std::string_view logged_parameters[] = {
    "name",      "queue",          "pool",      "account",   "consumer",          "filter",
    "before",    "max_age",        "max_size",  "keep_last", "delete_duplicates", "Name",
    "QueueName", "QueueUrl",       "TopicArn",  "TargetArn", "SubscriptionArn",   "ResourceArn",
    "SourceArn", "DestinationArn", "TaskHandle"};

constexpr std::string_view routine_action_prefixes[] = {
    "Get",      "List",        "PeekMessage", "SendMessage", "SNS.Get",
    "SNS.List", "SNS.Publish", "Storage.job", "Storage.ls",  "Storage.where"};

std::string logged_field(std::string_view name, std::string_view value) {
  if (value.empty()) return {};
  std::string text = fmt::format(" {}='", name);
  for (const char byte : printable_excerpt(value, logged_value_bytes_max))
    text += byte == '\'' ? std::string_view("\\x27") : std::string_view(&byte, 1);
  return text + '\'';
}

std::string logged_fields(Fields parameters) {
  std::string text;
  for (const std::string_view name : logged_parameters)
    if (const json::value* value = parameters.find(name))
      text += logged_field(
          name, value->is_string() ? std::string(value->get_string()) : json::serialize(*value));
  return text;
}

void write_admin_line(const Session& session, std::string_view request) {
  if (session.client().is_local)
    return log::info("admin request from the control socket: {}", request);
  const std::string token = session.client().fingerprint();
  log::info("admin request from {} with {}: {}", session.address(),
            token.empty() ? "no token" : "token " + token, request);
}

bool was_logged_recently(const Session& session, std::string_view request) {
  Hub::RecentActions& recent = session.hub().recent_actions;
  if (const MonoTime now = session.hub().timers.now();
      now >= recent.expires || recent.keys.size() >= recent_actions_max)
    recent = {{}, now + std::chrono::minutes(1)};
  const std::string host = session.address().substr(0, session.address().rfind(':'));
  return !recent.keys.insert(fmt::format("{} {} {}", host, session.client().fingerprint(), request))
              .second;
}

}  // namespace

void log_admin_action(const Session& session, std::string_view action, const GroupName& group,
                      Fields parameters) {
  std::string request(action);
  if (!group.name.empty()) request += logged_field("group", group.to_string(session.hub().cluster));
  write_admin_line(session, request + logged_fields(std::move(parameters)));
}

void log_gateway_action(const Session& session, const Queues::Call& call) {
  const bool is_routine =
      std::ranges::any_of(routine_action_prefixes,
                          [&](std::string_view prefix) { return call.action.starts_with(prefix); });
  if (is_routine && session.client().is_local) return;
  const std::string request = printable_excerpt(call.action, logged_value_bytes_max) +
                              logged_fields(fields_or_none(call.parameters)) +
                              logged_field("account", call.account) +
                              logged_field("region", call.region);
  if (!is_routine || !was_logged_recently(session, request)) write_admin_line(session, request);
}

}  // namespace canopy::clients
