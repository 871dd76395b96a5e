#include "node/diagnostics/gateway_assessment.hpp"

#include <algorithm>

#include <fmt/core.h>

namespace canopy::node {
namespace {

constexpr std::size_t findings_per_check_max = 16;
constexpr const char* storage_remedy = "See `canopy storage ls` and the daemon's log.";

void assess_pool(const PoolFacts& pool, std::vector<Finding>& findings) {
  const auto add = [&](Finding::Severity severity, const std::string& text, std::string remedy) {
    findings.push_back(
        {"storage", severity, fmt::format("pool {}: {}", pool.name, text), std::move(remedy)});
  };
  if (!pool.warning.empty()) add(Finding::Severity::warning, pool.warning, pool.warning_remedy);
  if (!pool.halted.empty())
    add(Finding::Severity::error, pool.halted,
        "Bring back a database server that has the data, or accept the loss with "
        "`UPDATE canopy.part SET halted = NULL`.");
  if (!pool.problem.empty())
    add(Finding::Severity::error, pool.problem,
        "Check that the database's primary and a synchronous standby are running, and that this "
        "host can reach them.");
  if (pool.troubled == 0 || !pool.problem.empty() || !pool.halted.empty()) return;
  if (pool.is_embedded)
    add(Finding::Severity::error, pool.partition_problem,
        fmt::format("Start or repair that gateway. If its data is lost for good, run "
                    "`canopy storage rm {}`.",
                    pool.name));
  else
    add(Finding::Severity::error,
        fmt::format("{} of {} partitions have a problem: {}", pool.troubled, pool.partitions,
                    pool.partition_problem),
        storage_remedy);
}

const char* place_text(const StoragePlace& place, const StoragePlace* compared = nullptr) {
  const bool is_other = compared != nullptr && compared->kind == place.kind;
  switch (place.kind) {
    case StoragePlace::Kind::database:
      return is_other ? "in another PostgreSQL database" : "in PostgreSQL";
    case StoragePlace::Kind::ring: return "in the ring (--queue-scope ring)";
    case StoragePlace::Kind::local: break;
  }
  return "in its own embedded store";
}

}  // namespace

Finding assess_places(const StoragePlace& own, const std::vector<StoragePlace>& others) {
  constexpr std::size_t named_max = 4;
  std::string message = fmt::format("the gateways disagree about storage: '{}' keeps queues {}",
                                    own.gateway, place_text(own));
  for (std::size_t i = 0; i < std::min(others.size(), named_max); ++i)
    message += fmt::format(", '{}' {}", others[i].gateway, place_text(others[i], &own));
  if (others.size() > named_max)
    message += fmt::format(", and {} more differ", others.size() - named_max);
  // A gateway with local queues denies that the cluster's queues exist.
  return {
      "storage",
      own.kind == StoragePlace::Kind::local ? Finding::Severity::error : Finding::Severity::warning,
      std::move(message),
      "Give every gateway the same `storage` and `queue-scope` in its "
      "configuration, or `queue-scope = \"local\"` if it is meant to have separate queues."};
}

std::vector<Finding> assess_gateway(const GatewayFacts& gateway) {
  std::vector<Finding> findings;
  if (!gateway.problem.empty())
    findings.push_back(
        {"storage", Finding::Severity::error,
         "the gateway is not ready: " +
             (gateway.startup_error.empty() ? gateway.problem : gateway.startup_error),
         storage_remedy});
  for (const PoolFacts& pool : gateway.pools) assess_pool(pool, findings);
  if (!gateway.other_places.empty())
    findings.push_back(assess_places(gateway.place, gateway.other_places));
  const auto warn = [&](const char* check, const std::vector<std::string>& texts,
                        const char* suffix, const std::string& remedy) {
    for (std::size_t i = 0; i < std::min(texts.size(), findings_per_check_max); ++i)
      findings.push_back({check, Finding::Severity::warning, texts[i] + suffix, remedy});
    if (texts.size() > findings_per_check_max)
      findings.back().message +=
          fmt::format("; {} more are not listed", texts.size() - findings_per_check_max);
  };
  warn("storage", gateway.twins, " exists both in this gateway's store and elsewhere",
       "Choose one copy to keep. Empty the other, and delete it through its own gateway. With "
       "`--queue-scope local`, a gateway keeps all of its queues apart instead.");
  warn("storage", gateway.lost_stores, "",
       "Restore that gateway's data directory, create the missing ones again, or give them up with "
       "`canopy storage forget peer:NAME`.");
  if (findings.empty())
    findings.push_back({"storage", Finding::Severity::ok,
                        fmt::format("this gateway keeps queues {}{}", place_text(gateway.place),
                                    gateway.place.kind == StoragePlace::Kind::local
                                        ? ", and no other gateway serves them"
                                        : "")});
  warn("bridge", gateway.bridges, "",
       "Remove the cause, or the bridge. `canopy bridge list` shows all bridges.");
  warn("subscription", gateway.subscriptions, "",
       "Repair the endpoint or its policy, or end the subscription with `canopy topic "
       "unsubscribe`.");
  warn("dead-letter", gateway.dead_letter_queues, "",
       "Create or repair the dead-letter queue, or change the RedrivePolicy.");
  warn("dead-letter", gateway.dead_letters, "",
       "Find out why they failed, and then redrive or purge them.");
  warn("loss", gateway.overtaken_consumers, "",
       "Start the consumer, or remove it with `canopy history GROUP --forget NAME`. Raise the "
       "group's retention if consumers need more time.");
  warn(
      "backlog", gateway.lagging_consumers, "",
      "Start the consumer or speed it up, or remove it with `canopy history GROUP --forget NAME`.");
  warn("backlog", gateway.old_messages, "",
       "Start or add receivers before the queue's retention ends.");
  if (gateway.place.settings)
    for (Finding& finding : compare_settings(*gateway.place.settings, gateway.partners))
      findings.push_back(std::move(finding));
  if (gateway.too_many_subscriptions)
    findings.push_back({"subscription", Finding::Severity::ok,
                        "only 256 subscribed queues of each partition are checked; others are "
                        "reported once a delivery fails"});
  if (gateway.too_many_queues)
    findings.push_back(
        {"dead-letter", Finding::Severity::ok,
         "those of queues are not checked, because there are more than 1,000 queues"});
  return findings;
}

}  // namespace canopy::node
