#include "clients/control/request_rights.hpp"

#include "clients/control/control_values.hpp"
#include "clients/session/admin_log.hpp"
#include "clients/session/group_subscription.hpp"

namespace canopy::node {
namespace {

using clients::GroupDemand;
using clients::GroupRight;
using clients::Rights;

// The subscription accepts anycasts only if the client may take them.
JoinOptions demands_of(const control::Join& join) {
  return {.accept_anycast = false,
          .requests = join.requests(),
          .pattern = join.pattern(),
          .consumer = join.consumer(),
          .queue_group = join.queue_group()};
}

std::optional<GroupDemand> require_for_queue_call(const clients::Permissions& permissions,
                                                  const control::RequestEnvelope& envelope) {
  if (permissions.client().is_local) return std::nullopt;
  const std::string& action = envelope.header.queue_call().action();
  permissions.require_gateway_action(action);  // the session checks the queue that it names
  const auto group = clients::subscribed_group(action, envelope.body.view());
  if (!group) return std::nullopt;
  permissions.require(Rights::publish, *group);
  return GroupDemand{GroupRight::publish, *group, envelope.header.group_token()};
}

}  // namespace

std::optional<GroupDemand> require_rights(const clients::Permissions& permissions,
                                          const control::RequestEnvelope& envelope) {
  using Request = control::Request;
  const Request& request = envelope.header;
  const auto sends_to = [&permissions](const auto& message) {
    permissions.require(Rights::publish, group_named_by(message.group()));
  };
  switch (request.what_case()) {
    case Request::kHello:
    case Request::kCancel:
    case Request::kProgress:
    case Request::kReply:  // only a permitted join brings requests
    case Request::kCall: break;
    case Request::kJoin:
      permissions.require_subscription(group_named_by(request.join()), demands_of(request.join()));
      break;
    case Request::kPublish: sends_to(request.publish()); break;
    case Request::kPublishBatch:  // the session checks each name of a named batch
      if (!request.publish_batch().named()) sends_to(request.publish_batch());
      break;
    case Request::kAsk: sends_to(request.ask()); break;
    case Request::kQueueCall: return require_for_queue_call(permissions, envelope);
    default: permissions.require(Rights::admin);
  }
  return std::nullopt;
}

void log_if_admin(const clients::Session& session, const control::RequestEnvelope& envelope) {
  using Request = control::Request;
  const Request& request = envelope.header;
  switch (request.what_case()) {
    case Request::kShutdown: return clients::log_admin_action(session, "shutdown");
    case Request::kBackup:
      if (request.backup().start()) clients::log_admin_action(session, "backup");
      break;
    case Request::kQueueCall:
      if (const control::QueueCall& call = request.queue_call();
          clients::is_admin_action(call.action()))
        clients::log_gateway_action(
            session, {call.action(), envelope.body.view(), call.account(), call.region()});
      break;
    default: break;
  }
}

}  // namespace canopy::node
