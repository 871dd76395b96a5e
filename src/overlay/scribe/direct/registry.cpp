#include "overlay/scribe/direct/registry.hpp"

#include <algorithm>

#include "base/lazy.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/state/membership.hpp"

namespace canopy::scribe::direct {

namespace {
// Further changes are dropped, and their askers repeat them.
constexpr std::size_t changes_max = 1024;
constexpr unsigned reviews_per_recall = 2;
// A path expires after this many heartbeats without a beat, depending on whether it is recalled.
constexpr int recall_heartbeats = 2;
constexpr int silence_heartbeats = 5;

bool lists(const Group& group, const wire::PathRef& path) {
  return std::ranges::contains(group.paths(), path);
}
}  // namespace

// Returns null if the path has ended, or if this node is no longer the root.
Group* Registry::group_of(const Listed& listed) {
  Group* group = node_.table.find(listed.group);
  return group && group->serves_as_root() && lists(*group, listed.path) ? group : nullptr;
}

void Registry::take_over(const Group& group, const Id& id) {
  for (const wire::PathRef& path : group.paths())
    listed_.try_emplace(key_of(path), Listed{id, path});
}

void Registry::on_call(Group& group, const wire::DirectCall& call) {
  switch (call.step) {
    case step::ask:
    case step::claim: return on_ask(group, call);
    case step::withdraw: return on_withdraw(group, call);
    case step::deposit: return deposit(group, call);
    case step::complain: return on_complaint(call);
    default: return;
  }
}

// --- The start ---

bool Registry::may_list(const Group& group, const wire::DirectCall& call) const {
  return allows_paths(group) && !group.orders.draining && !core_.access.limits_rates() &&
         group.paths().size() < wire::PathList::paths_max &&
         !find_by(changes_, call.group, &Change::group);
}

// A path's batches would have to wait for those that a lagging child has yet to get. But if this
// node's own link is not to limit the group, that may be why the child lags.
bool Registry::suits_path(const Group& group, const wire::DirectCall& call) const {
  const bool needs_tree =
      (group.has_plans && !call.replaces_plan) || flow_.has_lagging_child(call.group);
  return (group.is_member() || !group.children.empty()) &&
         (!needs_tree || spares_link(core_.config, group)) &&
         tally_of(group, core_.now()).members <= core_.config.path_members_max;
}

void Registry::on_ask(Group& group, const wire::DirectCall& call) {
  const bool is_listed = lists(group, call.path());
  const bool is_new =
      !is_listed && may_list(group, call) && (call.step == step::claim || suits_path(group, call));
  wire::DirectCall answer =
      call_of(call.group, call.path(), is_listed || is_new ? step::accept : step::recall);
  answer.drops = spares_link(core_.config, group);
  answer.ignore_subscribers = roots_.record(call.group)->state.ignore_subscribers;
  node_.post.send(call.origin, std::move(answer));
  if (is_listed || is_new) get_or_make(group.direct).accepted_at = group.last_number;
  if (!is_new) return;

  wire::PathList list = GroupTable::paths_of(group);
  list.paths.push_back(call.path());
  ++list.starts;
  listed_[key_of(call.path())] = {call.group, call.path()};
  receiving_.follow(group, call.group, list);
  roots_.publishers().add(call.group, call.origin);
  // Unlike an `ask`, a claim does not wait for reports, so nobody would notice a lost announcement.
  if (call.step == step::claim) node_.losses.schedule_announcement(call.group);
}

// When a publisher starts on hundreds of names, their first messages alone overload some roots. An
// invitation makes it ask for its next paths at once.
void Registry::invite(const Group& group, const wire::Publish& publish) {
  const bool is_first = publish.chain && publish.chain.index == publish.count;
  if (is_first && allows_paths(group) && !group.direct)
    node_.post.send(publish.origin, call_of(publish.group, {publish.origin, 0}, step::invite));
}

// --- The end ---

void Registry::on_withdraw(Group& group, const wire::DirectCall& call) {
  const Id& id = call.group;
  const bool is_listed = lists(group, call.path());
  if (call.chain && allows_paths(group)) {
    const recovery::Mark end{
        {call.id.publisher, call.id.incarnation, call.chain.stream}, call.chain.index, call.age_ms};
    // Every member has heard of a listed path, and so knows its end or asks for it.
    if (is_listed) {
      node_.recovery->ledgers().note(id, end);
    } else {
      node_.recovery->spread(group, id, end);
    }
  }
  if (call.departs) node_.recovery->ledgers().note_departure(group, id, call.origin);
  deposit(group, call);
  if (is_listed && !group.is_member()) group.direct->messages += call.messages;
  if (is_listed) unlist(group, id, call.path());
  node_.post.send(call.origin, call_of(id, call.path(), step::withdrawn));
  release_changes();
}

// The message may be from before the group had an access list.
void Registry::deposit(const Group& group, const wire::DirectCall& call) {
  if (call.id.sequence == 0 || group.order || group.orders.durable ||
      !grants(grant_of(group.list(), wire::Right::publish), call.id.publisher))
    return;
  if (!call.body.empty()) {
    last_.deposit(group, epoch_of(call.group), last_message_of(call));
  } else if (node_.table.last.is_later(call.group, call.id,
                                       recovery::time_of(call.age_ms, core_.now()))) {
    last_.doubt(group, call.group, epoch_of(call.group));
  }
}

void Registry::unlist(Group& group, const Id& id, const wire::PathRef& path) {
  wire::PathList list = group.direct->list;
  std::erase(list.paths, path);
  receiving_.follow(group, id, list);
}

// Only the publisher knows where its stream ends.
void Registry::expire(Group& group, const Id& id, wire::PathRef path) {
  ++core_.counters.paths_expired;
  node_.recovery->ledgers().note_witness(group, id, path.publisher);
  unlist(group, id, path);
}

// The tree can help the member only if this root has been hearing the publisher.
void Registry::on_complaint(const wire::DirectCall& call) {
  const Listed* listed = find_mapped(listed_, key_of(call.path()));
  if (listed && listed->heard_reviews > node_.post.reviews_in(core_.config.heartbeat_interval))
    recall(call.group, call.path());
}

void Registry::recall(const Id& id, const wire::PathRef& path) {
  Listed* listed = find_mapped(listed_, key_of(path));
  if (!listed || listed->state != Listed::State::open) return;
  listed->state = Listed::State::recalled;
  node_.post.send(path.publisher, call_of(id, path, step::recall));
}

void Registry::postpone(const Group& group, const Id& id, const wire::RoutedBody& change) {
  if (changes_.size() < changes_max) changes_.push_back({id, core_.now(), change});
  for (const wire::PathRef& path : group.paths()) recall(id, path);
  release_changes();
}

// Routes the changes whose groups have no paths, and are not open to claims any more. A change
// whose time limit has run out is dropped.
void Registry::release_changes() {
  const MonoTime now = core_.now();
  changes_.remove_if([&](Change& change) {
    Group* group = node_.table.find(change.group);
    if (group && group->standing() == Standing::root) {
      // A publisher that still answers has stopped sending, and only waits for a slow link.
      const bool is_overdue =
          now > change.since + core_.operation_time(core_.config.request_timeout);
      while (is_overdue && !group->paths().empty())
        expire(*group, change.group, group->paths().back());
      if (!group->paths().empty() || now < roots_.record(change.group)->claims_until) return false;
    }
    auto* create = get_if<wire::GroupCreate>(&change.body);
    std::uint32_t& within_ms =
        create ? create->within_ms : get<wire::GroupChange>(change.body).within_ms;
    const bool has_limit = within_ms != 0;
    within_ms = left_after(within_ms, now - change.since);
    if (!has_limit || within_ms != 0) node_.post.route(change.group, std::move(change.body));
    return true;
  });
}

// --- Time ---

bool Registry::on_beat(const wire::PathRef& path) {
  Listed* listed = find_mapped(listed_, key_of(path));
  if (!listed || !group_of(*listed)) return false;
  listed->quiet_reviews = 0;
  if (listed->state == Listed::State::failed) listed->state = Listed::State::open;
  return true;
}

void Registry::unreachable(PeerRef peer) {
  const auto first = listed_.lower_bound(key_of({peer, 0}));
  if (first != listed_.end() && first->second.path.publisher == peer) core_.pastry.suspect(peer);
}

// The paths do not expire at once. The publisher's withdrawals may still be on their way, and
// otherwise its members are going to deposit their last messages.
void Registry::peer_failed(PeerRef peer) {
  for (auto& [key, listed] : listed_) {
    if (listed.path.publisher == peer && listed.state == Listed::State::open)
      listed.state = Listed::State::failed;
  }
}

bool Registry::review() {
  for (auto next = listed_.begin(); next != listed_.end();) {
    const bool goes_on = review(next->second);
    next = goes_on ? std::next(next) : listed_.erase(next);
  }
  release_changes();
  ++reviews_;
  return !listed_.empty() || !changes_.empty();
}

// Returns false once the path has ended.
bool Registry::review(Listed& listed) {
  Group* group = group_of(listed);
  if (!group || group->standing() != Standing::root) return group != nullptr;
  const Duration heartbeat = core_.config.heartbeat_interval;
  const int patience = listed.state == Listed::State::open ? silence_heartbeats : recall_heartbeats;
  ++listed.quiet_reviews;
  ++listed.heard_reviews;
  if (listed.quiet_reviews > node_.post.reviews_in(heartbeat)) listed.heard_reviews = 0;
  if (listed.quiet_reviews > node_.post.reviews_in(patience * heartbeat)) {
    expire(*group, listed.group, listed.path);
    return false;
  }
  if (listed.state == Listed::State::recalled && reviews_ % reviews_per_recall == 0)
    node_.post.send(listed.path.publisher, call_of(listed.group, listed.path, step::recall));
  if (!allows_paths(*group)) recall(listed.group, listed.path);
  return true;
}

}  // namespace canopy::scribe::direct
