// Turns the state of each part of the daemon into metrics.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "clients/web/metrics/exposition.hpp"
#include "clients/web/pubsub/web_context.hpp"
#include "gateway/aws/statistics.hpp"
#include "gateway/log_usage.hpp"
#include "node/diagnostics/assessment.hpp"
#include "storage/queue/handlers/survey.hpp"
#include "storage/topic/state/traffic.hpp"

namespace canopy::clients::web {

struct RouteCounts {
  std::map<unsigned, std::uint64_t> by_status;
  gateway::LatencyHistogram latency;
};
// Keyed by the pattern of the route, never by a client's path.
using RequestCounts = std::map<std::string_view, RouteCounts>;

void collect_node(Exposition& out, const NodeStatus& status);
void collect_far_behind(Exposition& out, const std::vector<node::FarBehindSubscriber>& all);
void collect_findings(Exposition& out, const std::vector<Finding>& findings);
void collect_transfers(Exposition& out, TransferBoard& board);
void collect_actions(Exposition& out, const gateway::Statistics& statistics);
void collect_queues(Exposition& out, const queue::Survey& survey);
void collect_topics(Exposition& out, const topic::TrafficReport& report);
void collect_logs(Exposition& out, const node::LogUsage& usage, const std::string& cluster);
void collect_http(Exposition& out, const net::Traffic& traffic, const StreamCounts& streams,
                  const RequestCounts& requests);
// The data directory may be empty.
void collect_process(Exposition& out, const std::string& data_directory);

}  // namespace canopy::clients::web
