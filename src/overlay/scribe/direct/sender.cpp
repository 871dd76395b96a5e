#include "overlay/scribe/direct/sender.hpp"

#include "base/lazy.hpp"
#include "base/prefetch.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/path_carrier.hpp"
#include "overlay/scribe/common/receiver_rules.hpp"
#include "overlay/scribe/flow/flow_control.hpp"

namespace canopy::scribe::direct {
namespace {

// Small batches share a frame, called a bundle, while many groups have some on their way.
constexpr std::size_t bundled_body_max = 4096;
constexpr std::size_t bundled_from_paths = 16;
constexpr std::size_t bundle_bytes = std::size_t{48} << 10;
// A large window is what a link of 1 Gbit/s carries in one round trip.
constexpr std::size_t window_bytes_per_microsecond = 125;
// PathCarrier::will_bring() takes this for the loads that do not exist yet.
constexpr std::uint64_t future_loads = UINT64_MAX;
// These bound the memory that stays allocated after a burst.
constexpr std::size_t spare_finished_max = 64;
constexpr std::size_t spare_kept_max = 3;

}  // namespace

Sender::Member* Sender::Path::find(PeerRef peer) {
  return find_by(members, peer, [](const Member& member) { return member.contact->peer; });
}

// --- Members ---

void Sender::add_member(Path& path, PeerRef peer, bool drops) {
  Member* member = path.find(peer);
  const bool is_new = !member;
  if (is_new) {
    member = &path.members.emplace_back(Member{&contact(peer), path.end(), path.end()});
    ++member->contact->memberships;
  }
  // A Sync would overtake what was sent to a lagging member, and so discard it.
  const bool may_overtake =
      member->contact->may_drop && !is_new && core_.pastry.group_backlog(peer, path.group) != 0;
  member->contact->may_drop |= drops;
  if (member->pacing != Pacing::lagging) {
    member->pacing = drops ? Pacing::dropping : Pacing::awaited;
  } else if (!drops) {
    send_skipped(path, *member);
    member->pacing = Pacing::awaited;
  }
  if (!may_overtake) sync(path, *member, false);
}

void Sender::remove_member(Path& path, PeerRef peer) {
  Member* member = path.find(peer);
  if (!member) return;
  advance(path, *member, path.end());
  --member->contact->memberships;
  if (member->contact->memberships == 0) member->contact->may_drop = false;
  path.members.erase(path.members.begin() + (member - path.members.data()));
  settle(path);
}

// Tells the member where it stands. With `probe`, it is also to say whether it lacks a batch.
void Sender::sync(const Path& path, const Member& member, bool probe) {
  recovery::Mark before;
  if (member.confirmed == path.end()) {
    before = source_.mark_of(path.group).value_or(before);
  } else {
    const Outgoing& next = path.kept[member.confirmed - path.first].message;
    before.stream.sequence = next.chain.stream;
    before.index = next.chain.index - next.count;
  }
  // A probe asks only about the batches that cannot be on their way through the carrier.
  std::uint64_t end = probe ? member.confirmed : member.sent;
  while (end < member.sent && !is_on_carrier(path.kept[end - path.first].load, *member.contact))
    ++end;
  if (probe && end == member.confirmed && !member.full && !member.skipped) return;
  post_.add(member.contact->peer, Sync{path.serial, member.confirmed, end, before,
                                       probe ? member.probe_number : 0, path.closed});
}

// --- Sending ---

bool Sender::has_room(const Path& path) const {
  const Config& config = core_.config;
  const auto has_room_for = [&](const Member& member) {
    const Contact& to = *member.contact;
    if (to.health.is_silent() || member.pacing == Pacing::lagging) return true;
    const std::size_t in_flight = path.cost_from(member.confirmed);
    // The busy paths share half of the node's budget.
    if (member.full || in_flight * busy_paths_ >= config.window_budget / 2) return false;
    // While the carrier is the limit, its groups take turns.
    if (in_flight != 0 && path.kept.back().load != 0 && core_.events.carrier()->is_backlogged())
      return false;
    if (in_flight < config.window_usual / 2) return true;
    const auto trip = static_cast<std::size_t>(to.round_trip.count());
    return in_flight < std::min(trip * window_bytes_per_microsecond, config.window_max) &&
           core_.pastry.backlog(to.peer) < link_queue_max(config, in_flight);
  };
  return kept_cost_ < config.pending_bytes_max && std::ranges::all_of(path.members, has_room_for);
}

// On one machine, a message that has been written is in its receiver's socket. The receipt of the
// member that was written to last is then enough, and the others need not wake this node. Returns
// that member, or no peer if there is none or if one of them has a backlog.
PeerRef Sender::choose_local_confirmer(const Path& path) const {
  PeerRef confirmer;
  for (const Member& member : path.members) {
    const Contact& to = *member.contact;
    if (to.remote || to.peer == core_.self || to.health.is_overdue()) continue;
    if (member.pacing == Pacing::lagging) continue;
    if (to.bytes > bundle_bytes) return {};
    confirmer = to.peer;
  }
  return confirmer;
}

// Whether the batch's publish needs this peer's receipt, provided that the peer is not overdue.
bool Sender::awaits(const Kept& batch, const Contact& contact) const noexcept {
  return (batch.message.flags & Batch::unhurried) == 0 && contact.peer != core_.self &&
         (contact.remote || !batch.local_confirmer || batch.local_confirmer == contact.peer);
}

void Sender::send(Path& path, Outgoing&& message) {
  const std::size_t size = message.body.size();
  const std::size_t cost = credit_cost(message);
  core_.counters.direct_messages += message.count;
  last_bytes_ -= path.last.body.size();
  path.last = {last_bytes_ + size <= core_.config.last_bytes_max ? message.body : Buffer(),
               message.count};
  last_bytes_ += path.last.body.size();
  path.last_id = message.last_id;
  path.last_at = core_.now();
  path.messages += message.count;

  if (path.kept.empty()) ++busy_paths_;
  if (path.kept.full()) path.kept.set_capacity(2 * path.kept.size() + 1);
  const PeerRef confirmer =
      size <= bundled_body_max && bundled_.empty() ? choose_local_confirmer(path) : PeerRef{};
  path.kept.push_back({std::move(message), path.cost, confirmer});
  path.cost += cost;
  kept_cost_ += cost;
  if (path.is_wide) offer_to_carrier(path);
  const MonoTime now = core_.now();
  for (Member& member : path.members) {
    Contact& to = *member.contact;
    if (to.batches == 0) to.advanced_at = now;
    ++to.batches;
    to.bytes += size;
    if (member.pacing == Pacing::lagging) {
      transmit_to_lagging(path, member);
      continue;
    }
    to.delay.sent(to.passed + to.batches, now);
    if (!to.health.is_silent()) transmit(path, member);
  }
  if (check_at_ == never) check_at_ = core_.start_timer(now + receipt_time_min);
  settle(path);
}

Batch Sender::batch_of(const Path& path, std::uint64_t index, std::uint32_t flags) {
  const Outgoing& message = path.kept[index - path.first].message;
  return {.serial = path.serial,
          .index = index,
          .last_id = message.last_id,
          .count = message.count,
          .flags = path.flags | message.flags | flags,
          .size = message.body.size(),
          .chain = message.chain};
}

// Puts the newest batch on the carrier, if that takes it.
void Sender::offer_to_carrier(Path& path) {
  boost::container::small_vector<PeerRef, 32> peers;
  for (const Member& member : path.members) {
    if (!member.contact->remote || member.pacing == Pacing::lagging) continue;
    if (member.pacing == Pacing::dropping) crowding_of(core_).note_dropping(member.contact->peer);
    peers.push_back(member.contact->peer);
  }
  Kept& kept = path.kept.back();
  PathCarrier* carrier = core_.events.carrier();
  if (!carrier) return;
  const bool is_taken = carrier->takes({peers.data(), peers.size()}, kept.message.body.size());
  if (!is_taken) return;
  const Buffer& record = encoder_.encode(batch_of(path, path.end() - 1, 0));
  kept.load = carrier->add_record(record.view(), kept.message.body.view());
}

// Whether the carrier is still to bring this load to the peer.
bool Sender::is_on_carrier(std::uint64_t load, const Contact& to) const {
  const PathCarrier* carrier = load != 0 ? core_.events.carrier() : nullptr;
  return carrier && carrier->will_bring(to.peer, load);
}

// Sends the member all batches that it has not been sent, unless the carrier brings them.
void Sender::transmit(const Path& path, Member& member) {
  Contact& to = *member.contact;
  // A member that has left the carrier may never get the batches that were left to it.
  if (member.carried && !is_on_carrier(future_loads, to)) {
    member.carried = false;
    member.sent = member.confirmed;
  }
  for (; member.sent < path.end(); ++member.sent) {
    const Kept& kept = path.kept[member.sent - path.first];
    const Outgoing& message = kept.message;
    if (is_on_carrier(kept.load, to)) {
      member.carried = true;
      continue;
    }
    const Batch batch = batch_of(path, member.sent, awaits(kept, to) ? 0 : Batch::unhurried);
    const Buffer& record = encoder_.encode(batch);
    if (to.peer != core_.self) core_.counters.multicasts_sent += message.count;
    // A full link takes turns among groups, and all bundles together would get one group's share.
    const bool goes_alone = batch.size > bundled_body_max ||
                            (bundled_.empty() && busy_paths_ < bundled_from_paths) ||
                            (to.remote && core_.pastry.backlog(to.peer) > bundle_bytes);
    if (goes_alone) {
      post_.send(to.peer, wire::DirectData{record, message.body, path.group});
      continue;
    }
    to.bundle.add_encoded(record.view(), message.body.view());
    if (to.bundle.size() >= bundle_bytes) send_bundle(to);
    if (bundled_.empty()) core_.events.request_end_of_turn();
    if (!to.bundled) bundled_.push_back(&to);
    to.bundled = true;
  }
}

// Sends the newest batch to a lagging member, and counts it as confirmed at once. As in a tree, the
// link's backlog has a limit. Above that, the batch waits until the next one replaces it.
void Sender::transmit_to_lagging(Path& path, Member& member) {
  const Outgoing& message = path.kept.back().message;
  const Batch batch = batch_of(path, path.end() - 1, Batch::unhurried | Batch::skips);
  if (member.skipped) core_.counters.congestion_drops += message.count;
  member.has_omitted |= member.skipped;
  get_or_make(path.newest) = {batch, message.body};
  advance(path, member, path.end());
  member.skipped = true;
  if (core_.pastry.backlog(member.contact->peer) > core_.config.lagging_backlog_max) return;
  core_.counters.multicasts_sent += message.count;
  send_skipped(path, member);
}

// Sends a lagging member the newest batch, if it has not had it. That batch reveals the loss of
// those that were left out before it.
void Sender::send_skipped(const Path& path, Member& member) {
  if (!member.skipped) return;
  member.skipped = false;
  auto [batch, body] = *path.newest;
  if (member.has_omitted) batch.flags |= Batch::after_congestion;
  member.has_omitted = false;
  post_.send(member.contact->peer, wire::DirectData{encoder_.encode(batch), body, path.group});
}

void Sender::send_bundle(Contact& contact) {
  if (contact.bundle.size() != 0) post_.send(contact.peer, contact.bundle.finish());
}

void Sender::send_bundles() {
  for (Contact* contact : bundled_) {
    contact->bundled = false;
    send_bundle(*contact);
  }
  bundled_.clear();
}

// --- Receipts ---

// The member has confirmed the batches before `next`, or is no longer to get them. Returns the
// bytes of the batches that it has thereby passed.
std::size_t Sender::advance(const Path& path, Member& member, std::uint64_t next) {
  std::size_t bytes = 0;
  member.contact->passed += next - member.confirmed;
  if (member.pacing != Pacing::lagging)
    member.contact->delay.confirmed(member.contact->passed, core_.now());
  for (; member.confirmed < next; ++member.confirmed) {
    bytes += path.kept[member.confirmed - path.first].message.body.size();
    --member.contact->batches;
  }
  member.contact->bytes -= bytes;
  member.sent = std::max(member.sent, member.confirmed);
  return bytes;
}

void Sender::on_receipt(Path& path, PeerRef from, const Receipt& receipt) {
  Member* member = path.find(from);
  if (!member || receipt.next > path.end() || receipt.next < member->confirmed) return;
  if (receipt.next > member->confirmed) {
    const std::size_t bytes = advance(path, *member, receipt.next);
    member->contact->health.count_confirmed(bytes);
    member->contact->advanced_at = core_.now();
    member->contact->health.note_progress();
  }
  member->full = receipt.full;
  if (member->pacing != Pacing::lagging) member->skipped = false;
  // The member lacks a batch. A new number keeps the answers to earlier probes from causing the
  // same batches to be sent once more.
  if (receipt.failed_probe == member->probe_number) {
    ++core_.counters.publish_retries;
    ++member->probe_number;
    member->sent = member->confirmed;
  }
  transmit(path, *member);
  settle(path);
}

void Sender::settle(Path& path) {
  for (; path.completed < path.end(); ++path.completed) {
    Kept& batch = path.kept[path.completed - path.first];
    const auto is_awaited = [&](const Member& member) {
      return member.confirmed <= path.completed && !member.contact->health.is_overdue() &&
             awaits(batch, *member.contact);
    };
    if (std::ranges::any_of(path.members, is_awaited)) break;
    complete(path, batch.message, {});
  }
  // Batches are kept for a silent member only up to the limit of a lagging link.
  const auto needs_oldest = [&](const Member& member) {
    return member.confirmed == path.first &&
           (!member.contact->health.is_silent() ||
            (path.cost_from(path.first) < core_.config.lagging_backlog_max &&
             kept_cost_ < core_.config.window_budget));
  };
  while (path.first < path.completed && std::ranges::none_of(path.members, needs_oldest))
    drop_oldest(path);
}

void Sender::drop_oldest(Path& path) {
  const Outgoing& oldest = path.kept.front().message;
  for (Member& member : path.members) {
    if (member.confirmed != path.first) continue;
    if (member.sent == path.first) core_.counters.congestion_drops += oldest.count;
    advance(path, member, path.first + 1);
    member.skipped = true;
  }
  kept_cost_ -= credit_cost(oldest);
  path.kept.pop_front();
  ++path.first;
  if (path.kept.empty()) --busy_paths_;
}

// The publish is reported in a later upcall, together with the others that complete until then.
void Sender::complete(const Path& path, Outgoing& message, errc result) {
  prefetch_target(message.done);
  prefetch_target(message.on_wait, 192);  // It refers to the observer that `done` reports to.
  message.on_wait = nullptr;
  if (finished_.empty()) core_.upcalls.call([this] { report(); });
  finished_.push_back({std::exchange(message.done, nullptr), message.last_id - message.count + 1,
                       message.offset, message.count, path.root, result});
}

void Sender::report() {
  PublishOutcome outcome;
  outcome.id = core_.next_message_id(0);
  std::vector<Finished> reported = std::exchange(finished_, {});
  for (const Finished& finished : reported) {
    outcome.error.clear();
    if (finished.result != errc{}) outcome.error = finished.result;
    outcome.id.sequence = finished.first_id;
    outcome.root = finished.root;
    outcome.offset = finished.offset;
    outcome.count = finished.count;
    finished.done(outcome);
  }
  reported.clear();
  if (finished_.empty() && reported.capacity() <= spare_finished_max) finished_.swap(reported);
}

// --- The end ---

void Sender::hurry(const Path& path) {
  for (const Member& member : path.members)
    if (member.confirmed != path.end()) sync(path, member, false);
}

bool Sender::has_slow_minority(const Path& path) {
  const auto slow = static_cast<std::size_t>(std::ranges::count_if(
      path.members, [](const Member& member) { return member.contact->health.is_slow(); }));
  return slow != 0 && 2 * slow <= path.members.size();
}

bool Sender::is_drained(const Path& path) {
  const bool passes_slow = has_slow_minority(path);
  return std::ranges::all_of(path.members, [&](const Member& member) {
    return member.confirmed == path.end() || member.contact->health.is_silent() ||
           (passes_slow && member.contact->health.is_slow());
  });
}

void Sender::close(Path& path, errc result) {
  path.closed = true;
  for (Member& member : path.members) {
    transmit(path, member);
    sync(path, member, false);
  }
  for (; path.completed < path.end(); ++path.completed)
    complete(path, path.kept[path.completed - path.first].message, result);
}

void Sender::release(Path& path) {
  while (!path.members.empty()) remove_member(path, path.members.back().contact->peer);
  last_bytes_ -= path.last.body.size();
  path.last = {};
}

// --- Time ---

Sender::Contact& Sender::contact(PeerRef peer) {
  const auto [found, is_new] = contacts_.try_emplace(peer, Contact{peer});
  if (is_new) measure(found->second);
  return found->second;
}

void Sender::measure(Contact& contact) {
  if (contact.peer == core_.self) return;
  const wire::LinkStatus link = core_.pastry.link_status(contact.peer);
  const PeerTable& peers = core_.env.peers();
  contact.round_trip =
      std::max(link.round_trip, core_.pastry.round_trip(contact.peer).value_or(Duration::zero()));
  contact.remote |= is_remote(core_.config, link, peers[core_.self], peers[contact.peer]);
}

void Sender::heard_from(PeerRef peer) {
  if (Contact* known = find_mapped(contacts_, peer)) known->health.note_answer();
}

bool Sender::check_receipts() {
  const MonoTime now = core_.now();
  const MonoTime next = now + receipt_time_min / 2;
  bool has_news = false;
  check_at_ = never;
  for (auto& [peer, contact] : contacts_) {
    if (contact.batches == 0) continue;
    if (contact.may_drop && !contact.health.is_silent()) {
      check_at_ = next;
      if (contact.delay.waited(now) > ReceiverPace::grace) has_news = true;
    }
    if (contact.health.is_overdue()) continue;
    const MonoTime due = contact.advanced_at + receipt_time(contact.round_trip, contact.bytes);
    // Carried batches may not even have left this node.
    if (now >= due && !is_on_carrier(future_loads, contact)) {
      contact.health.worsen_to(ReceiverHealth::Stage::overdue);
      has_news = true;
    } else {
      check_at_ = next;
    }
  }
  return has_news;
}

wire::Peers Sender::pass_over_late_members(Path& path) {
  wire::Peers lagging;
  ReceiverPace pace(core_.now());
  for (const Member& member : path.members) {
    if (member.contact->peer != core_.self) pace.add(member.contact->delay, member.contact->remote);
  }
  for (Member& member : path.members) {
    const Contact& to = *member.contact;
    const bool is_behind = member.pacing == Pacing::dropping && member.confirmed != path.end();
    if (!is_behind || to.peer == core_.self || to.health.is_silent() ||
        !pace.is_late(to.delay, to.remote, to.round_trip))
      continue;
    ++core_.counters.children_lagging;
    lagging.push_back(to.peer);
    if (PathCarrier* carrier = core_.events.carrier()) carrier->exclude(to.peer);
    transmit(path, member);
    member.pacing = Pacing::lagging;
    member.calm_reviews = 0;
    member.full = false;
    member.skipped = false;
    advance(path, member, path.end());
  }
  settle(path);
  return lagging;
}

bool Sender::has_lagging_backlog(const Path& path) const {
  return std::ranges::any_of(path.members, [&](const Member& member) {
    return member.pacing == Pacing::lagging && member.calm_reviews == 0 &&
           !member.contact->health.is_silent();
  });
}

// A lagging member is awaited again once its link has had no backlog for the recovery time.
void Sender::review_lagging(const Path& path, Member& member) {
  const PeerRef peer = member.contact->peer;
  if (core_.pastry.backlog(peer) <= core_.config.lagging_backlog_max) send_skipped(path, member);
  if (member.skipped || core_.pastry.group_backlog(peer, path.group) != 0) {
    member.calm_reviews = 0;
    return;
  }
  // A connection that broke may have lost the last batches.
  sync(path, member, false);
  const unsigned recovery = post_.reviews_in(core_.config.flow.recovery_time);
  ++member.calm_reviews;
  if (member.calm_reviews < std::min<unsigned>(recovery, UINT8_MAX)) return;
  member.pacing = Pacing::dropping;
  member.contact->delay = {};
}

bool Sender::review_contacts() {
  send_bundles();
  const unsigned silent_after =
      post_.reviews_in(std::max(core_.config.flow.period, core_.config.heartbeat_interval));
  const ReceiverHealth::SilenceLimits limits{.usual = silent_after,
                                             .on_live_link = 4 * silent_after};
  for (auto& entry : contacts_) {
    Contact& known = entry.second;
    ReceiverHealth& health = known.health;
    const auto link_is_alive = [&] { return core_.pastry.link_is_alive(known.peer); };
    // Roots and members answer beats, so each review without an answer counts.
    health.count_quiet_tick();
    if (!health.is_silent() && health.is_quiet_for_too_long(limits, link_is_alive))
      health.worsen_to(ReceiverHealth::Stage::silent);
    if (known.batches == 0) health.note_progress();
    measure(known);
    review_rate(known);
  }
  std::erase_if(contacts_, [&](const auto& entry) {
    return entry.second.memberships == 0 && entry.second.health.quiet_ticks() > silent_after;
  });
  return !contacts_.empty();
}

void Sender::review_rate(Contact& contact) {
  const FlowOptions& flow = core_.config.flow;
  const PathCarrier* carrier = core_.events.carrier();
  ReceiverHealth& health = contact.health;
  const bool is_congested = contact.bytes >= flow.min_bytes / 2 && !health.is_silent();
  if (!is_congested || (carrier && carrier->paces(contact.peer)) ||
      crowding_of(core_).excuses(contact.peer)) {
    health.end_congestion();
    return;
  }
  health.count_congested_tick();
  if (!health.begins_period(post_.reviews_in(flow.period))) return;
  const std::uint64_t sent = core_.pastry.link_status(contact.peer).bytes_sent;
  health.judge_past_period(flow, sent - contact.sent_before,
                           post_.reviews_in(3 * core_.config.heartbeat_interval / 2));
  contact.sent_before = sent;
}

void Sender::review(Path& path) {
  for (Member& member : path.members) {
    if (member.contact->health.is_silent()) continue;
    if (member.pacing == Pacing::lagging) {
      review_lagging(path, member);
      continue;
    }
    const PeerRef peer = member.contact->peer;
    const bool has_waited_a_review = member.confirmed < member.reviewed;
    member.reviewed = member.sent;
    // A probe is control traffic, and must not overtake the batches that it asks about.
    const bool probes = has_waited_a_review && !member.contact->bundled &&
                        core_.pastry.group_backlog(peer, path.group) == 0 &&
                        core_.pastry.group_backlog(peer, {}) == 0;
    if (probes || member.full || member.skipped) sync(path, member, probes);
    transmit(path, member);
  }
  settle(path);
  if (path.kept.empty() && path.kept.capacity() > spare_kept_max)
    path.kept.set_capacity(spare_kept_max);
  for (const Kept& batch : path.kept)
    if (batch.message.on_wait) batch.message.on_wait();
}

}  // namespace canopy::scribe::direct
