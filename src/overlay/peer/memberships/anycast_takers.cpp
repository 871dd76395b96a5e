#include "overlay/peer/memberships/anycast_takers.hpp"

#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/scribe/request/standby.hpp"

namespace canopy::node {
namespace {

// Whether a subscription takes anycasts, and is not merely on standby.
bool is_regular_taker(const Follower& follower) {
  return follower.subscription().accepts_anycast() && !follower.subscription().is_standby();
}

}  // namespace

// Adds up the room of the group's subscriptions. Those on standby count only if no other takes
// anycasts, and never for requests.
scribe::AnycastRoom AnycastTakers::anycast_room(const Id& id, bool wants_reply, bool notify) const {
  scribe::AnycastRoom all{.messages = 0, .has_responders = false};
  const auto position = groups_.find(id);
  if (position == groups_.end()) return all;
  const bool uses_standby =
      !wants_reply && std::ranges::none_of(position->second.subscriptions, is_regular_taker);
  for (const Follower& follower : position->second.subscriptions) {
    State& subscription = follower.subscription();
    if (subscription.is_standby() && !uses_standby) continue;
    const State::Room room = subscription.anycast_room(wants_reply, notify);
    // Requests are held only for a sole responder. Several may differ in speed, and Scribe times
    // them as one.
    if (wants_reply && subscription.replies())
      all.holds_requests = room.has_space && !all.has_responders;
    const bool responds = wants_reply ? subscription.replies() : subscription.accepts_anycast();
    if (responds) all.has_responders = true;
    all.unprocessed += room.unprocessed;
    if (room.messages == 0) continue;
    all.backlog = all.messages == 0 ? room.unprocessed : std::min(all.backlog, room.unprocessed);
    all.messages +=
        static_cast<std::uint32_t>(std::min<std::size_t>(room.messages, UINT32_MAX - all.messages));
  }
  if (uses_standby && all.has_responders) all.backlog = scribe::standby_backlog;
  return all;
}

// Only a sole taker gets a batch as a whole. Otherwise this returns nothing, and Scribe offers the
// messages singly, so that several subscriptions take turns.
std::optional<std::uint32_t> AnycastTakers::anycast_batch(const wire::AnycastOffer& batch,
                                                          std::uint32_t count) {
  const auto position = groups_.find(batch.group);
  if (position == groups_.end()) return 0;
  const JoinedGroup& group = position->second;
  const auto accepts = [](const Follower& one) { return one.subscription().accepts_anycast(); };
  // Another thread may seal the subscription at any time, so it is looked up only once.
  const auto taker = std::ranges::find_if(group.subscriptions, accepts);
  if (taker == group.subscriptions.end() ||
      std::any_of(std::next(taker), group.subscriptions.end(), accepts) ||
      !decoder_.is_valid(batch.body, batch.count))
    return std::nullopt;
  Message run;
  run.group = to_group_name(group.name);
  run.id = to_message_id(batch.id);
  run.id.sequence -= batch.count - 1;  // A batch has the id of its last message.
  run.anycast = true;
  run.payload = to_payload(batch.body);
  group.set_access_version(scribe_.access_version(batch.group));
  return taker->subscription().take(std::move(run), batch.count, count);
}

bool AnycastTakers::anycast(const wire::Anycast& anycast) {
  auto position = groups_.find(anycast.group);
  if (position == groups_.end()) return false;
  JoinedGroup& group = position->second;
  auto& all = group.subscriptions;
  Message message;
  if (all.empty() || !decoder_.to_message(group.name, anycast.id, anycast.body, message))
    return false;
  message.anycast = true;
  group.set_access_version(scribe_.access_version(anycast.group));
  const bool uses_standby = std::ranges::none_of(all, is_regular_taker);
  // The subscriptions take turns, in up to two passes. The first pass leaves out those that have
  // much more to do than the least loaded one. Requests make only the second pass.
  const std::uint32_t backlog_max =
      anycast.wants_reply ? 0 : 2 * anycast_room(anycast.group, false, false).backlog + 3;
  const std::size_t first_turn = anycast.wants_reply ? all.size() : 0;
  for (std::size_t turn = first_turn; turn < 2 * all.size(); ++turn) {
    Follower& follower = all[(group.next_anycast + turn) % all.size()];
    if (follower.subscription().is_standby() && !uses_standby) continue;
    const bool is_first_pass = turn < all.size();
    if (is_first_pass && follower.subscription().anycast_backlog() > backlog_max) continue;
    if (!give(follower, anycast, message)) continue;
    group.next_anycast += turn + 1;
    return true;
  }
  return false;
}

bool AnycastTakers::hold_request(const wire::Anycast& request) {
  const JoinedGroup& group = groups_.at(request.group);
  const auto responder = std::ranges::find_if(
      group.subscriptions, [](const Follower& one) { return one.subscription().replies(); });
  Message message;
  if (responder == group.subscriptions.end() ||
      !decoder_.to_message(group.name, request.id, request.body, message))
    return false;
  message.anycast = true;
  group.set_access_version(scribe_.access_version(request.group));
  message.request = requests_.issue(request.id, request.within_ms, responder->handle());
  responder->subscription().hold_request(std::move(message));
  return true;
}

// Returns whether the subscription has taken the message. Otherwise it can be offered to another.
bool AnycastTakers::give(Follower& follower, const wire::Anycast& anycast, Message& message) {
  State& subscription = follower.subscription();
  if (!anycast.wants_reply) {
    const bool has_room = subscription.anycast_backlog().has_value();
    if (!has_room) return false;
    return subscription.take(message);
  }
  if (!subscription.takes_request()) return false;
  message.request = requests_.issue(anycast.id, anycast.within_ms, follower.handle());
  const auto request = message.request->handle;
  if (subscription.take(message)) return true;
  request->revoke();
  requests_.settled(anycast.id);
  return false;
}

}  // namespace canopy::node
