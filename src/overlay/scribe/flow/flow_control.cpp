#include "overlay/scribe/flow/flow_control.hpp"

#include <algorithm>

#include "base/find.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/common/receiver_rules.hpp"
#include "overlay/scribe/state/membership.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::scribe {
namespace {

// This limits the unreturned marks of one group. It is far more than a window holds.
constexpr std::size_t marks_max = 4096;
// On a backlogged link, a group is busy from this many bytes on.
constexpr std::size_t quiet_bytes_max = std::size_t{8} << 10;
// A carrier's load of at most this size counts as empty.
constexpr std::size_t empty_load_bytes = 24;
// This value asks for the smallest window. The next ordinary credit replaces it.
constexpr std::uint32_t offered_window = 1;

// A link is backlogged when other groups have queued the first amount, and is full at the second.
std::size_t shared_backlog_min(const Config& config) { return config.window_budget / 32; }
std::size_t full_backlog(const Config& config) { return config.window_budget / 8; }

// Whether the child of an ordered group is being sent older messages from this node's history.
bool is_catching_up(const Group& group, PeerRef child) {
  return group.order && group.order->refills.catching_up(child);
}

}  // namespace

// Returns the group's state, which is created if necessary, and keeps it for another period.
FlowControl::Stream& FlowControl::activate(const Group& group, const Id& id) {
  Stream& stream = streams_[id];
  if (stream.window.bytes() == 0) {
    stream.distance = distance_of(group);
    stream.ordered = group.order != nullptr;
    stream.window.start(core_.config, stream.distance, window_limit(stream));
  }
  stream.active_at = core_.now();
  if (review_at_ == never) {
    review_at_ = stream.active_at + review_interval();
    core_.wake_at(review_at_);
  }
  return stream;
}

const FlowControl::ChildCredit* FlowControl::find(const Id& id, PeerRef child) const {
  const auto stream = streams_.find(id);
  if (stream == streams_.end()) return nullptr;
  return find_mapped(stream->second.children, child);
}

// --- The root's window ---

bool FlowControl::has_credit(const Group& group, const wire::Publish& publish) {
  if (group.orders.draining) return false;
  const Id& id = publish.group;
  const Stream* stream = find_mapped(streams_, id);
  if (stream && stream->in_flight >= stream->window.bytes()) return false;
  // A large window is for data on its way. What waits at the root gains nothing, and would be lost
  // if the root stopped.
  if (stream && stream->distance >= wire::distant_round_trip && stream->in_flight != 0) {
    std::size_t waiting = 0;
    for (const auto& [peer, child] : stream->children) {
      const std::size_t own = child.is_lagging() ? 0 : core_.pastry.group_backlog(peer, id);
      // A relay plan gives each child another part of the data. Otherwise each has a copy of it.
      waiting = group.has_plans ? waiting + own : std::max(waiting, own);
    }
    if (waiting >= link_queue_max(core_.config, stream->in_flight)) return false;
  }
  if (!waits_for_link(group, publish)) return true;
  // Only a mark can show that the child has stopped, which ends the wait.
  const bool needs_mark =
      !stream ||
      (stream->marks.empty() && core_.now() >= stream->active_at + core_.config.flow.period / 2);
  if (needs_mark) add_mark(group, id, activate(group, id), {});
  return false;
}

Duration FlowControl::distance_of(const Group& group) const {
  Duration longest{};
  for (const Child& child : group.children)
    longest = std::max(longest, core_.pastry.link_status(child.peer).round_trip);
  return longest;
}

std::size_t FlowControl::in_flight(const Id& id) const {
  const auto stream = streams_.find(id);
  return stream == streams_.end() ? 0 : stream->second.in_flight;
}

void FlowControl::charge(Group& group, const wire::Multicast& message) {
  if (!core_.config.uses_windows) return;
  group.unmarked_bytes += static_cast<std::uint32_t>(credit_cost(message));
  const auto known = streams_.find(message.group);
  const std::size_t usual = core_.config.window_min;
  const std::size_t window = known == streams_.end() ? usual : known->second.window.bytes();
  const bool shares_link = group.unmarked_bytes >= quiet_bytes_max &&
                           std::ranges::any_of(backlogged_, [&](PeerRef child) {
                             return group.children.contains(child);
                           });
  if (group.unmarked_bytes < std::min(window, usual) / 2 && !shares_link) return;
  mark(group, message.group);
}

std::uint64_t FlowControl::mark(Group& group, const Id& id) {
  const std::size_t bytes = std::exchange(group.unmarked_bytes, 0);
  add_mark(group, id, activate(group, id), {.bytes = bytes});
  return last_mark_;
}

bool FlowControl::has_returned(const Id& id, std::uint64_t mark) const {
  const Stream* stream = find_mapped(streams_, id);
  return !stream || stream->marks.empty() || stream->marks.front().number > mark;
}

void FlowControl::drain(Group& group, const Id& id) {
  if (is_carrier(*group.name())) return;  // No other root could take its loads.
  group.orders.draining = true;
  if (group.unmarked_bytes != 0 || streams_.contains(id)) mark(group, id);
}

bool FlowControl::is_drained(const Id& id) const {
  const auto stream = streams_.find(id);
  return stream == streams_.end() || stream->second.marks.empty();
}

std::vector<Id> FlowControl::busy_groups() const {
  std::vector<Id> busy;
  busy.reserve(streams_.size());
  for (const auto& [id, stream] : streams_) busy.push_back(id);
  return busy;
}

// The largest window that this node's budget and the subtrees of its awaited children allow.
std::size_t FlowControl::window_limit(const Stream& stream) const {
  std::size_t limit =
      std::min(core_.config.window_max, core_.config.window_budget / streams_.size());
  // After a failure, the history must still have what was in flight.
  const std::size_t history = std::max(core_.config.history_bytes_max, Config().history_bytes_max);
  if (stream.ordered) limit = std::min(limit, history - history / 4);
  for (const auto& [peer, child] : stream.children) {
    if (child.window != 0 && !child.is_lagging()) limit = std::min(limit, child.window);
  }
  return std::max(limit, core_.config.window_min / 16);
}

// --- Links that groups share ---

void FlowControl::watch_link(const Group& group, const Id& id, PeerRef child) {
  const Config& config = core_.config;
  const std::size_t backlog = core_.pastry.backlog(child);
  if (backlog < shared_backlog_min(config) || !config.uses_windows) return;
  const std::size_t own = core_.pastry.group_backlog(child, id);
  if (own < quiet_bytes_max && backlog < config.window_budget) return;
  if (backlog - own < shared_backlog_min(config)) return;
  if (std::ranges::count(backlogged_, child) == 0) backlogged_.push_back(child);
  // The link is far beyond full, and this group has only a small part of its backlog.
  const bool overrun = backlog >= config.window_budget / 2 && own < backlog / 16;
  if (overrun || !streams_.contains(id)) offer_window(group, id, activate(group, id));
}

void FlowControl::on_data(PeerRef from, const Id& id, std::size_t bytes) {
  if (!core_.config.uses_windows || !core_.pastry.link_status(from).remote) return;
  if (!intake_) intake_ = std::make_unique<IntakeMeter>(core_.config.flow);
  for (const PeerRef sender : intake_->add(from, id, bytes, core_.now())) {
    // This credit is for the link, and names no group.
    core_.send(sender, wire::Credit{});
  }
}

void FlowControl::offer_window(const Group& group, const Id& id, Stream& stream) {
  if (!group.parent() || core_.now() < stream.offered_at + core_.config.flow.period / 2) return;
  stream.offered_at = core_.now();
  send_credit(group.parent(), id, 0, offered_window);
}

// Whether a full link to a child that is waited for has no room for this publish.
bool FlowControl::waits_for_link(const Group& group, const wire::Publish& publish) const {
  return std::ranges::any_of(backlogged_, [&](PeerRef peer) {
    const Child* child = group.children.find(peer);
    if (!child || !group.may_get(*child)) return false;
    const std::size_t backlog = core_.pastry.backlog(peer);
    if (backlog < full_backlog(core_.config) || is_lagging(publish.group, peer)) return false;
    if (backlog >= core_.config.window_budget) return true;
    const std::size_t own = core_.pastry.group_backlog(peer, publish.group);
    // So few groups cannot fill the link with one batch each. A group whose child lags has filled
    // it, and will keep it full, so waiting would not help.
    if (own == 0 && streams_.size() * wire::batch_bytes_max < full_backlog(core_.config) / 2)
      return false;
    return own + publish.body.size() > quiet_bytes_max;
  });
}

// --- Marks ---

// Numbers the mark, and sends it to the children.
void FlowControl::add_mark(const Group& group, const Id& id, Stream& stream, Mark mark) {
  if (stream.marks.size() == marks_max) return_marks(id, stream, 1);
  const MonoTime now = core_.now();
  mark.number = ++last_mark_;
  mark.sent_at = now;
  mark.returned_before = stream.returned_bytes;
  stream.in_flight += mark.bytes;
  stream.marks.push_back(mark);
  for (const Child& entry : group.children) {
    if (entry.peer == mark.parent || !group.may_get(entry)) continue;
    ChildCredit& child = stream.children[entry.peer];
    // A lagging child that has stopped answering gets only repeats of its latest mark.
    const bool is_silent =
        child.owes_mark() && now > child.waiting_since + core_.config.flow.period;
    if (child.is_lagging() && is_silent) continue;
    if (!child.owes_mark()) {
      child.returned = mark.number - 1;
      child.waiting_since = now;
      child.asked_at = now;
      child.advanced_at = now;
    }
    child.sent = mark.number;
    child.probe.sent(mark.number, now);
    table_.send_in_order(group, entry.peer,
                         wire::CreditRequest{id, mark.number, group.orders.ignore_subscribers,
                                             group.orders.draining});
  }
  release(group, id, stream);
}

void FlowControl::on_request(PeerRef from, const wire::CreditRequest& request) {
  const Id& id = request.group;
  Group* group = table_.find(id);
  if (!group || group->standing() == Standing::root ||
      group->judge(from, core_.now()) == SenderVerdict::stray) {
    // This node is not the sender's child, so the sender must not wait for it.
    core_.send(from, wire::Credit{id, request.mark, 0});
    return;
  }
  group->orders.ignore_subscribers = request.ignore_subscribers;
  group->orders.draining = request.draining;
  Stream& stream = activate(*group, id);
  const bool repeated = std::ranges::any_of(stream.marks, [&](const Mark& mark) {
    return mark.parent == from && mark.parent_number >= request.mark;
  });
  if (!repeated) add_mark(*group, id, stream, {.parent = from, .parent_number = request.mark});

  // If the mark cannot be returned yet, an answer with an earlier one shows that this node lives.
  const auto oldest = std::ranges::find(stream.marks, from, &Mark::parent);
  if (oldest == stream.marks.end()) return;
  if (!repeated && core_.now() < stream.answered_at + review_interval()) return;
  stream.answered_at = core_.now();
  send_credit(from, id, oldest->parent_number - 1, window_limit(stream));
}

void FlowControl::send_credit(PeerRef parent, const Id& id, std::uint64_t mark,
                              std::size_t window) {
  const Group* group = table_.find(id);
  core_.send(parent, wire::Credit{.group = id,
                                  .mark = mark,
                                  .window = static_cast<std::uint32_t>(window),
                                  .drops = group && only_drops(*group)});
}

void FlowControl::on_credit(PeerRef from, const wire::Credit& credit) {
  Group* group = table_.find(credit.group);
  if (const auto link = links_.find(from); link != links_.end() && !credit.slow)
    link->second.at = core_.now();
  // A credit without a group comes from on_data() at the other end.
  if (credit.group == Id{}) crowding_of(core_).note_shared_downlink(from);
  if (!group) return;
  if (credit.window == offered_window && group->children.contains(from)) {
    Stream& stream = activate(*group, credit.group);
    stream.children[from].window = credit.window;
    stream.children[from].waiting_since = core_.now();
    stream.window.restrict_to(window_limit(stream));
    offer_window(*group, credit.group, stream);
    return;
  }
  if (!find(credit.group, from)) return;
  Stream& stream = streams_.at(credit.group);
  ChildCredit& child = stream.children.at(from);
  const MonoTime now = core_.now();
  if (credit.slow) {
    child.moved_at = now;
    return;
  }
  if (const std::uint64_t mark = std::min(credit.mark, child.sent); mark > child.returned) {
    child.returned = mark;
    child.probe.confirmed(mark, now);
    if (now < child.advanced_at + core_.config.flow.period / 2) child.slow = false;
    child.advanced_at = now;
  }
  if (Child* entry = group->children.find(from); entry && credit.window != 0) {
    MemberTally below = entry->below;
    below.drops = credit.drops;
    take_tally(table_, *group, credit.group, *entry, below);
  }
  if (credit.mark != 0 || credit.window != 0) child.window = credit.window;
  child.waiting_since = now;
  child.asked_at = now;
  links_[from].at = now;
  release(*group, credit.group, stream);
}

void FlowControl::room_changed(const Id& id) {
  const Group* group = table_.find(id);
  if (!group) return;
  if (const auto stream = streams_.find(id); stream != streams_.end())
    release(*group, id, stream->second);
}

// Returns the marks that all awaited children have returned, unless this node's member is full.
void FlowControl::release(const Group& group, const Id& id, Stream& stream) {
  if (group.is_member() && group.wants_pause() && !group.orders.draining) return;
  std::uint64_t returned = last_mark_;
  for (const auto& [peer, child] : stream.children) {
    if (child.is_lagging()) continue;
    if (is_catching_up(group, peer)) return;
    if (child.owes_mark()) returned = std::min(returned, child.returned);
  }
  const auto end = std::ranges::upper_bound(stream.marks, returned, {}, &Mark::number);
  return_marks(id, stream, static_cast<std::size_t>(end - stream.marks.begin()));
}

// Returns the oldest `count` marks to their parents. At the root, they adjust the window instead.
void FlowControl::return_marks(const Id& id, Stream& stream, std::size_t count) {
  const std::uint64_t returned_before = stream.returned_bytes;
  for (std::size_t i = 0; i < count; ++i) {
    const Mark& mark = stream.marks[i];
    stream.in_flight -= mark.bytes;
    stream.returned_bytes += mark.bytes;
    // Marks are cumulative, so only the last of a run from one parent is answered.
    if (i + 1 < count && stream.marks[i + 1].parent == mark.parent) continue;
    if (mark.parent) {
      stream.answered_at = core_.now();
      send_credit(mark.parent, id, mark.parent_number, window_limit(stream));
    } else if (stream.returned_bytes != returned_before) {
      stream.window.update(
          core_.config,
          {core_.now() - mark.sent_at, stream.returned_bytes - mark.returned_before,
           stream.returned_bytes - returned_before},
          stream.distance, window_limit(stream));
    }
  }
  stream.marks.erase(stream.marks.begin(),
                     stream.marks.begin() + static_cast<std::ptrdiff_t>(count));
}

// --- Lagging children ---

bool FlowControl::is_paced(const Id& id, PeerRef child) const {
  const ChildCredit* credit = find(id, child);
  // On a backlogged link, a group gets its first mark soon.
  return (credit ? !credit->is_lagging() : std::ranges::count(backlogged_, child) != 0) &&
         !is_congested(child, true);
}

bool FlowControl::is_lagging(const Id& id, PeerRef child) const {
  const ChildCredit* credit = find(id, child);
  return credit && credit->is_lagging();
}

bool FlowControl::is_dropping(const Id& id, PeerRef child) const {
  const ChildCredit* credit = find(id, child);
  return credit && credit->dropped;
}

// Even a paced child has a limit, because not every multicast waits for credit.
bool FlowControl::is_congested(PeerRef child, bool paced) const {
  const Config& config = core_.config;
  return core_.pastry.backlog(child) >
         (paced ? 3 * std::max(config.window_budget, config.lagging_backlog_max)
                : config.lagging_backlog_max);
}

void FlowControl::forward(const Group& group, PeerRef child, const wire::Multicast& message) {
  const ChildCredit* credit = find(message.group, child);
  const bool lagging = credit && credit->is_lagging();
  // A carrier's users resend what the child has missed. The empty loads show them that.
  if (lagging && message.body.size() > empty_load_bytes && is_carrier(*group.name())) return;
  if (is_congested(child, !lagging)) {
    ChildCredit& behind = activate(group, message.group).children[child];
    set_pace(group, child, behind, Pace::lagging);
    if (behind.dropped) core_.counters.congestion_drops += behind.dropped->count;
    behind.dropped = message;
    behind.dropped->after_congestion = true;
    behind.dropped->asking = {};
    return;
  }
  if (credit && credit->dropped) {
    ChildCredit& behind = streams_.at(message.group).children.at(child);
    std::optional<wire::Multicast> dropped = std::exchange(behind.dropped, {});
    table_.send_in_order(group, child, std::move(*dropped));
  }
  table_.send_in_order(group, child, message);
  watch_link(group, message.group, child);
}

// A child that has been passed over stays so if it also falls silent or becomes congested.
void FlowControl::set_pace(const Group& group, PeerRef peer, ChildCredit& child, Pace pace) {
  const bool lags = pace != Pace::awaited;
  const bool lagged = child.is_lagging();
  if (lags) child.behind_at = core_.now();
  if (pace != Pace::lagging || !lagged) child.pace = pace;
  if (lags == lagged) return;
  if (lags) ++core_.counters.children_lagging;
  core_.events.child_lagging(*group.name(), peer, lags);
}

// Returns when the child's link was last known to be healthy. A mark may wait behind much data, so
// the link also counts as healthy whenever it has sent another FlowOptions::min_bytes.
MonoTime FlowControl::progress_of(PeerRef child) {
  LinkProgress& link = links_[child];
  const std::uint64_t sent = core_.pastry.link_status(child).bytes_sent;
  if (core_.pastry.backlog(child) == 0 || sent < link.bytes_sent) {
    link.bytes_sent = sent;
  } else if (sent - link.bytes_sent >= core_.config.flow.min_bytes) {
    link = {core_.now(), sent};
  }
  return link.at;
}

void FlowControl::pass_over_late_children(const Group& group, Stream& stream) {
  if (core_.clock.is_stale(core_.now())) return;
  const PeerTable& peers = core_.env.peers();
  const auto uses_network = [&](PeerRef peer) {
    return is_remote(core_.config, core_.pastry.link_status(peer), peers[core_.self], peers[peer]);
  };
  ReceiverPace pace(core_.now());
  for (const auto& [peer, child] : stream.children) pace.add(child.probe, uses_network(peer));
  for (const Child& entry : group.children) {
    ChildCredit* child = find_mapped(stream.children, entry.peer);
    if (!child) continue;
    const Duration round_trip = core_.pastry.link_status(entry.peer).round_trip;
    if (entry.below.drops == 0) {
      // A subscriber has come that wants publishers to wait.
      if (child->pace == Pace::passed_over) set_pace(group, entry.peer, *child, Pace::awaited);
    } else if (pace.is_late(child->probe, uses_network(entry.peer), round_trip)) {
      set_pace(group, entry.peer, *child, Pace::passed_over);
    }
  }
}

// Notes whether a child that is below the minimum rate still receives anything.
void FlowControl::watch_slow_child(PeerRef peer, ChildCredit& child) {
  const MonoTime now = core_.now();
  const MonoTime healthy_at = progress_of(peer);
  const Duration silence = now - std::max(child.waiting_since, healthy_at);
  if (child.returned == child.sent || silence < core_.config.flow.period / 4) return;
  const wire::LinkProgress link = core_.pastry.link_progress(peer);
  const bool moved = child.delivered < link.delivered;
  child.delivered = link.delivered;
  // The repeated requests alone move an idle link, so movement counts only while more is waiting.
  if (moved && link.delivered < link.committed) child.moved_at = now;
  if (silence >= core_.config.flow.period / 2 && is_moving(child)) child.slow = true;
}

bool FlowControl::is_moving(const ChildCredit& child) const {
  return core_.now() < child.moved_at + core_.config.flow.period * 3 / 4;
}

// Lagging is relative. If most children are slow together, the limit is this node's uplink or
// lies above it, and dropping them would help nobody. A forwarder's only child may be the one slow
// peer of its group.
bool FlowControl::is_bottleneck(const Group& group, const Id& id, const Stream& stream) const {
  const auto slow = static_cast<std::size_t>(
      std::ranges::count_if(stream.children, [](const auto& child) { return child.second.slow; }));
  const bool most_are_slow = 2 * slow > stream.children.size();
  if (most_are_slow && (slow > 1 || group.serves_as_root())) return true;
  return group.has_plans && table_.plans->receives_slowly(id);
}

// Repeats an unanswered request, and decides whether the child starts or stops lagging.
void FlowControl::review_child(const Group& group, const Id& id, PeerRef peer, ChildCredit& child,
                               bool bottleneck) {
  const MonoTime now = core_.now();
  const FlowOptions& flow = core_.config.flow;
  // After a stall of this process, the silence is not the child's fault.
  if (core_.clock.is_stale(now)) child.waiting_since = now;
  if (child.dropped && !is_congested(peer, false)) {
    std::optional<wire::Multicast> dropped = std::exchange(child.dropped, {});
    table_.send_in_order(group, peer, std::move(*dropped));
  }
  const bool behind = child.dropped || is_catching_up(group, peer);
  if (behind) child.behind_at = now;
  if (child.owes_mark() || behind) {
    if (is_moving(child)) {
      const bool is_excused = bottleneck || crowding_of(core_).excuses(peer);
      if (is_excused) child.excused_at = now;
    }
    // TCP needs several round trips to reach any rate.
    const Duration patience =
        flow.period + 4 * if_distant(core_.pastry.link_status(peer).round_trip);
    const MonoTime healthy_at = progress_of(peer);
    if (now >= std::max({child.waiting_since, healthy_at, child.excused_at}) + patience)
      set_pace(group, peer, child, Pace::lagging);
    // On a backlogged link, the latest request may not have left yet.
    if (child.sent != 0 && now >= child.asked_at + flow.period / 5 &&
        (std::ranges::count(backlogged_, peer) == 0 || core_.pastry.group_backlog(peer, id) == 0)) {
      child.asked_at = now;
      table_.send_in_order(group, peer,
                           wire::CreditRequest{id, child.sent, group.orders.ignore_subscribers,
                                               group.orders.draining});
    }
  } else {
    child.waiting_since = now;
  }
  if (!child.is_lagging() || !has_recovered(group, peer, child)) return;
  child.recovered_at = now;
  set_pace(group, peer, child, Pace::awaited);
}

bool FlowControl::has_recovered(const Group& group, PeerRef peer, const ChildCredit& child) const {
  const MonoTime now = core_.now();
  const Duration recovery_time = core_.config.flow.recovery_time;
  const bool has_kept_up = now >= child.behind_at + recovery_time;
  if (!is_carrier(*group.name()) || child.pace == Pace::passed_over) return has_kept_up;
  // Outside a carrier's plan, the child costs this crowded peer a second copy. So it returns as
  // soon as it answers, unless it has lagged again shortly after its last return.
  if (child.returned != child.sent) return false;
  const bool has_relapsed = now <= child.recovered_at + 2 * recovery_time;
  return !has_relapsed || (has_kept_up && core_.pastry.backlog(peer) == 0);
}

// Returns whether the stream is still needed.
bool FlowControl::review(const Id& id, Stream& stream) {
  const Group* group = table_.find(id);
  if (!group) {
    return_marks(id, stream, stream.marks.size());
    return false;
  }
  std::erase_if(stream.children,
                [&](const auto& child) { return !group->children.contains(child.first); });
  if (group->serves_as_root()) stream.distance = distance_of(*group);
  pass_over_late_children(*group, stream);
  bool any_lagging = false;
  for (auto& [peer, child] : stream.children) watch_slow_child(peer, child);
  const bool bottleneck = is_bottleneck(*group, id, stream);
  for (auto& [peer, child] : stream.children) {
    review_child(*group, id, peer, child, bottleneck);
    if (child.is_lagging()) any_lagging = true;
  }
  release(*group, id, stream);
  return any_lagging || !stream.marks.empty() ||
         core_.now() < stream.active_at + core_.config.flow.period;
}

void FlowControl::tick() {
  const MonoTime now = core_.now();
  if (now < review_at_) return;
  for (auto stream = streams_.begin(); stream != streams_.end();) {
    const bool is_needed = review(stream->first, stream->second);
    stream = is_needed ? std::next(stream) : streams_.erase(stream);
  }
  std::erase_if(links_, [&](const auto& link) {
    return streams_.empty() || !table_.neighbors.contains(link.first);
  });
  std::erase_if(backlogged_, [&](PeerRef child) {
    return streams_.empty() || core_.pastry.backlog(child) < shared_backlog_min(core_.config);
  });
  review_at_ = streams_.empty() ? never : now + review_interval();
}

bool FlowControl::has_lagging_child(const Id& id) const {
  const Stream* stream = find_mapped(streams_, id);
  return stream && std::ranges::any_of(stream->children, [](const auto& child) {
           return child.second.is_lagging() || child.second.slow;
         });
}

std::vector<SlowConsumer> FlowControl::slow_consumers(const Id& id) const {
  std::vector<SlowConsumer> slow = core_.events.slow_subscribers(id);
  const Group* group = table_.find(id);
  const bool planned = group && group->has_plans;
  if (const auto stream = streams_.find(id); stream != streams_.end()) {
    for (const auto& [peer, child] : stream->second.children) {
      // In a plan, the links to a few children carry the whole group's data.
      const bool limiting = !planned && child.owes_mark() && core_.pastry.backlog(peer) != 0;
      if (!child.is_lagging() && !limiting) continue;
      std::string name = "link to " + core_.env.peers()[peer].name;
      if (name.size() > wire::limit::name) name = core_.env.peers()[peer].name;
      slow.push_back({std::move(name), child.is_lagging()});
    }
  }
  slow.resize(std::min(slow.size(), wire::limit::slow_consumers));
  return slow;
}

}  // namespace canopy::scribe
