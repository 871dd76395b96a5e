// The handlers of the HTTP routes, which router.cpp lists. Each answers its session, at once or
// later, or throws InvalidRequest. They run on the node's executor.
#pragma once

#include <memory>
#include <string>

#include "clients/queues/gateway_queues.hpp"
#include "clients/session/fields.hpp"
#include "clients/web/metrics/collectors.hpp"
#include "clients/web/pubsub/web_context.hpp"
#include "clients/web/transport/http_session.hpp"
#include "io/http/listener.hpp"

namespace canopy::clients::web {

// What the routes report on and act on. It outlives every handler's execution.
struct Backend : WebContext {
  const std::string data_directory;
  net::Listener* listener = nullptr;
  RequestCounts requests = {};

  // Null if there is none, or once it closes.
  GatewayQueues* gateway() const { return dynamic_cast<GatewayQueues*>(hub.queues.get()); }
};

struct Exchange {
  Backend& backend;
  std::shared_ptr<HttpSession> http;
  Session session;
  std::string name;  // the decoded variable segment of the path
  Fields query;

  ResultHandler responder() const {
    return [to = http](const Result& result) { to->respond(result); };
  }
  // Turns a request header into the parameter that has the same meaning.
  void accept_header(std::string_view lower_case_header, std::string_view parameter) {
    const std::string_view value = http->request().field(lower_case_header);
    if (!value.empty()) query.set(parameter, value);
  }
  void accept_group_token() { accept_header("canopy-group-token", "group_token"); }
};

// monitoring_routes.cpp
void get_health(Exchange& exchange);
void get_readiness(Exchange& exchange);
void get_metrics(Exchange& exchange);

// message_routes.cpp
void post_message(Exchange& exchange);
void post_batch(Exchange& exchange);
void post_request(Exchange& exchange);
void get_events(Exchange& exchange);
void get_websocket(Exchange& exchange);
void get_control_socket(Exchange& exchange);

// gateway_routes.cpp
void get_queues(Exchange& exchange);
void get_storage(Exchange& exchange);
void get_placement(Exchange& exchange);
void post_storage_command(Exchange& exchange);
void post_gateway_action(Exchange& exchange);

// console_routes.cpp
void get_console(Exchange& exchange);
void get_asset(Exchange& exchange);
void get_openapi(Exchange& exchange);

}  // namespace canopy::clients::web
