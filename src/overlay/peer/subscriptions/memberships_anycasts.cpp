// How Memberships hands a group's anycasts and requests to one of its subscriptions.
#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/memberships.hpp"
#include "overlay/scribe/request/standby.hpp"

namespace canopy::node {
namespace {

// Whether a subscription takes anycasts, and is not merely on standby.
bool is_regular_taker(const Follower& follower) {
  return follower.subscription().accepts_anycast() && !follower.subscription().is_standby();
}

}  // namespace

scribe::AnycastRoom Memberships::anycast_room(const Id& id, bool wants_reply, bool notify) const {
  scribe::AnycastRoom all{.messages = 0, .has_responders = false};
  const auto position = groups_.find(id);
  if (position == groups_.end()) return all;
  const bool uses_standby =
      !wants_reply && std::ranges::none_of(position->second.subscriptions, is_regular_taker);
  for (const Follower& follower : position->second.subscriptions) {
    if (follower.subscription().is_standby() && !uses_standby) continue;
    const State::Room room = follower.subscription().anycast_room(wants_reply, notify);
    // Several responders may differ in speed, and Scribe times them as one.
    if (wants_reply && follower.subscription().replies())
      all.holds_requests = room.has_space && !all.has_responders;
    all.has_responders =
        all.has_responders || (wants_reply ? follower.subscription().replies()
                                           : follower.subscription().accepts_anycast());
    all.unprocessed += room.unprocessed;
    if (room.messages == 0) continue;
    all.backlog = all.messages == 0 ? room.unprocessed : std::min(all.backlog, room.unprocessed);
    all.messages +=
        static_cast<std::uint32_t>(std::min<std::size_t>(room.messages, UINT32_MAX - all.messages));
  }
  if (uses_standby && all.has_responders) all.backlog = scribe::standby_backlog;
  return all;
}

// Several subscriptions take turns message by message.
std::optional<std::uint32_t> Memberships::anycast_batch(const wire::AnycastOffer& batch,
                                                        std::uint32_t count) {
  const auto position = groups_.find(batch.group);
  if (position == groups_.end()) return 0;
  const Group& group = position->second;
  const auto accepts = [](const Follower& one) { return one.subscription().accepts_anycast(); };
  // Another thread may seal the subscription at any time, so it is looked up only once.
  const auto taker = std::ranges::find_if(group.subscriptions, accepts);
  if (taker == group.subscriptions.end() ||
      std::any_of(std::next(taker), group.subscriptions.end(), accepts) ||
      !wire::has_valid_contents(batch.body.view(), batch.count, limits_.payload_bytes_max))
    return std::nullopt;
  Message run;
  run.group = to_group_name(group.name);
  run.id = to_message_id(batch.id);
  run.id.sequence -= batch.count - 1;
  run.anycast = true;
  run.payload = to_payload(batch.body);
  update_access_version(batch.group, group);
  return taker->subscription().take(std::move(run), batch.count, count);
}

bool Memberships::anycast(const wire::Anycast& anycast) {
  auto position = groups_.find(anycast.group);
  if (position == groups_.end()) return false;
  Group& group = position->second;
  auto& all = group.subscriptions;
  Message message;
  if (all.empty() || !to_message(group, anycast.id, anycast.body, message)) return false;
  message.anycast = true;
  update_access_version(anycast.group, group);
  const bool uses_standby = std::ranges::none_of(all, is_regular_taker);
  // The first pass leaves out subscriptions that have much more to do than another.
  const std::uint32_t backlog_max =
      anycast.wants_reply ? 0 : 2 * anycast_room(anycast.group, false, false).backlog + 3;
  for (std::size_t n = anycast.wants_reply ? all.size() : 0; n < 2 * all.size(); ++n) {
    Follower& follower = all[(group.next_anycast + n) % all.size()];
    if (follower.subscription().is_standby() && !uses_standby) continue;
    if (n < all.size() && follower.subscription().anycast_backlog() > backlog_max) continue;
    if (!give(follower, anycast, message)) continue;
    group.next_anycast += n + 1;
    return true;
  }
  return false;
}

bool Memberships::hold_request(const wire::Anycast& request) {
  const Group& group = groups_.at(request.group);
  const auto responder = std::ranges::find_if(
      group.subscriptions, [](const Follower& one) { return one.subscription().replies(); });
  Message message;
  if (responder == group.subscriptions.end() ||
      !to_message(group, request.id, request.body, message))
    return false;
  message.anycast = true;
  update_access_version(request.group, group);
  message.request = requests_.issue(request.id, request.within_ms, responder->handle());
  responder->subscription().hold_request(std::move(message));
  return true;
}

bool Memberships::give(Follower& follower, const wire::Anycast& anycast, Message& message) {
  State& subscription = follower.subscription();
  if (!anycast.wants_reply) return subscription.anycast_backlog() && subscription.take(message);
  if (!subscription.takes_request()) return false;
  message.request = requests_.issue(anycast.id, anycast.within_ms, follower.handle());
  const auto request = message.request->handle;
  if (subscription.take(message)) return true;
  request->revoke();
  requests_.settled(anycast.id);
  return false;
}

}  // namespace canopy::node
