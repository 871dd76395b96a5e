#include "clients/web/metrics/collectors.hpp"

#include <algorithm>
#include <set>
#include <sys/statvfs.h>

#include "io/clock.hpp"
#include "io/process_usage.hpp"
#include "node/diagnostics/assessment.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::clients::web {

void collect_node(Exposition& out, const NodeStatus& status) {
  out.gauge("info", "The identity and version of this daemon.", 1,
            {{"peer", status.self.name},
             {"cluster", status.cluster},
             {"cluster_uuid", status.cluster_uuid},
             {"version", CANOPY_VERSION}});
  out.gauge("uptime_seconds", "Time since the daemon started.", status.uptime.count() / 1e3);
  out.gauge("ring_active", "1 if this peer is a full member of the ring.",
            status.state == NodeState::active ? 1 : 0);
  out.gauge("ring_leaves", "Ring neighbours in the leaf set.", status.leaves.size());
  out.gauge("ring_leaves_max", "The size of a full leaf set.", status.leaf_set_size);
  out.gauge("ring_table_entries", "Peers in the routing table.", status.table_entries);
  out.gauge("ring_minority", "1 if more ring neighbours are missing than present.",
            status.in_minority ? 1 : 0);
  out.gauge("rights_may_be_stale",
            "1 if this peer is in a minority, or has not met a majority since its start.",
            status.rights_may_be_stale ? 1 : 0);
  out.gauge("links", "Open connections to other peers.", status.links);
  out.gauge("groups", "Groups whose tree includes this peer.", status.groups);
  out.gauge("subscriptions", "Subscriptions at this peer.", status.subscriptions);
  out.add_all(status.counters);
}

void collect_findings(Exposition& out, const std::vector<Finding>& findings) {
  for (const std::string_view check : node::check_names) {
    for (const auto severity : {Finding::Severity::warning, Finding::Severity::error}) {
      const auto count = std::ranges::count_if(findings, [&](const Finding& finding) {
        return finding.check == check && finding.severity == severity;
      });
      out.gauge("findings", "The problems that `canopy doctor` reports.", count,
                {{"check", std::string(check)}, {"severity", to_string(severity)}});
    }
  }
}

void collect_far_behind(Exposition& out, const std::vector<node::FarBehindSubscriber>& all) {
  out.gauge("subscribers_far_behind", "Subscribers for which many messages have long been waiting.",
            all.size());
  for (const node::FarBehindSubscriber& slow : all) {
    if (slow.group.empty()) continue;
    const Exposition::Labels labels{{"group", slow.group}, {"subscriber", slow.name}};
    out.gauge("subscriber_unread_messages",
              "Messages that wait for a subscriber that is far behind.", slow.unread, labels);
    out.gauge("subscriber_oldest_unread_seconds", "How long the first of those has waited.",
              slow.oldest_wait.count(), labels);
  }
}

void collect_transfers(Exposition& out, TransferBoard& board) {
  for (std::size_t role = 0; role < TransferBoard::roles.size(); ++role) {
    const TransferBoard::Totals totals = board.totals(role, net::mono_now());
    const Exposition::Labels labels{{"role", TransferBoard::roles[role]}};
    out.gauge("file_transfers_active", "Unfinished file transfers.", totals.active, labels);
    out.gauge("file_remaining_bytes", "Bytes that unfinished file transfers have yet to verify.",
              totals.remaining_bytes, labels);
    out.counter("file_transfers_completed_total", "File transfers that succeeded.",
                totals.completed, labels);
    out.counter("file_transfers_failed_total", "File transfers that failed.", totals.failed,
                labels);
    out.counter("file_moved_bytes_total", "Bytes of file blocks sent or received.",
                totals.moved_bytes, labels);
  }
}

void collect_actions(Exposition& out, const gateway::Statistics& statistics) {
  for (std::size_t action = 0; action < gateway::action_names.size(); ++action) {
    const gateway::ActionCounts& counts = statistics.of(action);
    if (counts.calls == 0) continue;
    const Exposition::Labels labels{{"action", std::string(gateway::action_names[action])}};
    out.counter("gateway_actions_total", "Calls of each action.", counts.calls, labels);
    out.counter("gateway_action_failures_total", "Calls that failed.", counts.failures, labels);
    out.histogram("gateway_request_duration_seconds",
                  "Time from reading an action to its result, including long polling.",
                  counts.latency, labels);
  }
}

void collect_queues(Exposition& out, const queue::Survey& survey) {
  out.gauge("queues", "Queues that have metrics.", survey.queues.size());
  out.gauge("queues_truncated", "1 if some queues are left out of the metrics.",
            survey.complete ? 0 : 1);
  std::set<std::string> dead_letter_arns;
  for (const queue::QueueSummary& queue : survey.queues)
    dead_letter_arns.insert(queue.dead_letter_arn);
  for (const queue::QueueSummary& queue : survey.queues) {
    const Exposition::Labels labels{
        {"account", queue.name.account}, {"region", queue.name.region}, {"queue", queue.name.name}};
    out.gauge("queue_messages_visible", "Messages that can be received.", queue.visible, labels);
    out.gauge("queue_messages_in_flight", "Messages received but not deleted.", queue.in_flight,
              labels);
    out.gauge("queue_messages_delayed", "Messages that are not due yet.", queue.delayed, labels);
    out.gauge("queue_oldest_message_age_seconds", "Time since the oldest message was sent.",
              queue.oldest_age_ms / 1e3, labels);
    out.counter("queue_messages_sent_total", "Messages that entered the queue.", queue.sent,
                labels);
    out.counter("queue_messages_received_total", "Messages given to receivers, including repeats.",
                queue.received, labels);
    out.counter("queue_messages_deleted_total", "Messages that receivers deleted.", queue.deleted,
                labels);
    if (dead_letter_arns.contains(queue::arn_of(queue.name)))
      out.gauge("queue_dead_letters", "Visible messages in a dead-letter queue.", queue.visible,
                labels);
  }
}

void collect_topics(Exposition& out, const topic::TrafficReport& report) {
  using topic::Count;
  out.gauge("topics_truncated", "1 if some topics are left out of the metrics.",
            report.complete ? 0 : 1);
  for (const topic::TopicTraffic& topic : report.topics) {
    const Exposition::Labels labels{
        {"account", topic.name.account}, {"region", topic.name.region}, {"topic", topic.name.name}};
    out.counter("topic_messages_published_total", "Messages published to the topic.",
                topic[Count::published], labels);
    out.counter("topic_messages_delivered_total", "Deliveries to the topic's subscriptions.",
                topic[Count::delivered], labels);
    out.counter("topic_messages_filtered_total", "Deliveries that a filter policy skipped.",
                topic[Count::filtered], labels);
    out.counter("topic_messages_retried_total", "Deliveries of the topic that were retried.",
                topic[Count::retried], labels);
    out.counter("topic_messages_dropped_total",
                "Failed deliveries of the topic that were discarded.", topic[Count::dropped],
                labels);
  }
}

void collect_logs(Exposition& out, const node::LogUsage& usage, const std::string& cluster) {
  const auto labels_of = [&cluster](const auto& row) {
    return Exposition::Labels{{"group", row.group.to_string(cluster)}, {"pool", row.pool}};
  };
  const auto add_log = [&](const node::LogUsage::Log& log) {
    out.gauge("durable_group_bytes",
              "Stored bytes. The empty group is the sum of the unnamed ones.", log.bytes,
              labels_of(log));
    out.gauge("durable_group_messages", "Stored messages, with the labels of the bytes.",
              log.messages, labels_of(log));
  };
  const auto add_consumer = [&](const node::LogUsage::Consumer& consumer) {
    Exposition::Labels labels = labels_of(consumer);
    labels.push_back({"consumer", consumer.name});
    out.gauge("consumer_lag_messages",
              "Stored messages after a consumer's position. The empty consumer is the largest "
              "value among the unnamed ones.",
              consumer.behind, labels);
    out.gauge("consumer_expired_messages", "Messages after a consumer's position that are gone.",
              consumer.expired, labels);
  };
  out.gauge("durable_groups", "Durable groups whose logs this gateway serves.", usage.log_count);
  out.gauge("durable_groups_unreadable", "1 if some logs could not be read for the metrics.",
            usage.failed ? 1 : 0);
  for (const node::LogUsage::Log& log : usage.logs) add_log(log);
  add_log(usage.other_logs);
  for (const node::LogUsage::Consumer& consumer : usage.consumers) add_consumer(consumer);
  add_consumer(usage.other_consumers);
}

void collect_http(Exposition& out, const net::Traffic& traffic, const StreamCounts& streams,
                  const RequestCounts& requests) {
  out.gauge("http_connections", "Open connections to --http.", traffic.connections.load());
  out.gauge("http_event_streams", "Open server-sent event streams.", streams.event_streams);
  out.gauge("http_websockets", "Open WebSocket connections.", streams.websockets);
  out.counter("http_malformed_total", "Malformed or oversized requests.", traffic.malformed.load());
  out.counter("http_messages_published_total", "Messages from HTTP and WebSocket clients.",
              streams.published);
  out.counter("http_messages_delivered_total", "Messages to HTTP and WebSocket clients.",
              streams.delivered);
  for (const auto& [route, counts] : requests) {
    for (const auto& [status, count] : counts.by_status)
      out.counter("http_requests_total", "Responses of the --http listener.", count,
                  {{"route", std::string(route)}, {"code", std::to_string(status)}});
    out.histogram("http_request_duration_seconds", "Time until the response starts.",
                  counts.latency, {{"route", std::string(route)}});
  }
}

void collect_process(Exposition& out, const std::string& data_directory) {
  const node::ProcessUsage usage = node::process_usage();
  out.counter("process_cpu_seconds_total", "Processor time used.", usage.cpu_ms / 1e3);
  if (usage.memory_bytes != 0)
    out.gauge("process_resident_memory_bytes", "Memory in use.", usage.memory_bytes);
  struct statvfs disk {};
  if (data_directory.empty() || ::statvfs(data_directory.c_str(), &disk) != 0) return;
  out.gauge("store_disk_size_bytes", "Size of the file system of --data.",
            disk.f_blocks * disk.f_frsize);
  out.gauge("store_disk_available_bytes", "Free space for --data.", disk.f_bavail * disk.f_frsize);
}

}  // namespace canopy::clients::web
