// The routes that publish and subscribe.
#include "base/text/wildcard.hpp"
#include "clients/web/pubsub/control_socket.hpp"
#include "clients/web/pubsub/event_stream.hpp"
#include "clients/web/pubsub/publishing.hpp"
#include "clients/web/pubsub/socket_session.hpp"
#include "clients/web/routes/handlers.hpp"
#include "io/http/http_text.hpp"

namespace canopy::clients::web {
namespace {

// Keys become lower case, because clients and proxies change the case of HTTP headers.
Content body_content(const Exchange& exchange) {
  constexpr std::string_view prefix = "canopy-header-";
  const gateway::Request& request = exchange.http->request();
  Headers headers;
  for (const gateway::Field& field : request.fields)
    if (const std::string name = queue::lowered(field.name); name.starts_with(prefix))
      headers.emplace_back(name.substr(prefix.size()), field.value);
  return checked_content(std::move(headers), request.body, exchange.backend.hub.payload_bytes_max,
                         "the payload");
}

PublishCommand publish_parameters(Exchange& exchange) {
  exchange.accept_group_token();
  PublishCommand command = read_publish(exchange.name, exchange.query);
  exchange.query.refuse_unknown();
  return command;
}

void require_upgrade(Exchange& exchange) {
  exchange.query.refuse_unknown();
  if (gateway::equal_ignoring_case(exchange.http->request().field("upgrade"), "websocket")) return;
  exchange.http->add_header("Upgrade", "websocket");
  throw InvalidRequest("this route needs a WebSocket client: the Upgrade header is missing", 426);
}

}  // namespace

void post_message(Exchange& exchange) {
  PublishCommand command = publish_parameters(exchange);
  command.messages.push_back(body_content(exchange));
  publish(exchange.backend, exchange.session, std::move(command), exchange.responder());
}

void post_batch(Exchange& exchange) {
  PublishCommand command = publish_parameters(exchange);
  Fields body = Fields::from_json(exchange.http->request().body);
  json::value* messages = body.find("messages");
  if (!messages) body.refuse("messages", "is required");
  body.refuse_unknown();
  command.messages = read_batch(*messages, exchange.backend.hub.payload_bytes_max);
  command.batch = true;
  publish(exchange.backend, exchange.session, std::move(command), exchange.responder());
}

void post_request(Exchange& exchange) {
  exchange.accept_group_token();
  RequestOptions options = read_request_options(exchange.query);
  exchange.query.refuse_unknown();
  send_request(exchange.session, read_group_name(exchange.name), body_content(exchange),
               std::move(options), exchange.responder());
}

void get_events(Exchange& exchange) {
  exchange.accept_group_token();
  exchange.query.find("lastEventId");  // makes it a known parameter
  if (const std::string id = last_event_id(exchange.http->request()); !id.empty())
    exchange.query.set("after", id);
  const bool announce = exchange.query.flag("announce");
  GroupName group = read_group_name(exchange.name);
  JoinOptions options =
      read_join_options(group, exchange.query, exchange.http->connection()->client(), false);
  options.tells_caught_up = announce && options.resume_after;
  exchange.session.permissions().require_subscription(group, options);
  exchange.query.refuse_unknown();
  serve_event_stream(exchange.backend, exchange.http, exchange.session.client(), std::move(group),
                     std::move(options), announce);
}

void get_websocket(Exchange& exchange) {
  require_upgrade(exchange);
  serve_websocket(exchange.backend, *exchange.http, exchange.session.client());
}

void get_control_socket(Exchange& exchange) {
  require_upgrade(exchange);
  serve_control_socket(exchange.backend, *exchange.http, exchange.session.client());
}

}  // namespace canopy::clients::web
