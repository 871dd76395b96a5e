// The verb `subscribers`: who gets a name, as far as the client may see that.
#include <boost/algorithm/string/case_conv.hpp>

#include "base/text.hpp"
#include "clients/session/cluster_verbs.hpp"
#include "node/health_queries.hpp"
#include "node/subscriber_list.hpp"
#include "overlay/peer/subscriptions/backlog.hpp"

namespace canopy::clients {
namespace {

using SubscriberRow = durable::Subscriber;

json::object describe_subscriber(const SubscriberRow& subscriber) {
  json::object row;
  const auto put_text = [&row](std::string_view field, const std::string& text) {
    if (!text.empty()) row[field] = is_printable(text) ? text : "?";
  };
  put_text("name", subscriber.name());
  put_text("host", subscriber.host());
  put_text("kind", boost::to_lower_copy(SubscriberRow::Kind_Name(subscriber.kind())));
  put_text("subscription", subscriber.subscription());
  put_text("queue_group", subscriber.queue_group());
  put_text("consumer", subscriber.consumer());
  row["unread"] = subscriber.unread();
  if (subscriber.unread() != 0 && subscriber.has_oldest_unread_ms())
    row["oldest_unread_ms"] = subscriber.oldest_unread_ms();
  if (node::is_far_behind(subscriber.unread(),
                          std::chrono::milliseconds(subscriber.oldest_unread_ms())))
    row["far_behind"] = true;
  if (subscriber.refused()) row["refused"] = true;
  if (subscriber.kind() == SubscriberRow::CONSUMER && subscriber.host().empty())
    row["connected"] = false;
  return row;
}

json::object describe_subscribers(const node::SubscriberList& list) {
  json::array rows;
  for (const SubscriberRow& row : list.rows) rows.push_back(describe_subscriber(row));
  json::object body{{"subscribers", std::move(rows)}, {"complete", list.is_complete()}};
  put_missing(body, list.missing);
  body["silent_logs"] = json::array(list.silent_logs.begin(), list.silent_logs.end());
  if (list.has_withheld) body["withheld"] = true;
  if (list.is_truncated) body["truncated"] = true;
  return body;
}

// Whether the row tells more about a log than the right to inspect the name itself may.
bool needs_log_right(const SubscriberRow& row, const std::string& name) {
  if (row.kind() == SubscriberRow::CONSUMER) return true;
  return row.subscription() != name && row.kind() != SubscriberRow::PATTERN &&
         row.kind() != SubscriberRow::QUEUE_GROUP;
}

// Removes what concerns the logs that the client may not read, one log after the other.
void answer_after_checks(const VerbCall& call, const std::shared_ptr<node::SubscriberList>& list,
                         std::set<std::string> unchecked) {
  if (unchecked.empty()) return call.done({describe_subscribers(*list)});
  const GroupName log{unchecked.extract(unchecked.begin()).value(), call.group.creator};
  const auto decide = [=](error_code refusal) {
    if (refusal) {
      list->has_withheld = true;
      list->silent_logs.erase(log.name);
      std::erase_if(list->rows, [&](const SubscriberRow& row) {
        return row.subscription() == log.name && needs_log_right(row, call.group.name);
      });
    }
    answer_after_checks(call, list, unchecked);
  };
  if (!call.permissions.client().may(Rights::inspect, log)) return decide(errc::denied);
  call.hub.access.check(log, GroupRight::join, call.token, Freshness::recent, decide);
}

}  // namespace

VerbAction subscribers_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    node::HealthQueries::subscribers(
        call.hub.node, call.group, call.token, [call](error_code error, node::SubscriberList list) {
          if (error) return call.done(failure(error));
          std::set<std::string> logs;
          for (const SubscriberRow& row : list.rows)
            if (!call.permissions.client().is_local && needs_log_right(row, call.group.name))
              logs.insert(row.subscription());
          answer_after_checks(call, std::make_shared<node::SubscriberList>(std::move(list)),
                              std::move(logs));
        });
  };
}

}  // namespace canopy::clients
