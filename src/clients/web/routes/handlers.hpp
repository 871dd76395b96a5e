// The handlers of the HTTP routes, which router.cpp lists. Each answers its session, at once or
// later, or throws InvalidRequest. They run on the node's executor.
#pragma once

#include <memory>
#include <string>

#include "clients/web/metrics/collectors.hpp"
#include "clients/web/pubsub/hub.hpp"
#include "clients/web/queues/gateway_client.hpp"
#include "clients/web/transport/fields.hpp"
#include "clients/web/transport/http_session.hpp"

namespace canopy::web {

// What the routes report on and act on. It outlives every handler's execution.
struct Backend {
  Hub hub;
  const std::string data_directory;
  std::shared_ptr<GatewayClient> gateway = {};  // null if there is none, or once it closes
  RequestCounts requests = {};
  std::uint64_t certificate_expiry = 0;
  bool stopping = false;
};

struct Exchange {
  Backend& backend;
  std::shared_ptr<HttpSession> session;
  Client client;
  std::string name;  // the decoded variable segment of the path
  Fields query;

  // Turns a request header into the parameter that has the same meaning.
  void accept_header(std::string_view lower_case_header, std::string_view parameter) {
    const std::string_view value = session->request().field(lower_case_header);
    if (!value.empty()) query.set(parameter, value);
  }
  void accept_group_token() { accept_header("canopy-group-token", "group_token"); }
};

// Why the daemon should get no traffic; empty if it is ready.
std::string readiness_problem(const Backend& backend, error_code error, const NodeStatus& status);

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

// durable_routes.cpp
void post_create(Exchange& exchange);
void get_history(Exchange& exchange);
void post_commit(Exchange& exchange);
void post_forget(Exchange& exchange);

// cluster_routes.cpp
void get_status(Exchange& exchange);
void get_ring(Exchange& exchange);
void get_groups(Exchange& exchange);
void get_tree(Exchange& exchange);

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

}  // namespace canopy::web
