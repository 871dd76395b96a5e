// subscribers: who in the cluster gets a name, and who is behind.
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

std::string subscriber_kind_text(const json::object& row) {
  const std::string kind = listed_text(row, "kind");
  if (kind == "queue_group") return "queue group " + listed_text(row, "queue_group");
  return kind == "consumer" ? "consumer " + listed_text(row, "consumer") : kind;
}

std::string subscriber_note(const json::object& row) {
  if (row.contains("refused")) return "refused by the access list";
  if (row.contains("connected"))
    return row.contains("far_behind") ? "not connected, far behind" : "not connected";
  return row.contains("far_behind") ? "far behind" : "";
}

std::string subscribers_text(const json::array& subscribers, bool is_complete) {
  std::vector<std::vector<std::string>> rows{
      {"NAME", "HOST", "KIND", "SUBSCRIPTION", "UNREAD", "OLDEST", "NOTE"}};
  for (const json::value& value : subscribers) {
    const json::object& row = value.as_object();
    const bool has_age = row.contains("oldest_unread_ms");
    rows.push_back({listed_text(row, "name"), listed_text(row, "host"), subscriber_kind_text(row),
                    listed_text(row, "subscription"), std::to_string(listed_number(row, "unread")),
                    has_age ? elapsed_text(listed_number(row, "oldest_unread_ms")) : "-",
                    or_dash(subscriber_note(row))});
  }
  if (!subscribers.empty()) return table(rows);
  return is_complete ? "no subscribers\n" : "";
}

int run_subscribers(Context& context, const GroupCommand& command) {
  const json::object list = about(command.group, [&] {
    return call_verb(context, "subscribers", group_of(context, command.group), command.token);
  });
  const bool is_complete = list.at("complete").as_bool();
  context.report(list, subscribers_text(list.at("subscribers").as_array(), is_complete));
  for (const json::value& log : list.at("silent_logs").as_array())
    complain(fmt::format("the log of {} did not answer, so its stored consumers are not listed",
                         escaped(log.as_string())));
  if (list.contains("withheld"))
    complain("some readers of durable groups are not listed: that needs the right to join them");
  if (list.contains("truncated"))
    complain("the list is too long, and has only those with most unread messages");
  if (!list.at("missing").as_array().empty()) report_missing(list);
  return is_complete ? 0 : 1;
}

void declare_subscribers(Command& command) {
  auto& given = command.runs(run_subscribers);
  add_group(command, given.group);
  add_token(command, given);
  command.footer(
      "The name needs no group. The list includes patterns, queue groups, bridges, the durable\n"
      "groups that store the name, and their readers and consumers.\n\n"
      "UNREAD counts all messages that wait for the subscription, whatever their names. OLDEST\n"
      "is how long the first of them has waited. A subscriber is far behind if it has at least\n"
      "100, and the first has waited for 10 s.\n\n"
      "It needs the same rights as `canopy members`. The exit status is 1 if the list is\n"
      "incomplete, as when a daemon has not answered within 1.5 s.");
}

const Registration subscribers_entry(Section::groups, 55, "subscribers", declare_subscribers,
                                     "Show who gets a name, and who is behind");

}  // namespace
}  // namespace canopy::tools
