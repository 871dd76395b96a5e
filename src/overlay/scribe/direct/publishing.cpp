#include "overlay/scribe/direct/publishing.hpp"

#include "base/prefetch.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/path_carrier.hpp"

namespace canopy::scribe::direct {
namespace {

// At most this many paths start at a time. The limit is lower with a root on another machine,
// because the reports must pass a slow link in time.
constexpr std::size_t starting_max = 4096;
constexpr std::size_t starting_remote_max = 1024;
constexpr std::size_t routed_calls_per_review = 2048;
// While a path starts, this much may be on its way to the root. The path has to wait for all of it,
// and the root's link may be slow.
constexpr std::size_t asking_window = std::size_t{64} << 10;
// A path does not start if its tree has more peers than this.
constexpr std::size_t tree_peers_max = 256;
// With this many groups, a publisher prefers its carrier to relay plans.
constexpr std::size_t carried_groups_min = 8;
constexpr unsigned reviews_per_beat = 2;
constexpr unsigned reviews_per_delay_sweep = 16;

// A path ends if it has not started, or has had no publish, for this many heartbeats.
constexpr int start_heartbeats = 2;
constexpr int idle_heartbeats = 10;
constexpr int crowded_idle_heartbeats = 60;
// A claim is repeated for longer than a failed root takes to be replaced.
constexpr int claim_heartbeats = 10;

std::size_t name_hash(const wire::GroupName& name) { return std::hash<std::string>{}(name.name); }

}  // namespace

Publishing::Path* Publishing::find(const Id& group) {
  const auto found = by_group_.find(group);
  return found == by_group_.end() ? nullptr : found->second;
}

Publishing::Path* Publishing::find(const wire::GroupName& name) {
  const auto found = by_name_.find(name_hash(name));
  return found == by_name_.end() || found->second->name != name ? nullptr : found->second;
}

Publishing::Path* Publishing::find(std::uint32_t serial) {
  const auto found = by_serial_.find(serial);
  return found == by_serial_.end() ? nullptr : found->second;
}

// `visit` may erase its path.
void Publishing::for_each(const std::function<void(Path&)>& visit) {
  for (auto next = paths_.begin(); next != paths_.end();) visit((next++)->second);
}

wire::DirectCall Publishing::call_of(const Path& path, std::uint32_t call_step) const {
  return direct::call_of(path.group, {core_.self, path.serial}, call_step);
}

wire::DirectCall Publishing::call_with_last(const Path& path, std::uint32_t call_step) const {
  wire::DirectCall call = call_of(path, call_step);
  if (path.end() == 0) return call;
  call.id = core_.next_message_id(0);
  call.id.sequence = path.last_id;
  call.age_ms = recovery::age_of(path.last_at, core_.now());
  const wire::Batch& last = path.last;
  if (!last.body.empty()) call.body = wire::slice_batch(last.body, last.count, last.count - 1, 1);
  if (call_step != step::withdraw) return call;
  if (const std::optional<recovery::Mark> end = source_.mark_of(path.group))
    call.chain = {end->stream.sequence, end->index};
  call.messages = path.messages;
  call.departs = core_.departing;
  return call;
}

void Publishing::enter(Path& path, Phase phase) {
  if (path.phase == Phase::asking && phase != Phase::asking) --starting_;
  path.phase = phase;
  path.reviews = 0;
  path.awaited.clear();
  path.reported.clear();
  resume_publishes(path);
}

void Publishing::resume_publishes(Path& path) {
  if (!path.waited_for) return;
  path.waited_for = false;
  tree_.resume(path.group);
}

void Publishing::send_to_root(const Path& path, wire::DirectCall call) {
  if (path.root) {
    post_.send(path.root, std::move(call));
  } else {
    post_.route(path.group, std::move(call));
  }
}

// --- The start ---

void Publishing::ask(const Id& group, const wire::GroupName& name, PeerRef root) {
  const std::size_t most = core_.config.direct_paths_max;
  if (starting_ >= starting_max || paths_.size() >= most || delays_.size() >= 4 * most ||
      by_group_.contains(group))
    return;
  if (starting_ >= starting_remote_max &&
      (!root || root == core_.self || core_.pastry.link_status(root).remote))
    return;
  if (delays_.is_delayed(group, core_.now())) return;
  if (paths_.empty()) reviewed_at_ = core_.now();
  while (last_serial_ == 0 || paths_.contains(last_serial_)) ++last_serial_;
  Path& path = paths_[last_serial_];
  path.serial = last_serial_;
  ++last_serial_;
  path.group = group;
  path.name = name;
  path.root = root;
  by_group_[group] = &path;
  by_name_[name_hash(name)] = &path;
  by_serial_[path.serial] = &path;
  ++starting_;
  wire::DirectCall call = call_of(path, step::ask);
  call.replaces_plan = prefers_carrier();
  send_to_root(path, std::move(call));
}

void Publishing::on_report(Path& path, PeerRef from, const wire::DirectCall& call) {
  if (call.is_member) sender_.add_member(path, from, call.drops);
  review_audience(path);
  if (path.members.size() > core_.config.path_members_max ||
      path.reported.size() + path.awaited.size() > tree_peers_max)
    return end(path);
  if (path.phase != Phase::asking) return;
  path.reported.insert(from);
  path.awaited.erase(from);
  for (const PeerRef child : call.children)
    if (!path.reported.contains(child)) path.awaited.insert(child);
  start_if_complete(path);
}

// Begins to send once the root has accepted the path, and every peer of the tree has reported.
void Publishing::start_if_complete(Path& path) {
  if (!path.is_accepted || !path.awaited.empty()) return;
  if (path.members.empty() || (path.is_wide && needs_plan(path, tree_.backlog(path.group))))
    return end(path);
  ++core_.counters.paths_started;
  enter(path, Phase::sending);
}

// --- Publishing ---

// Must follow each change of the members. Only a group with several members on other machines can
// need a relay plan, so only its load is measured.
void Publishing::review_audience(Path& path) {
  const PeerTable& peers = core_.env.peers();
  GroupLoad::Audience audience;
  std::set<std::string_view> zones;
  for (const Sender::Member& member : path.members) {
    if (!member.contact->remote) continue;
    ++audience.receivers;
    const std::string& zone = peers[member.contact->peer].zone;
    if (zone == peers[core_.self].zone) continue;
    const bool is_first_in_zone = zones.insert(zone).second;
    if (!is_first_in_zone) audience.share_zones = true;
  }
  path.is_wide = audience.receivers > 1;
  if (!path.is_wide) {
    path.load.reset();
  } else {
    if (!path.load) path.load = std::make_unique<GroupLoad>(core_.now());
    path.load->set_audience(audience, core_.now());
  }
}

bool Publishing::prefers_carrier() const {
  const PathCarrier* carrier = core_.events.carrier();
  return carrier && (carrier->is_active() || paths_.size() + delays_.size() >= carried_groups_min);
}

bool Publishing::is_eager() const {
  return core_.now() < invited_at_ + start_heartbeats * core_.config.heartbeat_interval ||
         (is_crowded(core_) && prefers_carrier());
}

// Whether the group must return to its root for a relay plan.
bool Publishing::needs_plan(Path& path, std::size_t bytes) {
  const bool is_burst = path.load->is_burst(core_.config, bytes, core_.now());
  const bool may_carry = prefers_carrier() || (path.spares_root && core_.events.carrier());
  if (is_burst && may_carry) crowding_of(core_).expect_burst();
  return !(is_crowded(core_) && may_carry) && path.load->is_busy(core_.config, bytes, core_.now());
}

// Whether this node hears neither the root nor any member. The root may drop such a path and
// admit new members. If this node then failed, no peer could tell them of the messages that it had
// acknowledged.
bool Publishing::is_cut_off(const Path& path) const {
  return path.claiming && std::ranges::all_of(path.members, [&](const Sender::Member& member) {
           return member.contact->peer != core_.self &&
                  member.contact->health.quiet_ticks() >
                      post_.reviews_in(core_.config.heartbeat_interval);
         });
}

// After a pause of this process, the roots may have dropped its paths.
bool Publishing::was_paused(MonoTime now) const {
  return now > reviewed_at_ + post_.review_interval() + core_.config.heartbeat_interval;
}

Publishing::Way Publishing::way_of(Path& path, std::size_t bytes, bool needs_root) {
  if (path.phase == Phase::asking) {
    const bool is_tree_full = tree_.backlog(path.group) >= bytes + asking_window;
    const bool waits = !needs_root && (is_eager() || path.spares_root || is_tree_full);
    path.waited_for = waits;
    if (needs_root) end(path);
    return waits ? Way::wait : Way::tree;
  }
  // The first direct batch waits for this node's earlier publishes, which the root may yet refuse.
  const bool follows_tree = path.end() == 0 && tree_.last_in_flight(path.group) != 0;
  if (path.phase == Phase::sending) {
    if (was_paused(core_.now()) || needs_root || !core_.events.allows_direct_paths() ||
        (path.load && needs_plan(path, bytes))) {
      end(path);
    } else if (!follows_tree && !is_cut_off(path) && sender_.has_room(path)) {
      return Way::direct;
    }
  }
  path.waited_for = path.phase != Phase::withdrawing;
  return path.waited_for ? Way::wait : Way::tree;
}

void Publishing::send(Path& path, Outgoing&& message) {
  path.reviews = 0;
  if (path.load) path.load->add(core_.config, message.body.size(), core_.now());
  sender_.send(path, std::move(message));
}

// --- Messages ---

void Publishing::on_call(PeerRef from, const wire::DirectCall& call) {
  Path* path = find(call.serial);
  if (!path || path->group != call.group) return on_unknown(from, call);
  switch (call.step) {
    case step::report: return on_report(*path, from, call);
    case step::leave: return remove_member(*path, from);
    case step::accept: return on_accept(*path, from, call);
    case step::recall: path->root = from; return end(*path);
    case step::withdrawn:
      if (path->phase == Phase::withdrawing) erase(*path);
      return;
    case step::want_last: return on_want_last(*path, from);
    default: return;
  }
}

// The call answers an `ask` or a `claim`.
void Publishing::on_accept(Path& path, PeerRef from, const wire::DirectCall& call) {
  if (path.phase == Phase::withdrawing) return;
  path.root = from;
  path.is_accepted = true;
  path.claiming = false;
  path.call_at = never;
  path.spares_root = call.drops;
  path.flags = call.ignore_subscribers ? Batch::ignores_subscribers : 0;
  if (path.phase != Phase::asking) return;
  if (!path.reported.contains(from)) path.awaited.insert(from);
  start_if_complete(path);
}

void Publishing::on_want_last(Path& path, PeerRef from) {
  const Sender::Member* member = path.find(from);
  // A member with unconfirmed batches needs no answer, because a later message is on its way to it.
  if (!member || member->confirmed != path.end()) return;
  post_.send(from, call_with_last(path, step::last));
}

// Handles a call about a path that this node does not have.
void Publishing::on_unknown(PeerRef from, const wire::DirectCall& call) {
  if (call.step == step::invite) invited_at_ = core_.now();
  if (call.step == step::accept || call.step == step::recall)
    post_.send(from, direct::call_of(call.group, call.path(), step::withdraw));
  if (call.step == step::report && call.is_member)
    post_.send(from, direct::call_of(call.group, call.path(), step::unknown));
}

void Publishing::on_receipt(PeerRef from, const Receipt& receipt) {
  Path* path = find(receipt.serial);
  if (!path) return;
  sender_.on_receipt(*path, from, receipt);
  proceed(*path);
}

// Each step reads only what the step before it has prefetched in an earlier call.
void Publishing::prefetch(std::span<const std::uint32_t> serials) {
  const auto at = [&](std::size_t i) { return i < serials.size() ? find(serials[i]) : nullptr; };
  if (const Path* path = at(5)) prefetch_objects<Sender::Path>(*path, path->phase);
  if (const Path* path = at(2); path && !path->kept.empty()) prefetch_objects(path->kept.front());
  if (const Path* path = at(0); path && !path->kept.empty())
    prefetch_target(path->kept.front().message.body.slab(), 1);
}

const Publishing::Path* Publishing::guess(std::string_view name) const {
  const auto found = by_name_.find(std::hash<std::string_view>{}(name));
  return found == by_name_.end() ? nullptr : found->second;
}

void Publishing::on_echo(PeerRef from, const Echo& echo) {
  for_each_serial(echo.unknown.as_root, [&](std::uint32_t serial) {
    if (Path* path = find(serial); path && path->root == from) claim(*path);
  });
  for_each_serial(echo.unknown.as_member, [&](std::uint32_t serial) {
    if (Path* path = find(serial)) remove_member(*path, from);
  });
}

void Publishing::remove_member(Path& path, PeerRef peer) {
  if (!path.find(peer)) return;
  sender_.remove_member(path, peer);
  review_audience(path);
  if (path.members.empty()) {
    end(path);
  } else {
    proceed(path);
  }
}

// Asks whichever peer is now the root to accept the path. Publishing goes on meanwhile.
void Publishing::claim(Path& path) {
  if (path.phase == Phase::asking) return end(path);
  if (path.phase == Phase::withdrawing || path.claiming) return;
  path.claiming = true;
  path.claimed_at = core_.now();
  path.call_at = path.claimed_at;
  repeat_call(path);
}

// Routes the claim, or else the withdrawal, if it is due.
void Publishing::repeat_call(Path& path) {
  if (core_.now() < path.call_at || calls_left_ == 0) return;
  --calls_left_;
  path.call_at = core_.now() + core_.retry_interval() / 2;
  if (path.claiming) return post_.route(path.group, call_of(path, step::claim));
  // A large last message may be what holds up the first call.
  if (core_.pastry.group_backlog(path.root, path.group) != 0) return;
  post_.route(path.group, call_with_last(path, step::withdraw));
}

void Publishing::unreachable(PeerRef peer) {
  for_each([&](Path& path) {
    if (path.root != peer) return;
    if (path.phase != Phase::withdrawing) return claim(path);
    path.call_at = core_.now();
  });
}

void Publishing::peer_failed(PeerRef peer) {
  for_each([&](Path& path) { remove_member(path, peer); });
  unreachable(peer);
}

// --- The end ---

// Begins to end the path. A path that is still asking is erased at once, and any other drains
// first.
void Publishing::end(Path& path) {
  if (path.phase >= Phase::draining) return proceed(path);
  delays_.start(path.group, core_.now(), core_.config.heartbeat_interval);
  if (path.phase == Phase::asking) {
    sender_.close(path, {});
    send_to_root(path, call_of(path, step::withdraw));
    erase(path);
    return;
  }
  enter(path, Phase::draining);
  sender_.hurry(path);
  proceed(path);
}

// Acts on progress of the members: it may complete the draining, or make room for publishes.
void Publishing::proceed(Path& path) {
  if (path.phase == Phase::draining && Sender::is_drained(path)) return withdraw(path, {});
  if (path.phase == Phase::sending) resume_publishes(path);
}

void Publishing::withdraw(Path& path, errc result) {
  sender_.close(path, result);
  // If the root fails before its successor has the stream's end, that one is reminded of it.
  if (path.end() != 0) source_.sent_through(path.group, path.root);
  enter(path, Phase::withdrawing);
  path.call_at = core_.now() + core_.retry_interval() / 2;
  if (path.claiming) {
    path.claiming = false;
    post_.route(path.group, call_with_last(path, step::withdraw));
  } else {
    post_.send(path.root, call_with_last(path, step::withdraw));
  }
}

void Publishing::erase(Path& path) {
  enter(path, Phase::withdrawing);
  sender_.release(path);
  if (find(path.name)) by_name_.erase(name_hash(path.name));
  by_group_.erase(path.group);
  const std::uint32_t serial = path.serial;
  by_serial_.erase(serial);
  paths_.erase(serial);
}

void Publishing::end_all() {
  for_each([this](Path& path) { end(path); });
}

void Publishing::abandon_all() {
  end_all();
  for_each([this](Path& path) {
    if (path.phase == Phase::draining) withdraw(path, errc::shutting_down);
    erase(path);
  });
  sender_.send_bundles();
}

// --- Time ---

void Publishing::check_receipts() {
  if (!sender_.check_receipts()) return;
  for_each([this](Path& path) {
    const wire::Peers lagging = sender_.pass_over_late_members(path);
    for (const PeerRef member : lagging) core_.events.child_lagging(path.name, member, true);
    if (!lagging.empty()) proceed(path);
  });
}

bool Publishing::review() {
  const MonoTime now = core_.now();
  const bool follows_pause = was_paused(now);
  reviewed_at_ = now;
  if (follows_pause || !core_.events.allows_direct_paths()) end_all();
  calls_left_ = routed_calls_per_review;
  const bool has_contacts = sender_.review_contacts();
  for_each([this](Path& path) { review(path); });
  ++reviews_;
  if (reviews_ % reviews_per_beat == 0) send_beats();
  if (reviews_ % reviews_per_delay_sweep == 0)
    delays_.forget_old(now, core_.config.heartbeat_interval);
  return has_contacts || !paths_.empty() || !delays_.empty();
}

void Publishing::review(Path& path) {
  const Config& config = core_.config;
  const auto has_lasted = [&](Duration span) { return path.reviews > post_.reviews_in(span); };
  ++path.reviews;
  if (path.phase == Phase::asking) {
    if (has_lasted(start_heartbeats * config.heartbeat_interval)) end(path);
    return;
  }
  repeat_call(path);
  if (path.phase == Phase::withdrawing) {
    // When a whole cluster stops, no root answers.
    const bool hurries = core_.departing && core_.pastry.backlog(path.root) == 0;
    const Duration patience = hurries ? post_.review_interval() : config.child_expiry;
    if (has_lasted(patience)) erase(path);
    return;
  }
  if (sender_.contact(path.root).health.quiet_ticks() > post_.reviews_in(config.heartbeat_interval))
    claim(path);
  const auto gone = std::ranges::find_if(path.members, [&](const Sender::Member& member) {
    return member.contact->health.is_silent() &&
           member.contact->health.quiet_ticks() > post_.reviews_in(config.child_refresh_interval);
  });
  if (gone != path.members.end()) return remove_member(path, gone->contact->peer);
  sender_.review(path);
  if ((reviews_ + path.serial) % post_.reviews_in(config.heartbeat_interval) == 0)
    deposit_last(path);
  if (path.waited_for || sender_.has_lagging_backlog(path)) path.reviews = 0;
  const bool has_claim_expired =
      path.claiming &&
      core_.now() >
          path.claimed_at + core_.operation_time(claim_heartbeats * config.heartbeat_interval);
  if (has_claim_expired) return end(path);
  const int idle = is_crowded(core_) ? crowded_idle_heartbeats : idle_heartbeats;
  // Slow members end the path, because the tree knows how to leave a slow link behind.
  if (has_lasted(idle * config.heartbeat_interval) || Sender::has_slow_minority(path))
    return end(path);
  proceed(path);
}

// If this node is the only member, no other peer has the last message. A copy goes to the root, so
// that the message survives this node.
void Publishing::deposit_last(Path& path) {
  const bool is_only_member = path.members.size() == 1 && path.find(core_.self);
  if (!is_only_member || path.root == core_.self || path.deposited_id == path.last_id) return;
  // On a slow link, deposits must not pile up.
  if (core_.pastry.group_backlog(path.root, path.group) != 0) return;
  path.deposited_id = path.last_id;
  post_.send(path.root, call_with_last(path, step::deposit));
}

void Publishing::send_beats() {
  std::map<PeerRef, std::pair<Beat, std::size_t>> beats;
  const auto add = [&](PeerRef peer, Serials Beat::*role, std::uint32_t serial) {
    auto& [beat, count] = beats[peer];
    add_serial(beat.*role, serial);
    ++count;
    if (count % serials_per_beat_max == 0) post_.add(peer, std::exchange(beat, {}));
  };
  for (const auto& [serial, path] : paths_) {
    if (path.root) add(path.root, &Beat::as_root, serial);
    for (const Sender::Member& member : path.members)
      add(member.contact->peer, &Beat::as_member, serial);
  }
  for (const auto& [peer, beat] : beats) post_.add(peer, beat.first);
}

}  // namespace canopy::scribe::direct
