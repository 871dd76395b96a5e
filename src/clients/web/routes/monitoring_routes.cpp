// /healthz, /readyz and /metrics.
#include "base/text/excerpt.hpp"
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

void respond_with_gateway_metrics(GatewayQueues& client,
                                  const std::shared_ptr<HttpSession>& session, Exposition metrics) {
  metrics.add_all(client.counters());
  collect_actions(metrics, client.statistics());
  const bool writable = client.problem().empty();
  client.survey([session, writable,
                 out = std::move(metrics)](const GatewayQueues::SurveyOutcome& survey) mutable {
    out.gauge("store_healthy", "1 if the queue store answers and accepts writes.",
              writable && survey ? 1 : 0);
    if (survey) collect_queues(out, *survey);
    session->respond(metrics_response(out));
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
  Backend& backend = exchange.backend;
  backend.hub.node.async_status(
      [&backend, session = exchange.http](error_code error, const NodeStatus& status) {
        session->respond(probe_result(readiness_problem(backend.hub, error, status)));
      });
}

void get_metrics(Exchange& exchange) {
  Backend& backend = exchange.backend;
  backend.hub.node.async_status(
      [&backend, session = exchange.http](error_code error, const NodeStatus& status) {
        Exposition out;
        out.gauge("ready", "1 if /readyz succeeds.",
                  readiness_problem(backend.hub, error, status).empty() ? 1 : 0);
        if (!error) collect_node(out, status);
        collect_process(out, backend.data_directory);
        collect_http(out, backend.listener->traffic(), backend.counts, backend.requests);
        if (backend.hub.nats) out.add_all(backend.hub.nats->counters());
        if (const gateway::TlsContext* tls = backend.listener->tls())
          out.gauge("http_certificate_expiry_timestamp_seconds", "When --http-certificate expires.",
                    tls->expiry());
        if (!backend.gateway()) return session->respond(metrics_response(out));
        respond_with_gateway_metrics(*backend.gateway(), session, std::move(out));
      });
}

}  // namespace canopy::clients::web
