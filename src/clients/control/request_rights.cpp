#include "clients/control/request_rights.hpp"

#include "clients/control/control_values.hpp"
#include "clients/session/admin_log.hpp"
#include "clients/session/group_subscription.hpp"
#include "clients/session/verbs.hpp"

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

CreateOptions demands_of(const control::Create& create) {
  return {.mode = static_cast<GroupMode>(control::mode_of(create.mode())),
          .access = create.has_access() ? to_access_list(create.access()) : AccessList(),
          .subjects = {create.subjects().begin(), create.subjects().end()}};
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
  const auto like = [&permissions](std::string_view name, const auto& group,
                                   const std::string& token) -> std::optional<GroupDemand> {
    const clients::Verb& verb = *clients::find_verb(name);
    permissions.require(verb, group_named_by(group));
    if (!verb.group_right) return std::nullopt;
    return GroupDemand{*verb.group_right, group_named_by(group), token};
  };
  const auto sends_to = [&permissions](const auto& message) {
    permissions.require(Rights::publish, group_named_by(message.group()));
  };
  switch (request.what_case()) {
    case Request::kVersion:
    case Request::kStatus:  // it is reduced without the inspect right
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
    case Request::kAnycast: sends_to(request.anycast()); break;
    case Request::kAsk: sends_to(request.ask()); break;
    case Request::kCreate:
      like("create", request.create(), {});
      permissions.require_settings(group_named_by(request.create()), demands_of(request.create()));
      break;
    case Request::kSetAccess: {
      const auto& change = request.set_access();
      const GroupName group = group_named_by(change.group());
      like("set-access", change.group(), {});
      permissions.require_settings(group, {.access = to_access_list(change.access())});
      return GroupDemand{GroupRight::manage, group, change.token(), change.version()};
    }
    case Request::kTree: return like("tree", request.tree(), request.tree().token());
    case Request::kAccess: return like("access", request.access(), request.group_token());
    case Request::kMembers:
      return like("members", request.members().group(), request.members().token());
    case Request::kHistory:
      return like("history", request.history().group(), request.history().token());
    case Request::kCommit:
      return like(request.commit().has_position() ? "commit" : "forget", request.commit().group(),
                  request.commit().token());
    case Request::kDeleteGroup:
      return like("delete", request.delete_group().group(), request.delete_group().token());
    case Request::kAddBridge:
      return like("add-bridge", request.add_bridge().group(), request.group_token());
    case Request::kRing:
    case Request::kGroups:
    case Request::kRoute:
    case Request::kDiagnose:
    case Request::kBridges: permissions.require(Rights::inspect); break;
    case Request::kQueueCall: return require_for_queue_call(permissions, envelope);
    default: permissions.require(Rights::admin);
  }
  return std::nullopt;
}

void log_if_admin(const clients::Session& session, const control::RequestEnvelope& envelope) {
  using Request = control::Request;
  const Request& request = envelope.header;
  const auto note = [&session](std::string_view verb, const auto& group,
                               boost::json::object parameters = {}) {
    clients::log_admin_action(session, verb, group_named_by(group),
                              clients::Fields(std::move(parameters)));
  };
  const auto note_bridge = [&note](std::string_view verb, const control::BridgeName& bridge) {
    note(verb, bridge.group(), {{"queue", bridge.queue()}, {"filter", bridge.filter()}});
  };
  switch (request.what_case()) {
    case Request::kCreate: return note("create", request.create());
    case Request::kSetAccess: return note("set-access", request.set_access().group());
    case Request::kDeleteGroup: return note("delete", request.delete_group().group());
    case Request::kAddBridge: return note_bridge("add-bridge", request.add_bridge());
    case Request::kRemoveBridge: return note_bridge("remove-bridge", request.remove_bridge());
    case Request::kShutdown: return clients::log_admin_action(session, "shutdown");
    case Request::kBackup:
      if (request.backup().start()) clients::log_admin_action(session, "backup");
      break;
    case Request::kCommit:
      if (!request.commit().has_position())
        note("forget", request.commit().group(), {{"consumer", request.commit().consumer()}});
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
