#include "clients/web/routes/router.hpp"

#include <fmt/format.h>

#include "base/text.hpp"
#include "clients/web/pubsub/event_stream.hpp"
#include "io/http/http_text.hpp"
#include "io/http/percent.hpp"
#include "io/log.hpp"

namespace canopy::web {

struct HttpRoute {
  std::string_view method;
  std::string_view pattern;
  RouteKind kind;
  Rights rights;
  void (*handler)(Exchange&);
};

namespace {

// Each route is also described in src/clients/web/assets/openapi.yaml.
constexpr HttpRoute http_routes[] = {
    {"GET", "/healthz", RouteKind::monitoring, Rights::none, get_health},
    {"GET", "/readyz", RouteKind::monitoring, Rights::none, get_readiness},
    {"GET", "/metrics", RouteKind::monitoring, Rights::none, get_metrics},
    {"GET", "/", RouteKind::page, Rights::none, get_console},
    {"GET", "/assets/{name}", RouteKind::page, Rights::none, get_asset},
    {"GET", "/openapi.yaml", RouteKind::page, Rights::none, get_openapi},
    {"GET", "/v1/status", RouteKind::api, Rights::read, get_status},
    {"GET", "/v1/ring", RouteKind::api, Rights::read, get_ring},
    {"GET", "/v1/groups", RouteKind::api, Rights::read, get_groups},
    {"GET", "/v1/groups/{name}/tree", RouteKind::api, Rights::read, get_tree},
    {"GET", "/v1/groups/{name}/events", RouteKind::stream, Rights::subscribe, get_events},
    {"POST", "/v1/groups/{name}/messages", RouteKind::api, Rights::publish, post_message},
    {"POST", "/v1/groups/{name}/batch", RouteKind::api, Rights::publish, post_batch},
    {"POST", "/v1/groups/{name}/requests", RouteKind::api, Rights::publish, post_request},
    {"POST", "/v1/groups/{name}/create", RouteKind::api, Rights::admin, post_create},
    {"GET", "/v1/groups/{name}/history", RouteKind::api, Rights::read, get_history},
    {"POST", "/v1/groups/{name}/commit", RouteKind::api, Rights::read, post_commit},
    {"POST", "/v1/groups/{name}/forget", RouteKind::api, Rights::admin, post_forget},
    {"GET", "/v1/ws", RouteKind::stream, Rights::none, get_websocket},  // checks each command
    {"GET", "/v1/queues", RouteKind::api, Rights::read, get_queues},
    {"GET", "/v1/placement", RouteKind::api, Rights::read, get_placement},
    {"GET", "/v1/storage", RouteKind::api, Rights::read, get_storage},
    {"POST", "/v1/storage/{name}", RouteKind::api, Rights::admin, post_storage_command},
    {"POST", "/v1/gateway/{name}", RouteKind::api, Rights::admin, post_gateway_action},
};

// A name may contain slashes, because some proxies decode %2F.
const HttpRoute* find_route(std::string_view path, std::string& name) {
  constexpr std::string_view variable = "{name}";
  for (const HttpRoute& route : http_routes) {
    const std::size_t start = route.pattern.find(variable);
    if (start == std::string_view::npos) {
      if (path == route.pattern) return &route;
      continue;
    }
    const std::string_view suffix = route.pattern.substr(start + variable.size());
    if (!path.starts_with(route.pattern.substr(0, start)) || !path.substr(start).ends_with(suffix))
      continue;
    gateway::percent_decode(path.substr(start, path.size() - start - suffix.size()), false, name);
    return &route;
  }
  return nullptr;
}

std::string bearer_token(const gateway::Request& request, RouteKind kind) {
  constexpr std::string_view scheme = "bearer ";
  const std::string_view header = request.field("authorization");
  if (gateway::equal_ignoring_case(header.substr(0, scheme.size()), scheme))
    return std::string(gateway::trim_header_space(header.substr(scheme.size())));
  if (kind != RouteKind::stream) return {};
  return gateway::form_parameter(request.query(), "access_token").value_or("");
}

bool accepts_method(const HttpRoute& route, std::string_view method) {
  return method == route.method ||
         (method == "HEAD" && route.method == "GET" && route.kind != RouteKind::stream);
}

void answer_preflight(HttpSession& session, const HttpRoute& route) {
  const std::string_view headers = session.request().field("access-control-request-headers");
  if (!headers.empty() && is_printable(headers))
    session.add_header("Access-Control-Allow-Headers", headers);
  session.add_header("Access-Control-Allow-Methods", route.method);
  session.add_header("Access-Control-Max-Age", "600");
  session.respond(Result{});
}

}  // namespace

void Router::handle(const std::shared_ptr<HttpSession>& session) {
  const gateway::Request& request = session->request();
  std::string name;
  const HttpRoute* route = find_route(request.path(), name);
  observe(*session, route);
  if (const std::string_view origin = request.field("origin"); sites_.lists_origin(origin))
    session->add_header("Access-Control-Allow-Origin", origin);
  if (!route)
    return session->respond(failure(404, "not_found", "there is no such route: see /openapi.yaml"));
  if (const auto refusal = sites_.refusal(request, route->kind)) return refuse(*session, *refusal);
  if (gateway::CorsPolicy::is_preflight(request)) return answer_preflight(*session, *route);
  if (!accepts_method(*route, request.method)) {
    session->add_header("Allow", route->method);
    return session->respond(
        failure(405, "method_not_allowed", fmt::format("this route needs {}", route->method)));
  }
  try {
    Exchange exchange{backend_, session, {}, std::move(name), Fields::from_query(request.query())};
    authorize_and_call(*route, exchange);
  } catch (const InvalidRequest& invalid) {
    if (route->handler != get_events) return refuse(*session, invalid.result());
    log_refusal(*session, invalid.result());
    refuse_event_stream(*session, invalid.result());
  }
}

void Router::authorize_and_call(const HttpRoute& route, Exchange& exchange) {
  Hub& hub = backend_.hub;
  const std::string token = bearer_token(exchange.session->request(), route.kind);
  exchange.client = hub.tokens.identify(token);
  if (route.kind >= RouteKind::api && exchange.client.rights == Rights::none)
    return refuse(*exchange.session, hub.tokens.refusal(token));
  exchange.client.require(route.rights);
  if (route.kind == RouteKind::stream) {
    exchange.query.find("access_token");  // makes it a known parameter
    if (hub.traffic.event_streams + hub.traffic.websockets >= streams_max_) {
      ++hub.traffic.connections_refused;
      throw InvalidRequest(fmt::format("the limit is {} event streams and WebSockets "
                                       "(--limit-http-streams, or the limit on open files)",
                                       streams_max_),
                           429, "limit");
    }
  }
  route.handler(exchange);
}

void Router::observe(HttpSession& session, const HttpRoute* route) {
  using Clock = gateway::LatencyHistogram::Clock;
  RouteCounts& counts = backend_.requests[route ? route->pattern : "other"];
  session.observe([&counts, started = Clock::now()](unsigned status) {
    ++counts.by_status[status];
    counts.latency.record(Clock::now() - started);
  });
}

void Router::refuse(HttpSession& session, const Result& refusal) {
  log_refusal(session, refusal);
  session.respond(refusal);
}

// The query is not logged, because it may hold tokens.
void Router::log_refusal(HttpSession& session, const Result& refusal) {
  const bool notable = refusal.status == 401 || refusal.status == 403 || refusal.status == 429;
  if (notable && log_limit_.allow())
    log::warn("refused an HTTP request from {} for {}: {}", session.connection()->client_address(),
              gateway::printable_excerpt(session.request().path(), max_name_size),
              refusal.body.at("message").as_string().c_str());
}

}  // namespace canopy::web
