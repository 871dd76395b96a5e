// /healthz, /readyz and /metrics.
#include "base/text/excerpt.hpp"
#include "clients/session/health.hpp"
#include "clients/web/routes/handlers.hpp"
#include "io/http/tls_context.hpp"

namespace canopy::clients::web {
namespace {

Result probe_result(const std::string& problem) {
  Result result{{}, problem.empty() ? 200U : 503U};
  result.body["status"] = problem.empty() ? "ok" : "failing";
  if (!problem.empty()) result.body["reason"] = printable_excerpt(problem, 1000);
  return result;
}

Response metrics_response(const Exposition& metrics) {
  return {200, "text/plain; version=0.0.4; charset=utf-8", metrics.text()};
}

// A scrape whose parts are gathered at the same time.
struct Scrape {
  void part_done() {
    if (--parts == 0) session->respond(metrics_response(out));
  }

  std::shared_ptr<HttpSession> session;
  Exposition out;
  int parts = 3;
};

void respond_with_gateway_metrics(GatewayQueues& client, const std::string& cluster,
                                  const std::shared_ptr<HttpSession>& session, Exposition metrics) {
  metrics.add_all(client.counters());
  collect_actions(metrics, client.statistics());
  const auto scrape = std::make_shared<Scrape>(Scrape{session, std::move(metrics)});
  const bool writable = client.problem().empty();
  client.survey([scrape, writable](const GatewayQueues::SurveyOutcome& survey) {
    scrape->out.gauge("store_healthy", "1 if the queue store answers and accepts writes.",
                      writable && survey ? 1 : 0);
    if (survey) collect_queues(scrape->out, *survey);
    scrape->part_done();
  });
  client.topic_traffic([scrape](const topic::TrafficReport* report) {
    if (report != nullptr) collect_topics(scrape->out, *report);
    scrape->part_done();
  });
  client.log_usage([scrape, cluster](const node::LogUsage* usage) {
    if (usage != nullptr) collect_logs(scrape->out, *usage, cluster);
    scrape->part_done();
  });
}

}  // namespace

// Passes through the overlay's thread, so that the probe times out if that thread hangs.
void get_health(Exchange& exchange) {
  exchange.backend.hub.node.async_status([session = exchange.http](error_code, const NodeStatus&) {
    session->respond(probe_result({}));
  });
}

void get_readiness(Exchange& exchange) {
  const bool needs_majority = exchange.query.choice("seeds", {"any", "majority"}) == 1;
  const bool needs_ring = exchange.query.choice("ring", {"any", "majority"}) == 1;
  assess(
      exchange.backend.hub, node::Effort::none,
      [session = exchange.http, needs_ring](error_code error, const node::Health& health) {
        std::string problem = error ? error.message() : health.assessment.not_ready;
        if (problem.empty() && needs_ring && health.status.rights_may_be_stale)
          problem = "this peer is not in touch with a majority of its cluster";
        session->respond(probe_result(problem));
      },
      needs_majority);
}

void get_metrics(Exchange& exchange) {
  Backend& backend = exchange.backend;
  assess(backend.hub, node::Effort::background,
         [&backend, session = exchange.http](error_code error, const node::Health& health) {
           Exposition out;
           out.gauge("ready", "1 if /readyz succeeds.",
                     !error && health.assessment.not_ready.empty() ? 1 : 0);
           if (!error) collect_node(out, health.status);
           if (!error) collect_findings(out, health.assessment.findings);
           if (!error) collect_far_behind(out, health.far_behind);
           collect_process(out, backend.data_directory);
           collect_transfers(out, backend.hub.transfers);
           collect_http(out, backend.listener->traffic(), backend.counts, backend.requests);
           out.add_all(listener_counters(backend.hub));
           if (const gateway::TlsContext* tls = backend.listener->tls())
             out.gauge("http_certificate_expiry_timestamp_seconds",
                       "When --http-certificate expires.", tls->expiry());
           if (!backend.gateway()) return session->respond(metrics_response(out));
           respond_with_gateway_metrics(*backend.gateway(), backend.hub.cluster, session,
                                        std::move(out));
         });
}

}  // namespace canopy::clients::web
