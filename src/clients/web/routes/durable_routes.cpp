// The routes that create groups and manage the consumers of durable groups.
#include "base/option_value.hpp"
#include "clients/web/pubsub/commands.hpp"
#include "clients/web/pubsub/event_json.hpp"
#include "clients/web/routes/handlers.hpp"
#include "overlay/node/convert/replay_text.hpp"

namespace canopy::web {
namespace {

// Calls `act(node, group, token)` if the client itself may join the group.
template <class Act>
void as_subscriber(Exchange& exchange, const Act& act) {
  exchange.accept_group_token();
  const std::string token = read_group_token(exchange.query);
  exchange.query.refuse_unknown();
  const GroupName group = read_group_name(exchange.name);
  Hub& hub = exchange.backend.hub;
  hub.access.check(group, GroupRight::join, token, Freshness::current,
                   [&hub, act, group, token, session = exchange.session](error_code error) {
                     if (error) return session->respond(failure(error));
                     act(hub.node, group, token);
                   });
}

void set_consumer(Exchange& exchange, const std::optional<StreamPosition>& position) {
  as_subscriber(exchange, [position, consumer = exchange.query.required_text("consumer"),
                           session = exchange.session](Node& node, const GroupName& group,
                                                       const std::string& token) {
    node.async_commit(group, consumer, position, token, [session](error_code error) {
      session->respond(error ? failure(error) : Result{});
    });
  });
}

Retention read_retention(Fields& fields) {
  Retention retention;
  if (const auto text = fields.text("max_age")) {
    const auto age = node::parse_age(*text);
    if (!age) fields.refuse("max_age", "must be a duration such as 12h or 7d, or 0");
    retention.age = *age;
  }
  const auto bytes = parse_byte_size(fields.text("max_size").value_or("0"));
  if (!bytes) fields.refuse("max_size", "must be a size such as 500MiB, or 0");
  retention.bytes = *bytes;
  return retention;
}

Result history_result(const GroupHistory& history) {
  json::object consumers;
  for (const auto& [name, position] : history.consumers) consumers[name] = position;
  Result result;
  result.body = {{"epoch", history.epoch},
                 {"first", history.first},
                 {"last", history.last},
                 {"bytes", history.bytes},
                 {"max_age_ms", history.retention.age.count()},
                 {"max_size", history.retention.bytes}};
  result.body["consumers"] = std::move(consumers);
  return result;
}

}  // namespace

void post_create(Exchange& exchange) {
  constexpr GroupMode modes[] = {GroupMode::best_effort, GroupMode::ordered, GroupMode::durable};
  exchange.accept_group_token();
  CreateOptions options;
  options.token = read_group_token(exchange.query);
  options.mode = modes[exchange.query.choice("mode", {"best-effort", "ordered", "durable"})];
  if (options.mode == GroupMode::durable) options.retention = read_retention(exchange.query);
  exchange.query.refuse_unknown();
  exchange.backend.hub.node.async_create(
      read_group_name(exchange.name), std::move(options),
      [session = exchange.session](error_code error, const CreateResult& created) {
        Result result;
        result.body["existed"] = created.existed;
        session->respond(error ? failure(error) : result);
      });
}

void get_history(Exchange& exchange) {
  as_subscriber(exchange, [session = exchange.session](Node& node, const GroupName& group,
                                                       const std::string& token) {
    node.async_history(group, token, [session](error_code error, const GroupHistory& history) {
      session->respond(error ? failure(error) : history_result(history));
    });
  });
}

void post_commit(Exchange& exchange) {
  const auto position = parse_position(exchange.query.required_text("position"));
  if (!position) exchange.query.refuse("position", "must be EPOCH-POSITION, as in an event's id");
  set_consumer(exchange, position);
}

void post_forget(Exchange& exchange) { set_consumer(exchange, std::nullopt); }

}  // namespace canopy::web
