#include "clients/session/permissions.hpp"

#include <algorithm>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "base/text/daemon_groups.hpp"
#include "base/text/excerpt.hpp"
#include "clients/session/verbs.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t queue_name_bytes_shown = 100;

// These show no message and no subscriber's address. All others need the admin right.
constexpr std::string_view reading_actions[] = {
    "ListQueues",     "GetQueueUrl",          "GetQueueAttributes",
    "ListQueueTags",  "ListMessageMoveTasks", "ListDeadLetterSourceQueues",
    "SNS.ListTopics", "Storage.ls",           "Storage.where"};

// What the queue right allows. Each concerns exactly one queue, and changes only its messages.
constexpr std::string_view queue_actions[] = {"SendMessage",
                                              "SendMessageBatch",
                                              "ReceiveMessage",
                                              "PeekMessage",
                                              "DeleteMessage",
                                              "DeleteMessageBatch",
                                              "ChangeMessageVisibility",
                                              "ChangeMessageVisibilityBatch",
                                              "GetQueueUrl",
                                              "GetQueueAttributes"};

Rights right_for_any_queue(std::string_view action) {
  if (std::ranges::count(reading_actions, action) != 0) return Rights::inspect;
  return Rights::admin;
}

[[noreturn]] void forbid(const std::string& reason) {
  throw InvalidRequest(reason, 403, "forbidden");
}

[[noreturn]] void forbid_reserved(const GroupName& group, std::string_view detail = {}) {
  forbid(fmt::format("the group '{}' is reserved for the daemons{}", group.name, detail));
}

std::string needed_token(Rights wanted) {
  const auto* const named = std::ranges::find_if(
      right_names, [wanted](const auto& each) { return includes(each.second, wanted); });
  return fmt::format("this needs a token with the {} right", named->first);
}

bool only_sends(std::string_view action) {
  return action.starts_with("SendMessage") || action == "GetQueueUrl";
}

}  // namespace

bool is_admin_action(std::string_view action) {
  return std::ranges::count(queue_actions, action) == 0 &&
         right_for_any_queue(action) == Rights::admin;
}

Permissions::Permissions(const Client& client, ClientProtocol protocol, std::string_view cluster)
    : protocol_(protocol), cluster_(cluster) {
  set_client(client);
}

// The `canopy` command writes out the default creator, and a token's patterns may omit it.
void Permissions::set_client(const Client& client) {
  client_ = client;
  if (!client.scoped || protocol_ != ClientProtocol::control) return;
  auto both = std::make_shared<std::vector<ScopedRights>>(*client.scoped);
  for (ScopedRights each : *client.scoped) {
    if (creator_of(each.pattern) != cluster_) continue;
    each.pattern.creator = each.pattern.creator.empty() ? cluster_ : "";
    both->push_back(std::move(each));
  }
  client_.scoped = std::move(both);
}

std::string_view Permissions::creator_of(const GroupName& group) const noexcept {
  return group.creator.empty() ? cluster_ : group.creator;
}

bool Permissions::is_reserved(const GroupName& group) const {
  return has_daemon_creator(group.name, creator_of(group)) ||
         is_placement_group(group.name, creator_of(group), cluster_);
}

// With --group-creators, an operator has to create the daemons' groups. Another spelling of the
// same id would keep the daemons out with a name conflict.
bool Permissions::may_maintain(const GroupName& group) const {
  return (group.name == placement_group_name && creator_of(group) == cluster_) ||
         (client_.is_local && group.creator == daemon_creator);
}

void Permissions::refuse(Rights wanted, const GroupName& group) const {
  forbid(needed_token(wanted) +
         (client_.scoped ? fmt::format(" for '{}'", group.to_string()) : ""));
}

void Permissions::require(Rights wanted) const {
  if (!client_.may(wanted))
    forbid(needed_token(wanted) + (client_.scoped ? ", not limited to a pattern" : ""));
}

void Permissions::require(Rights wanted, const GroupName& group, bool is_pattern) const {
  if (is_reserved(group)) forbid_reserved(group);
  if (!client_.may(wanted, group, is_pattern)) refuse(wanted, group);
}

void Permissions::require(const Verb& verb, const GroupName& group) const {
  const auto has_right = [&](const ScopedRights& one) { return includes(one.rights, verb.rights); };
  if (verb.has(Verb::filters_names) && client_.scoped &&
      std::ranges::any_of(*client_.scoped, has_right))
    return;
  // A right that is limited to some groups says nothing about queues.
  if (!verb.has_group() || verb.has(Verb::concerns_queue)) require(verb.rights);
  if (!verb.has_group()) return;
  const bool is_harmless = !verb.changes() || verb.has(Verb::maintains_daemon_groups);
  if (is_reserved(group) && !(is_harmless && may_maintain(group))) forbid_reserved(group);
  if (!client_.may(verb.rights, group)) refuse(verb.rights, group);
}

void Permissions::require_settings(const GroupName& group, const CreateOptions& settings) const {
  if (is_reserved(group) && !(settings.mode == GroupMode::best_effort &&
                              settings.access.publish.everybody && settings.access.join.everybody))
    forbid_reserved(group, ", so it must be best-effort and let anyone join and publish");
  for (const std::string& subject : settings.subjects)
    require(Rights::watch, {subject, group.creator}, true);
}

void Permissions::require_gateway_action(std::string_view action) const {
  if (is_limited_to_queues(action)) return;
  const Rights wanted = right_for_any_queue(action);
  if (wanted == Rights::admin && !client_.may(wanted) &&
      std::ranges::count(queue_actions, action) != 0)
    forbid(fmt::format("this needs a token with {}the queue or the admin right",
                       only_sends(action) ? "the send, " : ""));
  require(wanted);
}

bool Permissions::is_limited_to_queues(std::string_view action) const {
  return client_.queues && std::ranges::count(queue_actions, action) != 0 &&
         !client_.may(right_for_any_queue(action));
}

void Permissions::require_queue(std::string_view action, std::string_view name,
                                bool is_in_default_place) const {
  if (!is_in_default_place)
    forbid(
        "this needs a token with the admin right: the queue right covers only the daemon's own "
        "account and region");
  if (!client_.may_use_queue(only_sends(action) ? Rights::send : Rights::queue, name))
    forbid(fmt::format("this needs a token with the {} right for '{}'",
                       only_sends(action) ? "send or the queue" : "queue",
                       printable_excerpt(name, queue_name_bytes_shown)));
}

bool Permissions::may_publish(const GroupName& group) const {
  return !is_reserved(group) && (client_.may(Rights::publish, group) || owed_.contains(group.name));
}

// Whoever may send requests to every name may have an inbox for the replies. Without another right
// it sees no requests, so it cannot learn the random part of another client's inbox.
bool Permissions::is_own_inbox(const GroupName& group) const {
  if (protocol_ == ClientProtocol::http || client_.scoped || !client_.may(Rights::publish) ||
      !group.name.starts_with(inbox_prefix))
    return false;
  const std::string_view rest = std::string_view(group.name).substr(inbox_prefix.size());
  return !looks_like_pattern(rest.substr(0, rest.find('.')));
}

bool Permissions::may_take_work(const GroupName& group, bool is_pattern) const {
  return client_.may(Rights::work, group, is_pattern) || is_own_inbox(group);
}

Rights Permissions::missing_right(const GroupName& group, const JoinOptions& options) const {
  const bool takes_work =
      options.accept_anycast || options.requests != 0 || !options.queue_group.empty();
  if (takes_work && !may_take_work(group, options.pattern)) return Rights::work;
  if (!options.consumer.empty() && !client_.may(Rights::work, group)) return Rights::work;
  if (client_.may(Rights::watch, group, options.pattern) || is_own_inbox(group))
    return Rights::none;
  return Rights::watch;
}

bool Permissions::may_subscribe(const GroupName& group, const JoinOptions& options) const {
  return !is_reserved(group) && missing_right(group, options) == Rights::none;
}

void Permissions::require_subscription(const GroupName& group, const JoinOptions& options) const {
  if (is_reserved(group)) forbid_reserved(group);
  if (const Rights missing = missing_right(group, options); missing != Rights::none)
    refuse(missing, group);
}

// A client with patterns has requests only from groups whose work it may take.
void Permissions::require_replying() const {
  if (!client_.scoped && !client_.may(Rights::publish)) require(Rights::work);
}

// The sender chooses the reply subject, which therefore must not open an ordinary name. Private
// inboxes usually have prefixes such as "_INBOX_shop".
void Permissions::note_request(const GroupName& group, std::string_view reply_subject) {
  if (!client_.may(Rights::publish) && reply_subject.starts_with("_INBOX") &&
      client_.may(Rights::work, {group.name, {}}))
    owed_.add(reply_subject);
}

}  // namespace canopy::clients
