#include "clients/web/routes/router.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/json_text.hpp"
#include "base/options/option_value.hpp"
#include "base/process.hpp"
#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "clients/session/verbs.hpp"
#include "clients/web/pubsub/commands.hpp"
#include "clients/web/pubsub/event_stream.hpp"
#include "clients/web/transport/websocket.hpp"
#include "io/http/http_text.hpp"
#include "io/http/percent.hpp"
#include "io/log.hpp"

namespace canopy::clients::web {

struct HttpRoute {
  std::string_view method;
  std::string pattern;
  RouteKind kind;
  Rights rights;
  void (*handler)(Exchange&);
  const Verb* verb = nullptr;  // in place of the handler
};

namespace {

// Each route is also described in src/clients/web/assets/openapi.yaml.
std::vector<HttpRoute> list_routes() {
  std::vector<HttpRoute> routes{
      {"GET", "/healthz", RouteKind::monitoring, Rights::none, get_health},
      {"GET", "/readyz", RouteKind::monitoring, Rights::none, get_readiness},
      {"GET", "/metrics", RouteKind::monitoring, Rights::none, get_metrics},
      {"GET", "/", RouteKind::page, Rights::none, get_console},
      {"GET", "/assets/{name}", RouteKind::page, Rights::none, get_asset},
      {"GET", "/openapi.yaml", RouteKind::page, Rights::none, get_openapi},
      {"GET", "/v1/groups/{name}/events", RouteKind::stream, Rights::watch, get_events},
      {"POST", "/v1/groups/{name}/messages", RouteKind::api, Rights::publish, post_message},
      {"POST", "/v1/groups/{name}/batch", RouteKind::api, Rights::publish, post_batch},
      {"POST", "/v1/groups/{name}/requests", RouteKind::api, Rights::publish, post_request},
      {"GET", "/v1/ws", RouteKind::stream, Rights::none, get_websocket},  // checks each command
      {"GET", "/v1/control", RouteKind::stream, Rights::none, get_control_socket},  // likewise
      {"GET", "/v1/queues", RouteKind::api, Rights::inspect, get_queues},
      {"GET", "/v1/placement", RouteKind::api, Rights::inspect, get_placement},
      {"GET", "/v1/storage", RouteKind::api, Rights::inspect, get_storage},
      {"POST", "/v1/storage/{name}", RouteKind::api, Rights::admin, post_storage_command},
      {"POST", "/v1/gateway/{name}", RouteKind::api, Rights::admin, post_gateway_action},
  };
  for (const Verb& verb : all_verbs())
    routes.push_back({verb.changes() ? "POST" : "GET",
                      (verb.has_group() ? "/v1/groups/{name}/" : "/v1/") + std::string(verb.name),
                      RouteKind::api, verb.rights, nullptr, &verb});
  return routes;
}

Fields read_query(std::string_view query) {
  Fields fields{json::value(json::object_kind)};
  gateway::for_each_part(query, '&', [&fields](std::string_view pair) {
    if (pair.empty()) return;
    const std::size_t equals = pair.find('=');
    const std::string name = gateway::form_decoded(pair.substr(0, equals));
    if (fields.contains(name)) fields.refuse(name, "is given twice");
    fields.set(name, equals == std::string_view::npos
                         ? "true"
                         : gateway::form_decoded(pair.substr(equals + 1)));
  });
  return fields;
}

std::size_t count_json_keys(std::string_view text) {
  std::size_t keys = 0;
  bool in_string = false;
  for (std::size_t at = 0; at < text.size(); at += text[at] == '\\' ? 2 : 1) {
    if (text[at] == '"') in_string = !in_string;
    if (text[at] == ':' && !in_string) ++keys;
  }
  return keys;
}

// The parser would keep only the last of two equal keys, and null would count as absent. A purge
// would then lose its limit, and a create its access list.
Fields read_json_parameters(std::string_view body) {
  Fields fields = Fields::from_json(body);
  const json::value parsed = parse_json_text(body);
  for (const auto& field : parsed.get_object())
    if (field.value().is_null()) fields.refuse(field.key(), "must not be null");
  if (count_json_keys(body) != count_json_keys(json::serialize(parsed)))
    throw InvalidRequest("a parameter is given twice");
  return fields;
}

// The text decides between JSON and a form, because `curl -d` labels both as a form.
Fields read_body_parameters(std::string_view body) {
  constexpr std::size_t bytes_max = std::size_t{64} << 10;
  constexpr std::string_view blanks = " \t\r\n";
  if (body.size() > bytes_max)
    throw InvalidRequest("the body of this route holds parameters, and is limited to 64 KiB");
  body = body.substr(0, body.find_last_not_of(blanks) + 1);
  body.remove_prefix(std::min(body.find_first_not_of(blanks), body.size()));
  return body.starts_with('{') ? read_json_parameters(body)
                               : read_query(body == "null" ? "" : body);
}

void call_verb(const Verb& verb, Exchange& exchange) {
  exchange.accept_group_token();
  const GroupName group = verb.has_group() ? read_group_name(exchange.name) : GroupName();
  exchange.session.call(verb, group, read_group_token(exchange.query), exchange.query,
                        exchange.responder());
}

// A name may contain slashes, because some proxies decode %2F.
const HttpRoute* find_route(std::string_view path, std::string& name) {
  constexpr std::string_view variable = "{name}";
  static const std::vector<HttpRoute>& routes = immortal(list_routes());
  for (const HttpRoute& route : routes) {
    const std::size_t start = route.pattern.find(variable);
    if (start == std::string_view::npos) {
      if (path == route.pattern) return &route;
      continue;
    }
    const std::string_view pattern = route.pattern;
    const std::string_view suffix = pattern.substr(start + variable.size());
    if (!path.starts_with(pattern.substr(0, start)) || !path.substr(start).ends_with(suffix))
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
  return gateway::form_parameter(request.query(), "access_token").value_or(offered_token(request));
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
    authorize_and_call(*route, session, std::move(name));
  } catch (const InvalidRequest& invalid) {
    if (route->handler != get_events) return refuse(*session, invalid.result());
    log_refusal(*session, invalid.result());
    refuse_event_stream(*session, invalid.result());
  }
}

void Router::authorize_and_call(const HttpRoute& route, const std::shared_ptr<HttpSession>& http,
                                std::string name) {
  const std::string token = bearer_token(http->request(), route.kind);
  const Client client = backend_.tokens.identify(token);
  Exchange exchange{
      backend_, http, {backend_.hub, client}, std::move(name), read_query(http->request().query())};
  if (route.kind >= RouteKind::api && !client.is_known())
    return refuse(*http, backend_.tokens.refusal(token));
  if (route.handler == get_metrics && is_exposed_ && !client.may(Rights::inspect))
    return refuse(
        *http,
        failure(client.is_known() ? 403 : 401, client.is_known() ? "forbidden" : "unauthorized",
                "beyond loopback, the metrics need a token with the inspect right, "
                "unless the daemon has --trusted-network"));
  const Permissions& permissions = exchange.session.permissions();
  if (route.verb)
    permissions.require(*route.verb, GroupName::parse(exchange.name));
  else if (route.pattern.starts_with("/v1/groups/"))
    permissions.require(route.rights, GroupName::parse(exchange.name));
  else
    permissions.require(route.rights);
  const bool handler_reads_body = route.method == "POST" && !route.verb;
  if (route.kind >= RouteKind::api && !handler_reads_body)
    exchange.query.merge(read_body_parameters(http->request().body));
  if (route.rights == Rights::admin)
    exchange.session.set_address(format_endpoint(http->connection()->client()));
  if (route.kind == RouteKind::stream) {
    exchange.query.find("access_token");  // makes it a known parameter
    if (backend_.counts.event_streams + backend_.counts.websockets >= streams_max_) {
      ++backend_.counts.refused;
      throw InvalidRequest(fmt::format("the limit is {} event streams and WebSockets "
                                       "(--limit-http-streams, or the limit on open files)",
                                       streams_max_),
                           429, "limit");
    }
  }
  route.verb ? call_verb(*route.verb, exchange) : route.handler(exchange);
}

void Router::observe(HttpSession& session, const HttpRoute* route) {
  using Clock = gateway::LatencyHistogram::Clock;
  RouteCounts& counts = backend_.requests[route ? std::string_view(route->pattern) : "other"];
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
    log::warn("refused an HTTP request from {} for {}: {}",
              format_endpoint(session.connection()->client()),
              printable_excerpt(session.request().path(), max_name_size),
              refusal.body.at("message").as_string().c_str());
}

}  // namespace canopy::clients::web
