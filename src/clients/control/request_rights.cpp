#include "clients/control/request_rights.hpp"

#include <algorithm>

#include "clients/control/control_values.hpp"
#include "clients/session/group_subscription.hpp"
#include "clients/session/verbs.hpp"

namespace canopy::node {
namespace {

using clients::GroupRight;
using clients::Rights;

// These show no message and no subscriber's address. All others need the admin right.
constexpr std::string_view reading_actions[] = {
    "ListQueues",     "GetQueueUrl",          "GetQueueAttributes",
    "ListQueueTags",  "ListMessageMoveTasks", "ListDeadLetterSourceQueues",
    "SNS.ListTopics", "Storage.ls",           "Storage.where"};

// Empty for a request that concerns no single group, or that the session checks.
std::optional<GroupDemand> demand_of(const control::RequestEnvelope& envelope) {
  const control::Request& request = envelope.header;
  using Request = control::Request;
  const auto like = [](std::string_view name, const auto& group, const std::string& token) {
    const clients::Verb& verb = *clients::find_verb(name);
    return GroupDemand{verb.rights, verb.group_right, group_named_by(group), token};
  };
  switch (request.what_case()) {
    case Request::kCreate: return like("create", request.create(), request.create().token());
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
    case Request::kSetAccess:
      return GroupDemand{Rights::admin, GroupRight::manage,
                         group_named_by(request.set_access().group()), request.set_access().token(),
                         request.set_access().version()};
    case Request::kAddBridge:
      return like("add-bridge", request.add_bridge().group(), request.group_token());
    case Request::kQueueCall: {
      const auto group =
          clients::subscribed_group(request.queue_call().action(), envelope.body.view());
      if (!group) return std::nullopt;
      return GroupDemand{Rights::admin, GroupRight::publish, *group, request.group_token()};
    }
    default: return std::nullopt;
  }
}

void require_join_rights(const clients::Client& client, const control::Join& join) {
  const GroupName group = group_named_by(join);
  if (!client.may_subscribe(group, join.pattern()))
    client.require(Rights::subscribe, group, join.pattern());
  if (!join.consumer().empty()) client.require(Rights::read, group);
  // Both keep messages from other subscribers.
  if (join.requests() != 0 || !join.queue_group().empty())
    client.require(Rights::publish, group, join.pattern());
}

void require_own_rights(const clients::Client& client, const control::Request& request) {
  using Request = control::Request;
  const auto sends_to = [&client](const auto& message) {
    client.require(Rights::publish, group_named_by(message.group()));
  };
  switch (request.what_case()) {
    case Request::kVersion:
    case Request::kStatus:  // it is reduced without the read right
    case Request::kCancel:
    case Request::kProgress:
    case Request::kReply:  // only a permitted join brings requests
    case Request::kCall:
    case Request::kCreate:  // these concern only their group
    case Request::kTree:
    case Request::kAccess:
    case Request::kMembers:
    case Request::kHistory:
    case Request::kCommit:
    case Request::kDeleteGroup:
    case Request::kSetAccess: return;
    case Request::kJoin: return require_join_rights(client, request.join());
    case Request::kPublish: return sends_to(request.publish());
    case Request::kPublishBatch: return sends_to(request.publish_batch());
    case Request::kAnycast: return sends_to(request.anycast());
    case Request::kAsk: return sends_to(request.ask());
    case Request::kRing:
    case Request::kGroups:
    case Request::kRoute:
    case Request::kDiagnose:
    case Request::kBridges: return client.require(Rights::read);
    case Request::kQueueCall:
      return client.require(std::ranges::count(reading_actions, request.queue_call().action()) != 0
                                ? Rights::read
                                : Rights::admin);
    default: return client.require(Rights::admin);
  }
}

}  // namespace

clients::Client with_both_creator_forms(clients::Client client, const std::string& cluster) {
  if (!client.scoped) return client;
  auto both = std::make_shared<std::vector<clients::ScopedRights>>(*client.scoped);
  for (clients::ScopedRights each : *client.scoped) {
    std::string& creator = each.pattern.creator;
    if (!creator.empty() && creator != cluster) continue;
    creator = creator.empty() ? cluster : "";
    both->push_back(std::move(each));
  }
  client.scoped = std::move(both);
  return client;
}

std::optional<GroupDemand> require_rights(const clients::Client& client,
                                          const control::RequestEnvelope& envelope) {
  require_own_rights(client, envelope.header);
  std::optional<GroupDemand> demand = demand_of(envelope);
  if (!demand) return std::nullopt;
  client.require(demand->rights, demand->group);
  for (const std::string& subject : envelope.header.create().subjects())
    client.require(Rights::subscribe, {subject, demand->group.creator}, true);
  return demand->group_right ? demand : std::nullopt;
}

void check_access_list(clients::Hub& hub, const clients::Client& client, const GroupDemand& demand,
                       clients::GroupAccess::Handler done) {
  if (hub.access.exempts(client, demand.group_right.value(), demand.token)) return done({});
  if (!demand.list_version)
    return hub.access.check(demand.group, demand.group_right.value(), demand.token,
                            clients::Freshness::current, std::move(done));
  // The right must hold in the very list that the change replaces.
  hub.node.async_access(
      demand.group, [&hub, demand, done = std::move(done)](boost::system::error_code error,
                                                           const GroupDefinition& group) {
        if (error) return done(error);
        if (!hub.access.allows(group.access.value_or(AccessList{{}, {}, {}}), GroupRight::manage,
                               demand.token))
          return done(errc::denied);
        group.access_version == demand.list_version ? done({}) : done(errc::conflict);
      });
}

}  // namespace canopy::node
