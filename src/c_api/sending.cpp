// Creates groups, publishes, and sends requests and replies.
#include <climits>

#include <boost/json/value.hpp>
#include <fmt/format.h>

#include "c_api/events.hpp"
#include "c_api/options.hpp"
#include "c_api/started_call.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::c_api {
namespace {

// The node ends a request at its own deadline, and then has the replies that came.
constexpr int request_grace_ms = 1000;

CreateOptions create_options_from(Options options) {
  CreateOptions chosen = clients::read_create(options).options;
  AccessList& access = chosen.access;
  for (const auto& [name, grant] : {std::pair("allow-publish", &access.publish),
                                    {"allow-join", &access.join},
                                    {"allow-manage", &access.manage}})
    for (const std::string& who : options.all(name)) {
      if (const std::string problem = add_to(*grant, who); !problem.empty())
        Options::refuse(name, problem);
      chosen.own_settings.emplace_back("access");
    }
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

// Decides whether a publish has succeeded.
struct PublishVerdict {
  boost::system::error_code operator()(boost::system::error_code error,
                                       const PublishResult& result) const {
    if (allows_empty && error == errc::no_such_group && error_cause(error) != ErrorCause::deleted)
      error = {};
    if (!error && wants_all && !result.complete) error = errc::unconfirmed;
    return error;
  }

  bool allows_empty = false;
  bool wants_all = false;
};

PublishVerdict read_publish_options(Options& options, PublishOptions& chosen) {
  bool allows_empty = false;
  if (!options.empty()) {
    Headers headers = options.headers();
    clients::PublishChoices given = clients::read_publish(options);
    chosen = std::move(given.options);
    allows_empty = given.allow_empty && !chosen.require_storage;
    chosen.headers = std::move(headers);
    chosen.token = options.token();
    options.finish();
  }
  return {allows_empty, chosen.ack == Ack::members};
}

int publish(const canopy_node& handle, const char* name, std::string_view payload, Options options,
            int timeout_ms) {
  NodeState& state = *handle.node;
  state.require_open();
  GroupName group = group_named(name);
  PublishOptions chosen;
  const PublishVerdict verdict = read_publish_options(options, chosen);
  const auto ticket = state.window.enter(checked_size(state, chosen.headers, payload), timeout_ms,
                                         handle.publisher);
  if (!ticket)
    return fail(CANOPY_QUEUE_FULL,
                "too many messages are unacknowledged: a subscriber or a link is slow");
  auto done = [&state, ticket = *ticket, publisher = handle.publisher, verdict,
               name = std::string(name)](boost::system::error_code error,
                                         const PublishResult& result) {
    error = verdict(error, result);
    if (error) state.failures().add(publisher, CallError(error, name));
    state.window.leave(ticket);
  };
  try {
    state.with_node([&](Node& node) {
      node.async_publish(std::move(group), Payload(payload), std::move(chosen), std::move(done));
    });
  } catch (...) {
    state.window.leave(*ticket);
    throw;
  }
  return CANOPY_OK;
}

boost::json::object receipt_json(const PublishResult& result) {
  boost::json::object receipt{{"epoch", result.epoch},
                              {"position", result.position},
                              {"persisted", result.persisted},
                              {"duplicate", result.duplicate},
                              {"no_subscribers", result.no_subscribers}};
  if (result.out_of_reach) receipt["out_of_reach"] = true;
  if (result.members_reached) receipt["members_reached"] = *result.members_reached;
  return receipt;
}

void publish_confirmed(const std::shared_ptr<NodeState>& state, const char* name,
                       std::string_view payload, Options options, int timeout_ms, char** receipt,
                       canopy_call** call) {
  const GroupName group = group_named(name);
  PublishOptions chosen;
  const PublishVerdict verdict = read_publish_options(options, chosen);
  checked_size(*state, chosen.headers, payload);
  // A message that has been sent stays in the window when the call is cancelled.
  const auto start = [&](Node& node, const auto& done) {
    const Payload copy(payload);
    auto leave = [&window = state->window, ticket = state->window.enter_at_once(), done](
                     boost::system::error_code error, PublishResult result) {
      done(error, std::move(result));
      window.leave(ticket);
    };
    node.async_publish(
        group, copy, chosen,
        boost::asio::bind_cancellation_slot(done.get_cancellation_slot(), std::move(leave)));
  };
  const auto finish = [verdict, receipt, name = std::string(name)](
                          const boost::system::error_code& error, PublishResult& result) {
    if (error == errc::cancelled)
      throw CallError(CANOPY_TIMED_OUT,
                      name + ": timed out before the message was sent, so it was withdrawn");
    if (const auto failure = verdict(error, result)) throw CallError(failure, name);
    if (error) result.no_subscribers = true;
    if (receipt != nullptr) *receipt = c_text(receipt_json(result));
  };
  start_call<PublishResult>(state, Deadline(timeout_ms), call, start, finish,
                            Operation::OnCancel::withdraw);
}

void request(const std::shared_ptr<NodeState>& state, const char* name, std::string_view payload,
             Options options, int timeout_ms, canopy_events*& replies, canopy_call** call) {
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
  const auto start = [&](Node& node, auto done) {
    node.async_request(group, Payload(payload), chosen, std::move(done));
  };
  const auto finish = [state, group, &replies, wanted = chosen.replies, name = std::string(name)](
                          const boost::system::error_code& error, RequestResult& result) {
    if (error && (error != errc::timed_out || result.replies.empty() || wanted != 0))
      throw CallError(error, name);
    replies = new EventBatch(state, group, std::move(result.replies));
  };
  start_call<RequestResult>(state, Deadline(is_limited ? timeout_ms + request_grace_ms : -1), call,
                            start, finish);
}

}  // namespace
}  // namespace canopy::c_api

int canopy_start_create(canopy_node* node, const char* group, const char* const* options,
                        int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    const auto& state = required(node, "node")->node;
    const canopy::GroupName name = group_named(group);
    const canopy::CreateOptions chosen = create_options_from(Options(options));
    const auto finish = [subject = std::string(group)](const boost::system::error_code& error,
                                                       const canopy::CreateResult&) {
      if (error) throw CallError(error, subject);
    };
    start_call<canopy::CreateResult>(
        state, Deadline(timeout_ms), call,
        [&](canopy::Node& peer, auto done) { peer.async_create(name, chosen, std::move(done)); },
        finish);
  });
}

int canopy_publish(canopy_node* node, const char* group, const void* data, size_t size,
                   const char* const* options, int timeout_ms) {
  using namespace canopy::c_api;
  return guarded([&] {
    return publish(*required(node, "node"), group, bytes_at(data, size), Options(options),
                   timeout_ms);
  });
}

int canopy_start_publish_confirmed(canopy_node* node, const char* group, const void* data,
                                   size_t size, const char* const* options, int timeout_ms,
                                   char** json, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    if (json != nullptr) *json = nullptr;
    publish_confirmed(required(node, "node")->node, group, bytes_at(data, size), Options(options),
                      timeout_ms, json, call);
  });
}

int canopy_start_request(canopy_node* node, const char* group, const void* data, size_t size,
                         const char* const* options, int timeout_ms, canopy_events** replies,
                         canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    canopy_events*& result = result_place(replies, "replies");
    request(required(node, "node")->node, group, bytes_at(data, size), Options(options), timeout_ms,
            result, call);
  });
}

int canopy_start_reply(const canopy_event* request, const void* data, size_t size,
                       const char* const* options, int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    const auto origin = EventBatch::origin_of(*required(request, "request"));
    const canopy::Message* message = origin.second;
    if (message == nullptr || !message->request)
      throw CallError(CANOPY_INVALID, "this event is not a request");
    Options given(options);
    canopy::ReplyOptions chosen{given.headers()};
    given.read("status", chosen.status);
    given.finish();
    const canopy::Payload payload(bytes_at(data, size));
    const auto start = [&](canopy::Node& peer, auto done) {
      peer.async_reply(*message, payload, chosen, std::move(done));
    };
    start_call<>(origin.first.node, Deadline(timeout_ms), call, start, [](const auto& error) {
      if (error) throw CallError(error);
    });
  });
}
