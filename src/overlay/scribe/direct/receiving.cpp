#include "overlay/scribe/direct/receiving.hpp"

#include <algorithm>

#include "base/lazy.hpp"
#include "base/prefetch.hpp"
#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::scribe::direct {

namespace {
// Receipts that nobody waits for are collected up to these limits.
constexpr Duration receipt_delay = std::chrono::milliseconds(20);
constexpr std::size_t unconfirmed_cost_max = std::size_t{128} << 10;
// A member complains after this many heartbeats without a word from the publisher.
constexpr int complaint_heartbeats = 3;
// A welcomed path needs no review until its publisher has been quiet for longer.
constexpr unsigned unreviewed_quiet_max = 3;
// A batch counts for this many bytes more than its messages do.
constexpr std::size_t batch_overhead = 384;

std::size_t cost_of(const Batch& batch) {
  return wire::flow_bytes(batch.size, batch.count) + batch_overhead;
}
}  // namespace

// --- The tree ---

void Receiving::follow(Group& group, const Id& id, const wire::PathList& list) {
  const wire::PathList before = GroupTable::paths_of(group);
  if (list == before) return;
  get_or_make(group.direct).list = list;
  node_.table.announce_paths(group, id);
  std::uint32_t starts = before.starts;
  for (const wire::PathRef& ref : list.paths) {
    if (std::ranges::contains(before.paths, ref)) continue;
    ++starts;
    // The publisher needs a report from every peer of the tree, even if it knows this one.
    if (!group.is_member() || find(ref)) report(group, id, ref);
    if (group.is_member()) enter(group, id, ref);
  }
  if (group.local.state() != LocalMember::State::entered) return;
  // A path has come and gone unseen, or the root has changed.
  if (starts != list.starts) {
    node_.recovery->receiver().suspect(group, id);
    // A new root lists no path yet, so those who join it would ask no publisher.
    deposit_last(id);
  }
  tree_.complete_joins(id);
  finish_fetches();
}

Receiving::Path& Receiving::enter(const Group& group, const Id& id, const wire::PathRef& ref) {
  const auto [found, is_new] = paths_.try_emplace(key_of(ref), Path{id, ref});
  if (is_new) report(group, id, ref);
  return found->second;
}

void Receiving::report(const Group& group, const Id& id, const wire::PathRef& ref) {
  wire::DirectCall call = call_of(id, ref, step::report);
  call.is_member = group.is_member();
  call.drops = spares_link(core_.config, group);
  for (const Child& child : group.children)
    if (group.may_get(child) && call.children.size() < wire::limit::peers)
      call.children.push_back(child.peer);
  node_.post.send(ref.publisher, std::move(call));
}

// --- This node's membership ---

bool Receiving::admits_join(const Group& group, const Id& id) {
  bool admits = true;
  for (const wire::PathRef& ref : group.paths()) {
    Path& path = enter(group, id, ref);
    if (path.stage == Path::Stage::reported) path.stage = Path::Stage::joining;
    if (path.stage == Path::Stage::joining) admits = false;
  }
  return admits;
}

void Receiving::room_changed(const Group& group) {
  for (const wire::PathRef& ref : group.paths())
    if (Path* path = find(ref)) confirm(group, *path);
}

void Receiving::policy_changed(const Group& group, const Id& id) {
  for (const wire::PathRef& ref : group.paths()) report(group, id, ref);
}

void Receiving::fetch_last(const Group& group, const Id& id, std::function<void(bool)> then) {
  if (!awaits_last(group)) return then(true);
  for (const wire::PathRef& ref : group.paths())
    node_.post.send(ref.publisher, call_of(id, ref, step::want_last));
  // This time outlasts the root's patience with a publisher that has failed.
  const Duration time = core_.operation_time(2 * core_.config.last_timeout);
  fetches_.push_back({id, core_.now() + time, std::move(then)});
}

// The root has the last message of a path that it no longer lists.
bool Receiving::awaits_last(const Group& group) {
  return std::ranges::any_of(group.paths(), [this](const wire::PathRef& ref) {
    const Path* path = find(ref);
    return path && (path->lacks_last || path->stage != Path::Stage::welcomed);
  });
}

void Receiving::finish_fetches() {
  fetches_.remove_if([this](LastFetch& fetch) {
    const Group* group = node_.table.find(fetch.group);
    const bool waits = group && awaits_last(*group);
    if (waits && core_.now() < fetch.deadline) return false;
    fetch.then(!waits);
    return true;
  });
}

void Receiving::on_call(const wire::DirectCall& call) {
  Path* path = find(call.path());
  Group* group = path && path->group == call.group ? group_or_erase(*path) : nullptr;
  if (!group) return;
  if (call.step == step::unknown) {
    // The path stays until the list loses it, or a join would enter it again.
    if (path->end == UINT64_MAX)
      node_.recovery->receiver().suspect(*group, call.group, call.origin);
    path->end = std::min(path->end, path->next);
    path->stage = Path::Stage::welcomed;
    return tree_.complete_joins(call.group);
  }
  if (!path->lacks_last) return;
  path->lacks_last = false;
  LastStore& last = node_.table.last_direct;
  if (!call.body.empty() &&
      last.is_later(call.group, call.id, recovery::time_of(call.age_ms, core_.now())))
    node_.table.keep_last(last, last_message_of(call));
  finish_fetches();
}

void Receiving::leave(const Group& group) {
  for (const wire::PathRef& ref : group.paths())
    if (Path* path = find(ref)) erase(*path);
}

void Receiving::leave_all() {
  std::vector<wire::PathRef> all;
  for (const auto& [key, path] : paths_) all.push_back(path.ref);
  std::ranges::sort(all, {}, key_of);  // The order of the hash table must not affect what is sent.
  for (const wire::PathRef& ref : all) erase(*find(ref));
  finish_fetches();
}

void Receiving::erase(Path& path) {
  // A publisher that has closed the path need not be told.
  if (path.end == UINT64_MAX) {
    node_.post.send(path.ref.publisher, call_of(path.group, path.ref, step::leave));
    node_.table.last_direct.forget(path.group);
  }
  for (const auto& [index, batch] : path.held) held_bytes_ -= cost_of(batch.first);
  paths_.erase(key_of(path.ref));
}

// The last message may die with its publisher otherwise.
void Receiving::deposit_last(const Id& id) {
  const auto last = node_.table.last_direct.find(id, core_.now());
  if (!last) return;
  wire::DirectCall call = call_of(id, {core_.self, 0}, step::deposit);
  call.id = last->id;
  call.age_ms = last->age_ms;
  call.body = last->body;
  node_.post.route(id, std::move(call));
}

// Ends a path whose end this member has not heard of. The ledger then shows what is missing.
void Receiving::give_up(Group& group, Path& path) {
  const Id id = path.group;
  const wire::PathRef ref = path.ref;
  path.next = UINT64_MAX;
  offer_held(group, path);
  node_.recovery->receiver().suspect(group, id, ref.publisher);
  paths_.erase(key_of(ref));
  tree_.complete_joins(id);
  finish_fetches();
}

// Erases the path and returns null if this node no longer takes its messages.
Group* Receiving::group_or_erase(Path& path) {
  const Id id = path.group;
  Group* group = node_.table.find(id);
  if (group && group->is_member() && group->direct && allows_paths(*group)) return group;
  erase(path);
  if (group && group->is_member()) tree_.complete_joins(id);
  return nullptr;
}

// --- Batches ---

Id Receiving::prefetch(const wire::PathRef& ref) {
  const Path* path = find(ref);
  if (!path) return {};
  prefetch_objects(*path);
  return path->group;
}

// Three steps run ahead of the batch: a group's slots in the tables, its entries, and its parts.
void Receiving::prefetch(std::span<const Id> groups, std::ptrdiff_t next) const {
  const GroupTable& table = node_.table;
  const auto ahead = [&](std::ptrdiff_t distance) {
    const auto index = static_cast<std::size_t>(next + distance);
    return index < groups.size() ? &groups[index] : nullptr;
  };
  if (const Id* id = ahead(prefetch_distance)) {
    table.groups.prefetch_slot(*id);
    table.last_direct.prefetch_slot(*id);
  }
  if (const Id* id = ahead(4)) {
    table.groups.prefetch_entry(*id);
    table.last_direct.prefetch_entry(*id);
  }
  if (const Group* group = ahead(1) ? table.find(*ahead(1)) : nullptr) {
    if (group->direct) prefetch_objects(*group->direct);
    if (group->recovery.inbox) prefetch_objects(*group->recovery.inbox);
  }
}

void Receiving::on_batch(PeerRef from, const Batch& batch, Buffer body) {
  Path* path = find({from, batch.serial});
  Group* group = path ? group_or_erase(*path) : nullptr;
  if (!group || batch.index < path->next || body.size() > core_.config.body_max) return;
  const bool is_welcomed = path->stage == Path::Stage::welcomed;
  if (is_welcomed) path->quiet_reviews = 0;
  // The publisher keeps nothing for a lagging member, so earlier batches will not be sent again.
  if ((batch.flags & Batch::skips) != 0 && is_welcomed) {
    // The report that withdrew the policy may have been lost.
    if (!group->local.drops) report(*group, path->group, path->ref);
    path->next = batch.index;
  }
  if (!is_welcomed || batch.index != path->next) {
    // A batch that finds no room is dropped, and the publisher's probe will find it missing.
    if (held_bytes_ >= core_.config.held_bytes_max) return;
    const bool is_new = path->held.try_emplace(batch.index, batch, std::move(body)).second;
    if (is_new) held_bytes_ += cost_of(batch);
    return;
  }
  ++path->next;
  offer(*group, *path, batch, std::move(body));
  if (!path->held.empty()) offer_held(*group, *path);
  if (path->lacks_last) {
    path->lacks_last = false;
    finish_fetches();
  }
  if ((batch.flags & Batch::unhurried) == 0) {
    confirm(*group, *path);
  } else {
    confirm_later(*path, batch);
  }
}

void Receiving::offer(Group& group, const Path& path, const Batch& batch, Buffer body) {
  const PeerDescriptor& publisher = node_.table.peers()[path.ref.publisher];
  wire::Multicast message{.group = path.group,
                          .id = {publisher.id, publisher.incarnation, batch.last_id},
                          .body = std::move(body),
                          .count = batch.count,
                          .after_congestion = (batch.flags & Batch::after_congestion) != 0,
                          .in_filters = (batch.flags & Batch::in_filters) != 0,
                          .in_routes = (batch.flags & Batch::in_routes) != 0,
                          .chain = batch.chain};
  group.orders.ignore_subscribers = (batch.flags & Batch::ignores_subscribers) != 0;
  group.direct->messages += batch.count;
  if (batch.index + 1 == path.next) node_.table.passed_directly(message);
  node_.recovery->receiver().offer(group, std::move(message));
}

// The Inbox also takes the batches that a Sync has skipped, which saves fetching them.
void Receiving::offer_held(Group& group, Path& path) {
  for (auto& held = path.held; !held.empty() && held.begin()->first <= path.next;
       held.erase(held.begin())) {
    auto& [batch, body] = held.begin()->second;
    held_bytes_ -= cost_of(batch);
    if (batch.index == path.next) ++path.next;
    offer(group, path, batch, std::move(body));
  }
}

// The publisher will not send the batches before `sync.first`, so the member must fetch those that
// it is owed. One whose join is still waiting for this is owed none.
void Receiving::skip_to(Group& group, Path& path, const Sync& sync) {
  recovery::Receiver& receiver = node_.recovery->receiver();
  const bool is_joining = path.stage == Path::Stage::joining && tree_.has_waiting_joins(path.group);
  const bool skips = sync.first > path.next;
  path.next = std::max(path.next, sync.first);
  path.lacks_last |= skips;
  if (skips && find_by(fetches_, path.group, &LastFetch::group))
    node_.post.send(path.ref.publisher, call_of(path.group, path.ref, step::want_last));
  // A path ends without waiting for a lagging member.
  if (skips && sync.closed && group.local.drops) receiver.note_congestion(group);

  const PeerDescriptor& publisher = node_.table.peers()[path.ref.publisher];
  recovery::Mark before = sync.before;
  before.stream = {publisher.id, publisher.incarnation, before.stream.sequence};
  // Before the path's first batch, the publisher's latest messages may still be in the tree.
  const bool is_older = recovery::time_of(before.age_ms, core_.now()) < group.recovery.joined_at;
  const bool is_owed = !is_joining && planted_bug != PlantedBug::welcome_ignored;
  if (skips || is_joining || is_older)
    receiver.expect(group, path.group, before, is_owed ? group.recovery.joined_at : never);
}

void Receiving::on_sync(PeerRef from, const Sync& sync) {
  Path* path = find({from, sync.serial});
  Group* group = path ? group_or_erase(*path) : nullptr;
  if (!group) return;
  const Path::Stage stage = path->stage;
  if (stage != Path::Stage::welcomed || sync.first > path->next) skip_to(*group, *path, sync);
  path->stage = Path::Stage::welcomed;
  path->quiet_reviews = 0;
  if (sync.closed) path->end = sync.end;
  // A new subscription begins before it gets a message.
  const Id id = path->group;
  if (stage == Path::Stage::joining) tree_.complete_joins(id);
  path = find({from, sync.serial});
  offer_held(*group, *path);

  const auto held = std::distance(path->held.begin(), path->held.lower_bound(sync.end));
  const bool lacks_some = path->next + static_cast<std::uint64_t>(held) < sync.end;
  // The welcome to a path without batches needs no receipt, unless this member is already full.
  const bool needs_receipt =
      stage == Path::Stage::welcomed || sync.end != 0 || group->local.is_full;
  if (needs_receipt && !sync.closed) confirm(*group, *path, lacks_some ? sync.probe : 0);
  finish_fetches();
}

// --- Receipts ---

void Receiving::confirm_later(Path& path, const Batch& batch) {
  if (!path.unconfirmed) unconfirmed_.push_back(path.ref);
  path.unconfirmed = true;
  if (receipts_at_ == never) receipts_at_ = core_.start_timer(core_.now() + receipt_delay);
  unconfirmed_cost_ += cost_of(batch);
  if (unconfirmed_cost_ < unconfirmed_cost_max) return;
  // The subscribers come first, so that the receipt says whether they are full.
  unconfirmed_cost_ = 0;
  core_.upcalls.call([this] { send_receipts(); });
}

void Receiving::confirm(const Group& group, Path& path, std::uint32_t failed_probe) {
  path.unconfirmed = false;
  node_.post.add(path.ref.publisher,
                 Receipt{path.ref.serial, path.next, group.wants_pause(), failed_probe});
}

void Receiving::send_receipts() {
  if (receipts_at_ <= core_.now()) receipts_at_ = never;
  unconfirmed_cost_ = 0;
  for (const wire::PathRef& ref : unconfirmed_) {
    Path* path = find(ref);
    if (!path || !path->unconfirmed) continue;
    if (const Group* group = group_or_erase(*path)) confirm(*group, *path);
  }
  unconfirmed_.clear();
}

// --- Time ---

bool Receiving::on_beat(const wire::PathRef& ref) {
  Path* path = find(ref);
  if (path && path->stage == Path::Stage::welcomed) path->quiet_reviews = 0;
  return path != nullptr;
}

bool Receiving::review() {
  std::vector<std::uint64_t> due;
  for (auto& [key, path] : paths_) {
    ++path.quiet_reviews;
    if (path.quiet_reviews > unreviewed_quiet_max || path.stage != Path::Stage::welcomed)
      due.push_back(key);
  }
  std::ranges::sort(due);  // The order of the hash table must not affect what is sent.
  for (const std::uint64_t key : due) review(paths_.at(key));
  finish_fetches();
  return !paths_.empty();
}

void Receiving::review(Path& path) {
  Group* group = group_or_erase(path);
  if (!group) return;
  const Duration heartbeat = core_.config.heartbeat_interval;
  const bool is_overdue = path.quiet_reviews > node_.post.reviews_in(heartbeat);
  const bool is_complete = path.next >= path.end;
  if (path.quiet_reviews == node_.post.reviews_in(heartbeat) + 1 && !is_complete)
    deposit_last(path.group);
  if (!std::ranges::contains(group->paths(), path.ref)) {
    if (is_complete) return erase(path);
    if (is_overdue) return give_up(*group, path);
  }
  if (path.quiet_reviews % 2 == 0) {
    if (!is_complete && (is_overdue || path.stage != Path::Stage::welcomed))
      report(*group, path.group, path.ref);
    if (path.quiet_reviews > node_.post.reviews_in(complaint_heartbeats * heartbeat))
      node_.post.send(core_.self, call_of(path.group, path.ref, step::complain));
  }
  if (!is_overdue || path.stage == Path::Stage::welcomed || path.stage == Path::Stage::overdue)
    return;
  path.stage = Path::Stage::overdue;
  tree_.complete_joins(Id(path.group));
}

}  // namespace canopy::scribe::direct
