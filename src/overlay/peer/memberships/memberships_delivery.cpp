// How Memberships hands a group's messages and losses to its subscriptions.
#include <algorithm>
#include <utility>

#include "base/find.hpp"
#include "base/prefetch.hpp"
#include "overlay/peer/catalogs/catalog_replicas.hpp"
#include "overlay/peer/memberships/memberships.hpp"
#include "overlay/scribe/state/loss_meter.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::node {

// `ids[0]` is the group of the next multicast. The nearer a multicast is, the further this follows
// its chain of pointers, so each step finds what an earlier call has loaded (base/prefetch.hpp).
void Memberships::prefetch(const scribe::Events::Upcoming& ids) const {
  const auto first_of = [this](const Id* id) -> const Follower* {
    const Group* group = id ? find_mapped(groups_, *id) : nullptr;
    return group && !group->subscriptions.empty() ? group->subscriptions.data() : nullptr;
  };
  if (ids[4]) groups_.prefetch_slot(*ids[4]);
  if (ids[3]) groups_.prefetch_entry(*ids[3]);
  if (const Follower* follower = first_of(ids[2])) prefetch_objects(*follower);
  if (const Follower* follower = first_of(ids[0])) follower->subscription().prefetch_receive();
  if (const Follower* follower = first_of(ids[1])) follower->subscription().prefetch();
}

std::size_t Memberships::multicast(const wire::Multicast& multicast) {
  auto position = groups_.find(multicast.group);
  if (position == groups_.end()) return 0;
  Group& group = position->second;
  if (multicast.chain.delayed) {
    // Recovered messages come in a burst, for which the queues may overshoot their bounds.
    const bool begins_burst = group.burst_until <= host_.now();
    group.burst_until = host_.now() + limits_.flow.recovery_time;
    if (begins_burst) flow_.review(multicast.group);
  }
  if (group.subscriptions.empty() && scribe::is_filter_group(group.name)) {
    for (GroupObserver* observer : group.observers) observer->received(multicast);
    flow_.review(multicast.group);
    return 0;
  }
  Message message;
  if (!decoder_.to_message(group.name, multicast, message)) {
    if (multicast.count == 1) return 0;
    // The batch is divided, so that a malformed message does not take the others with it.
    for (const wire::Multicast& single : wire::split(multicast)) this->multicast(single);
    return 0;
  }
  const auto* history = multicast.epoch == 0 ? nullptr : scribe_.history(multicast.group);
  const auto translate = decoder_.translation(group.name);
  group.set_access_version(scribe_.access_version(multicast.group));
  const bool is_catalog = multicast.count == 1 && wire::is_catalog(multicast.body.view());
  if (is_catalog) catalogs_.received(group.name, multicast);
  const wire::Asking& asking = multicast.asking;
  const bool asks = asking.asker && asking.within_ms != 0 && multicast.count == 1;
  std::size_t repliers = 0;
  wire::CursorMark mark;  // It is computed when the first follower needs it.
  const auto pass_on = [&](Follower& follower, const Message& run) {
    if (multicast.stored && !follower.reader) switch_to_log(group, follower, run.position);
    const bool is_for_reader =
        multicast.stored || (follower.reader && host_.now() > follower.live_until);
    if (is_for_reader) {
      follower.reader->on_multicast(multicast, run);
      return;
    }
    if (follower.takes_marks && !mark) mark = cursors_.mark_of(multicast);
    follower.multicast(multicast, run, history, translate, mark);
  };
  if (group.route && multicast.in_routes) group.route->note_numbered(multicast.count);
  if (group.route && !multicast.in_routes) {
    // The message has passed the route by, so the one that was kept from the route is not the last.
    interest_.forget_last(group.name);
    if (!asks) group.route->diverted();
  }
  for (Follower& follower : group.subscriptions) {
    if (multicast.in_routes && follower.takes_route) continue;
    if (follower.resuming) {
      const bool is_due = cursors_.admits(follower, multicast);
      if (!is_due) continue;
    }
    if (asks && follower.subscription().replies()) {
      // A follower that is behind gets the request later, as an ordinary message. This copy is then
      // dropped, which declines the request.
      Message request = message;
      request.request = requests_.issue(multicast.id, asking.within_ms, follower.handle());
      pass_on(follower, request);
      ++repliers;
    } else {
      pass_on(follower, message);
    }
  }
  flow_.review(multicast.group);
  return repliers;
}

// Gives a live subscription a LogReader, because its group has become durable. Stored messages are
// multicast in any order, so only a reader of the log can resume exactly. `heard` is as in
// LogReader::take_over().
void Memberships::switch_to_log(const Group& group, Follower& follower, std::uint64_t heard) {
  const auto remove =
      host_.posting([this, id = scribe::group_id(group.name, Id::bits),
                     weak = std::weak_ptr(follower.handle())] { ended(id, weak.lock()); });
  follower.lag = LagDetector(FlowPolicy::drop);
  follower.takes_marks = false;
  follower.subscription().set_paced(false);
  follower.live_until = host_.now() + scribe_.config().child_expiry;

  follower.reader =
      std::make_shared<LogReader>(logs_, interest_.index().created_names(), group.name,
                                  JoinOptions{.token = group.token}, follower.handle(), remove);
  follower.reader->take_over(host_.now() - follower.owed_since, heard, follower.takes_route);
}

void Memberships::gap(const Id& id, const scribe::Missed& missed) {
  auto position = groups_.find(id);
  if (position == groups_.end()) return;
  const auto* history = scribe_.history(id);
  const auto translate = decoder_.translation(position->second.name);
  for (Follower& follower : position->second.subscriptions) {
    follower.gap(missed, history, translate);
    flow_.meter_losses(follower);
    last_.renew(id, follower);
  }
}

void Memberships::lost(const Id& id, std::uint64_t count, LossCause cause) {
  auto position = groups_.find(id);
  if (position == groups_.end()) return;
  // A loss in the tree does not concern a route that all publishers use. A publisher's own report,
  // which has the cause not_subscribed, concerns the route too.
  const RouteInlet* route = position->second.route.get();
  const bool spares_route =
      cause != LossCause::not_subscribed && route && !route->depends_on_tree();
  for (Follower& follower : position->second.subscriptions) {
    if (follower.takes_route && spares_route) continue;
    if (follower.reader) follower.reader->on_lost();
    if (host_.now() > follower.live_until) continue;
    const std::uint64_t size = cursors_.size_of_loss(follower, count);
    follower.lose({size, true, cause});
    flow_.meter_losses(follower, size);
    last_.renew(id, follower);
  }
  for (GroupObserver* observer : position->second.observers) {
    std::uint64_t size = count;
    for (Follower& follower : observer->followers())
      if (follower.resuming) size = cursors_.size_of_loss(follower, size);
    observer->lost({size, true, cause});
  }
}

}  // namespace canopy::node
