// Creates groups, publishes, and sends requests and replies.
#include <climits>
#include <sstream>

#include <fmt/format.h>

#include "c_api/events.hpp"
#include "c_api/options.hpp"
#include "overlay/node/convert/replay_text.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::c_api {
namespace {

// The node ends a request at its own deadline, and then has the replies that came.
constexpr int request_grace_ms = 1000;

CreateOptions create_options_from(Options options) {
  CreateOptions chosen;
  chosen.mode = static_cast<GroupMode>(
      1 + options.choice("mode", {"best-effort", "ordered", "durable"}).value_or(0));
  if (chosen.mode != GroupMode::durable)
    for (const char* name : {"max-age", "max-size", "subjects"})
      if (options.has(name)) Options::refuse(name, "it needs mode=durable");
  chosen.retention.age =
      options.parsed("max-age", node::parse_age, node::age_forms).value_or(chosen.retention.age);
  chosen.retention.bytes = options.size("max-size").value_or(0);
  for (const std::string& list : options.all("subjects")) {
    std::istringstream subjects(list);
    for (std::string subject; std::getline(subjects, subject, ',');)
      chosen.subjects.push_back(subject);
  }
  if (options.choice("flow", {"auto", "drop"}) == 1) chosen.flow = FlowPolicy::drop;
  AccessList& access = chosen.access;
  for (const auto& [name, grant] : {std::pair("allow-publish", &access.publish),
                                    {"allow-join", &access.join},
                                    {"allow-manage", &access.manage}})
    for (const std::string& who : options.all(name))
      if (const std::string problem = add_to(*grant, who); !problem.empty())
        Options::refuse(name, problem);
  chosen.token = options.token();
  options.finish();
  return chosen;
}

// What the node would refuse only later is refused here.
std::size_t checked_size(const NodeState& state, const Headers& headers, std::string_view payload) {
  const auto size = wire::encoded_size(headers, payload, state.payload_bytes_max);
  if (!size) throw CallError(size.error());
  return *size;
}

int publish(NodeState& state, const char* name, std::string_view payload, Options options,
            int timeout_ms) {
  state.require_open();
  GroupName group = group_named(name);
  PublishOptions chosen;
  bool allows_empty = false;
  if (!options.empty()) {
    chosen.headers = options.headers();
    options.read("key", chosen.key);
    options.read("id", chosen.id);
    chosen.ack = static_cast<Ack>(options.choice("ack", {"none", "root", "members"}).value_or(1));
    chosen.require_storage = options.flag("require-storage");
    allows_empty = options.flag("allow-empty");
    chosen.token = options.token();
    options.finish();
  }
  const auto ticket = state.window.enter(checked_size(state, chosen.headers, payload), timeout_ms);
  if (!ticket)
    return fail(CANOPY_QUEUE_FULL,
                "too many messages are unacknowledged: a subscriber or a link is slow");
  auto done = [&window = state.window, ticket = *ticket, allows_empty, name = std::string(name),
               wants_all = chosen.ack == Ack::members](boost::system::error_code error,
                                                       const PublishResult& result) {
    if (allows_empty && error == errc::no_such_group && error_cause(error) != ErrorCause::deleted)
      error = {};
    if (!error && wants_all && !result.complete) error = errc::unconfirmed;
    window.leave(ticket, error, name);
  };
  try {
    state.with_node([&](Node& node) {
      node.async_publish(std::move(group), Payload(payload), std::move(chosen), std::move(done));
    });
  } catch (...) {
    state.window.leave(*ticket, {}, name);
    throw;
  }
  return CANOPY_OK;
}

canopy_events* request(const std::shared_ptr<NodeState>& state, const char* name,
                       std::string_view payload, Options options, int timeout_ms) {
  const GroupName group = group_named(name);
  RequestOptions chosen;
  if (options.flag("all")) chosen.to = Audience::all;
  options.read("replies", chosen.replies);
  chosen.headers = options.headers();
  chosen.token = options.token();
  options.finish();
  checked_size(*state, chosen.headers, payload);
  const bool is_limited = timeout_ms >= 0 && timeout_ms <= INT_MAX - request_grace_ms;
  if (is_limited) chosen.within = std::chrono::milliseconds(std::max(timeout_ms, 1));
  auto [error, values] = state->await<RequestResult>(
      Deadline(is_limited ? timeout_ms + request_grace_ms : -1), [&](Node& node, auto done) {
        node.async_request(group, Payload(payload), chosen, std::move(done));
      });
  std::vector<Reply>& replies = std::get<0>(values).replies;
  if (error && (error != errc::timed_out || replies.empty() || chosen.replies != 0))
    throw CallError(error, name);
  return new EventBatch(state, group, std::move(replies));
}

}  // namespace
}  // namespace canopy::c_api

int canopy_create(canopy_node* node, const char* group, const char* const* options,
                  int timeout_ms) {
  using namespace canopy::c_api;
  return guarded([&] {
    NodeState& state = *required(node, "node")->node;
    const canopy::GroupName name = group_named(group);
    const canopy::CreateOptions chosen = create_options_from(Options(options));
    const auto [error, values] = state.await<canopy::CreateResult>(
        Deadline(timeout_ms),
        [&](canopy::Node& peer, auto done) { peer.async_create(name, chosen, std::move(done)); });
    if (error) throw CallError(error, group);
    // The caller would otherwise believe that the group is protected.
    if (std::get<0>(values).access_differs && !(chosen.access == canopy::AccessList()))
      throw CallError(CANOPY_CONFLICT,
                      fmt::format("{}: the group exists with another access list: change "
                                  "it with `canopy access`",
                                  group));
  });
}

int canopy_publish(canopy_node* node, const char* group, const void* data, size_t size,
                   const char* const* options, int timeout_ms) {
  using namespace canopy::c_api;
  return guarded([&] {
    return publish(*required(node, "node")->node, group, bytes_at(data, size), Options(options),
                   timeout_ms);
  });
}

int canopy_flush(canopy_node* node, uint64_t* mark, int timeout_ms, uint64_t* failures) {
  using namespace canopy::c_api;
  return guarded([&] {
    if (failures != nullptr) *failures = 0;
    NodeState& state = *required(node, "node")->node;
    state.require_open();
    return state.window.flush(Deadline(timeout_ms), mark, failures);
  });
}

int canopy_request(canopy_node* node, const char* group, const void* data, size_t size,
                   const char* const* options, int timeout_ms, canopy_events** replies) {
  using namespace canopy::c_api;
  return guarded([&] {
    canopy_events*& result = result_place(replies, "replies");
    result = request(required(node, "node")->node, group, bytes_at(data, size), Options(options),
                     timeout_ms);
  });
}

int canopy_reply(const canopy_event* request, const void* data, size_t size,
                 const char* const* options, int timeout_ms) {
  using namespace canopy::c_api;
  return guarded([&] {
    const auto origin = EventBatch::origin_of(*required(request, "request"));
    const canopy::Message* message = origin.second;
    if (message == nullptr || !message->request)
      throw CallError(CANOPY_INVALID, "this event is not a request");
    Options given(options);
    canopy::ReplyOptions chosen{given.headers()};
    given.read("status", chosen.status);
    given.finish();
    const canopy::Payload payload(bytes_at(data, size));
    const auto outcome =
        origin.first.node->await<>(Deadline(timeout_ms), [&](canopy::Node& peer, auto done) {
          peer.async_reply(*message, payload, chosen, std::move(done));
        });
    if (outcome.error) throw CallError(outcome.error);
  });
}
