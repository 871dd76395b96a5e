#include "clients/session/health.hpp"

#include <boost/json/serialize.hpp>

#include "base/text/excerpt.hpp"
#include "clients/session/verbs.hpp"

namespace canopy::clients {
namespace {

VerbAction assessing(node::Effort effort) {
  return [effort](const VerbCall& call) {
    assess(call.hub, effort, call.answer([](const node::Health& health) {
      return describe_health(health.assessment, false);
    }));
  };
}

// Reports whether this daemon's gateway has forgotten an empty store of that peer.
void forget_empty_store(const Hub& hub, const std::string& peer,
                        const std::function<void(bool)>& done) {
  if (!hub.queues) return done(false);
  const std::string parameters = json::serialize(json::object{{"pool", "peer:" + peer}});
  hub.queues->call({"Storage.forget-empty", parameters, {}, {}, std::chrono::seconds(5)},
                   [done](unsigned status, const std::string&) { done(status == 200); });
}

}  // namespace

std::vector<Counter> listener_counters(const Hub& hub) {
  std::vector<Counter> all;
  if (hub.nats) all = hub.nats->counters();
  for (const auto& [option, read] : hub.counters)
    for (Counter& counter : read()) all.push_back(std::move(counter));
  return all;
}

void assess(const Hub& hub, node::Effort effort, detail::Completion<node::Health> done,
            bool needs_seed_majority) {
  node::DaemonFacts daemon{.stopping = hub.stopping, .reload_problems = hub.reload_problems};
  for (const auto& [option, term] : hub.certificates)
    daemon.certificates.push_back({option, term()});
  daemon.needs_seed_majority = needs_seed_majority;
  daemon.counters = listener_counters(hub);
  if (hub.changed_files) daemon.changed_files = hub.changed_files();
  daemon.transfer_problems = hub.transfers.receiver_problems(hub.timers.now());
  std::vector<Finding> setup = hub.setup_findings ? hub.setup_findings() : std::vector<Finding>();
  node::HealthQueries::assess(hub.node, effort, std::move(daemon),
                              [setup = std::move(setup), done = std::move(done)](
                                  error_code error, node::Health health) mutable {
                                std::vector<Finding>& findings = health.assessment.findings;
                                findings.insert(findings.end(), setup.begin(), setup.end());
                                std::move(done)(error, std::move(health));
                              });
}

json::object describe_health(const node::Assessment& assessment, bool problems_only) {
  constexpr std::size_t text_bytes_max = 2'000;
  json::array findings;
  for (const auto severity :
       {Finding::Severity::error, Finding::Severity::warning, Finding::Severity::ok}) {
    if (problems_only && severity == Finding::Severity::ok) break;
    for (const Finding& finding : assessment.findings)
      if (finding.severity == severity)
        findings.push_back(
            json::object{{"check", finding.check},
                         {"severity", to_string(severity)},
                         {"message", printable_excerpt(finding.message, text_bytes_max)},
                         {"remedy", printable_excerpt(finding.remedy, text_bytes_max)}});
  }
  return {{"ready", assessment.not_ready.empty()}, {"findings", std::move(findings)}};
}

VerbAction health_verb(Fields& /*parameters*/) { return assessing(node::Effort::background); }
VerbAction doctor_verb(Fields& /*parameters*/) { return assessing(node::Effort::fresh); }

VerbAction forget_peer_verb(Fields& parameters) {
  return [name = parameters.required_text("name")](const VerbCall& call) {
    node::HealthQueries::forget(call.hub.node, name, [call, name](error_code error, bool known) {
      if (error) return call.done(failure(error));
      forget_empty_store(call.hub, name, [call, name, known](bool had_store) {
        if (known || had_store) return call.done({json::object{{"forgotten", name}}});
        call.done(failure(404, "not_found",
                          "this peer knows of no failed neighbour '" + name +
                              "': ask a peer whose `canopy doctor` names it"));
      });
    });
  };
}

}  // namespace canopy::clients
