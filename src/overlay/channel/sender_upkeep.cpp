// The timers of Sender: probes, silent peers, slow links, and forgetting what is idle. Time is
// counted in ticks, so that a pause of this process is not blamed on a peer.
#include <algorithm>

#include "overlay/channel/sender.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/receiver_rules.hpp"

namespace canopy::channel {
namespace {

constexpr int ticks_per_heartbeat = 4;
// How long a peer may leave its channels unanswered; longer while anything else arrives from it.
constexpr unsigned silent_ticks_max = 3 * ticks_per_heartbeat;
constexpr unsigned slow_link_ticks_max = 30 * ticks_per_heartbeat;
constexpr unsigned idle_ticks_max = 10 * ticks_per_heartbeat;
constexpr int asked_members_max = 1024;  // in one probe

constexpr unsigned loss_ticks_max = 3600 * ticks_per_heartbeat;

}  // namespace

void Sender::start_ticks() {
  if (tick_at_ == never) tick_at_ = host_.env.wake_after(host_.heartbeat() / ticks_per_heartbeat);
}

void Sender::measure(Remote& receiver) {
  if (receiver.peer == host_.self()) return;
  const wire::LinkStatus link = host_.pastry.link_status(receiver.peer);
  const PeerTable& peers = host_.env.peers();
  // Until there is a link, the addresses tell.
  const auto host_of = [&](PeerRef peer) {
    const auto& addresses = peers[peer].addresses;
    return addresses.empty() ? std::string() : addresses.front().host;
  };
  receiver.remote =
      scribe::is_remote(host_.config, link, peers[host_.self()], peers[receiver.peer]) ||
      (!receiver.has_answered && host_of(receiver.peer) != host_of(host_.self()));
  has_used_network_ |= receiver.remote;
  Duration round_trip = link.round_trip;
  if (round_trip == Duration::zero())
    round_trip = host_.pastry.round_trip(receiver.peer).value_or(Duration::zero());
  receiver.distant = round_trip >= wire::distant_round_trip;
}

void Sender::unreachable(PeerRef peer) {
  const auto found = receivers_.find(peer);
  if (found == receivers_.end()) return;
  Remote& receiver = found->second;
  receiver.suspected = true;
  // Other failures show an outage, and not that the process has ended.
  if (host_.env.peers().is_superseded(peer) || host_.env.link_status(peer).refused)
    ++receiver.link_failures;
}

// Takes the selected copies away from their channels without starting a new attempt, so that the
// others cannot arrive twice. The predicate is told whether the copy has been sent.
template <class Predicate>
void Sender::give_up(Remote& receiver, const Predicate& selects) {
  std::vector<Copy> returned;
  const auto takes = [&](const Copy& copy, bool is_sent) {
    if (!copy.pending || !selects(copy, is_sent)) return false;
    returned.emplace_back(copy).in_doubt |= is_sent;
    return true;
  };
  for (auto& entry : receiver.channels) {
    Channel& channel = entry.second;
    const auto unsent = channel.copies.begin() + static_cast<std::ptrdiff_t>(channel.sent);
    for (auto sent = channel.copies.begin(); sent != unsent; ++sent) {
      if (!takes(*sent, true)) continue;
      sent->pending = nullptr;
      if (std::exchange(sent->kept, false)) --receiver.kept;
    }
    const auto drop = [&](const Copy& copy) {
      if (!takes(copy, false)) return false;
      release(copy);
      channel.bytes -= copy.cost();
      if (channel.is_common()) --copy.destination->charged;
      return true;
    };
    channel.copies.erase(std::remove_if(unsent, channel.copies.end(), drop), channel.copies.end());
  }
  for (auto& [id, destination] : receiver.destinations)
    while (!destination.waiting.empty() && takes(destination.waiting.front(), false))
      release(destination.waiting.pop());
  owner_.on_returned(std::move(returned));
}

// Work that has not left may find another member. The rest is kept.
void Sender::pass_over(Remote& receiver) {
  if (!std::exchange(receiver.overdue, true)) {
    give_up(receiver, [](const Copy& copy, bool is_sent) {
      const Destination& to = *copy.destination;
      return !is_sent && to.worker && !to.repeats && copy.entry().number == 0;
    });
  }
  keep_copies(receiver);
}

// Keeps the copies that publishes no longer wait for.
void Sender::keep_copies(Remote& receiver) {
  if (!owner_.may_keep()) return;
  const auto keep_unless_awaited = [&](Copy& copy) {
    if (receiver.overdue || copy.destination->is_passed_over()) keep(copy);
  };
  for (auto& [key, channel] : receiver.channels)
    for (Copy& copy : channel.copies) keep_unless_awaited(copy);
  for (auto& [id, destination] : receiver.destinations) {
    for (std::size_t left = destination.waiting.size(); left > 0; --left) {
      Copy copy = destination.waiting.pop();
      keep_unless_awaited(copy);
      destination.waiting.push(copy);
    }
  }
}

void Sender::find_late_peers() {
  const MonoTime now = host_.env.now();
  scribe::ReceiverPace pace(now);
  for (auto& [peer, receiver] : receivers_) {
    receiver.probe = {};
    for (const auto& [key, channel] : receiver.channels) {
      const auto slowness = [now](const scribe::DelayProbe& probe) {
        return std::pair(probe.is_waiting(), probe.delay(now));
      };
      if (slowness(channel.probe) > slowness(receiver.probe)) receiver.probe = channel.probe;
    }
    if (peer != host_.self()) pace.add(receiver.probe, receiver.remote);
  }
  for (auto& [peer, receiver] : receivers_) {
    const bool matters = receiver.may_drop || receiver.has_new_routes;
    if (!matters || peer == host_.self()) continue;
    const bool is_waiting = receiver.probe.is_waiting() && !receiver.suspected;
    if (is_waiting) check_at_ = now + check_interval;
    if (pace.is_late(receiver.probe, receiver.remote, host_.pastry.link_status(peer).round_trip)) {
      receiver.late_at = now;
      if (!std::exchange(receiver.late, true) && receiver.may_drop) pass_over_routes(receiver);
      if (is_waiting && receiver.has_new_routes) ask_for_policies(receiver);
    } else if (now >= receiver.late_at + host_.config.flow.recovery_time) {
      receiver.late = false;
    }
  }
}

void Sender::pass_over_routes(Remote& receiver) {
  carrier_.exclude(receiver.peer);
  keep_copies(receiver);
}

// A route's first receipt would tell whether it drops, but has to wait for the link's backlog.
void Sender::ask_for_policies(Remote& receiver) {
  receiver.has_new_routes = false;
  interest::pb::Frame frame = frame_of(channel_of(receiver, true, 0));
  interest::pb::Delivery& probe = *frame.mutable_delivery();
  // It overtakes the channel's frames, and must not look like the end of a gap.
  probe.set_first(probe.oldest());
  for (const auto& [id, destination] : receiver.destinations) {
    if (probe.asked_size() == asked_members_max) break;
    if (destination.route && !destination.drops && destination.unconfirmed != 0)
      probe.add_asked(id);
  }
  if (probe.asked_size() != 0) host_.send(receiver.peer, frame, {}, true);
}

// A frame that refers to a carrier is confirmed only when the relays have brought its body.
void Sender::check_receipts() {
  check_at_ = never;
  find_late_peers();
  for (auto& [peer, receiver] : receivers_) {
    if (receiver.overdue || receiver.bytes == 0 || peer == host_.self()) continue;
    std::size_t bytes = 0;
    bool is_carried = false;
    for (const auto& [key, channel] : receiver.channels) {
      bytes += channel.sent_bytes;
      is_carried |= channel.sent != 0 && channel.copies.front().place.load != 0;
    }
    if (bytes == 0 || is_carried) continue;
    const Duration allowed = scribe::receipt_time(host_.pastry.link_status(peer).round_trip, bytes);
    if (check_interval * receiver.late_checks++ > allowed) {
      pass_over(receiver);
    } else {
      check_at_ = host_.env.now() + check_interval;
    }
  }
}

// Asks for the state of the destinations that are not ready. Returns whether an answer is needed.
bool Sender::review_destinations(Remote& receiver) {
  bool awaits_answer = false;
  std::vector<interest::pb::Frame> probes;
  for (auto next = receiver.destinations.begin(); next != receiver.destinations.end();) {
    Destination& destination = (next++)->second;
    const bool is_ready = destination.room != 0 && !destination.lagging && !destination.gone &&
                          !destination.missed && !receiver.suspected;
    ++destination.idle_ticks;
    if (destination.unconfirmed == 0 && !destination.has_turn &&
        (is_ready ? destination.idle_ticks >= idle_ticks_max
                  : !table_.contains(receiver.peer, destination.member))) {
      // A NATS client is disconnected only for a counted loss, so the count outlasts a long outage.
      if (destination.dropped != 0 && !destination.gone && receiver.down &&
          destination.idle_ticks < loss_ticks_max &&
          !host_.env.peers().is_superseded(receiver.peer))
        continue;
      destinations_.erase({receiver.peer.index(), destination.member});
      receiver.destinations.erase(std::uint64_t{destination.member});
      continue;
    }
    // The receipt that would have given it a turn may be lost.
    if (is_ready) give_turn(destination);
    if (is_ready) continue;
    // A member that has gone is still asked, because one with an identity may return under its id.
    awaits_answer |= !destination.gone || destination.unconfirmed != 0;
    if (ticks_ % (destination.gone || receiver.down ? ticks_per_heartbeat : 2) != 0) continue;
    if (!destination.shared) {
      send_(receiver.peer, frame_of(channel_of(receiver, false, destination.member)), {});
      continue;
    }
    if (probes.empty() || probes.back().delivery().asked_size() == asked_members_max)
      probes.push_back(frame_of(channel_of(receiver, true, 0)));
    probes.back().mutable_delivery()->add_asked(destination.member);
  }
  for (const interest::pb::Frame& probe : probes) send_(receiver.peer, probe, {});
  return awaits_answer;
}

// Returns false if the receiver can be forgotten.
bool Sender::review(Remote& receiver) {
  // A full worker may stay so for long, so the jobs that have not left may go to another member.
  const auto is_stuck = [](const Destination& to) {
    return to.worker && to.room == 0 && to.unconfirmed != 0;
  };
  if (std::ranges::any_of(receiver.destinations, [&](auto& one) { return is_stuck(one.second); })) {
    give_up(receiver, [&](const Copy& copy, bool is_sent) {
      return !is_sent && is_stuck(*copy.destination) && copy.entry().number == 0;
    });
    unblock(receiver);
  }
  bool awaits_answer = review_destinations(receiver);
  bool congested = false;
  for (auto next = receiver.channels.begin(); next != receiver.channels.end();) {
    const auto entry = next++;
    Channel& channel = entry->second;
    if (channel.copies.empty()) {
      if (++channel.idle_ticks >= idle_ticks_max && !channel.due && !channel.blocked)
        receiver.channels.erase(entry);
      continue;
    }
    awaits_answer = true;
    congested |= channel.sent_bytes >= window_min / 2;
    if (++channel.silent_ticks == 2 || channel.silent_ticks % ticks_per_heartbeat == 0)
      send_(receiver.peer, frame_of(channel), {});
  }
  if (awaits_answer) note_silence(receiver);
  review_congestion(receiver, congested && !carrier_.paces(receiver.peer) &&
                                  !host_.scribe.crowding().excuses(receiver.peer));
  measure(receiver);
  return !receiver.destinations.empty() ||
         std::ranges::any_of(receiver.channels, [](const auto& one) { return one.second.due; });
}

void Sender::note_silence(Remote& receiver) {
  const PeerRef peer = receiver.peer;
  if (++receiver.silent_ticks < ticks_per_heartbeat) return;
  // A peer that is still receiving a large message has nothing to confirm, but answers probes.
  const wire::LinkProgress link = host_.pastry.link_progress(peer);
  const bool transferring = link.delivered < link.committed || host_.pastry.backlog(peer) != 0;
  if (transferring && receiver.silent_ticks % ticks_per_heartbeat == 0) host_.pastry.suspect(peer);
  const Duration silence_max =
      5 * host_.heartbeat() / 2 + host_.pastry.round_trips().for_answer(peer);
  const bool is_heard = link.received_at > host_.env.now() - silence_max;
  if (receiver.silent_ticks > ticks_per_heartbeat) receiver.suspected = true;
  const bool is_silent =
      receiver.silent_ticks > (is_heard ? slow_link_ticks_max : silent_ticks_max);
  // A peer that refuses connections need not be waited for, unless its work might run twice.
  const auto repeats = [](const auto& one) { return one.second.repeats; };
  const bool refuses = receiver.link_failures > 2 &&
                       (is_silent || std::ranges::none_of(receiver.destinations, repeats));
  // A firewall can refuse connections too, so the messages of subscribers are still kept.
  const auto subscribes = [](const auto& one) { return one.second.route; };
  const bool has_ended = refuses && (host_.env.peers().is_superseded(peer) || !owner_.may_keep() ||
                                     std::ranges::none_of(receiver.destinations, subscribes));
  const bool has_expired =
      receiver.silent_ticks * host_.heartbeat() / ticks_per_heartbeat > host_.config.retention;
  const bool falls_silent = is_silent && !std::exchange(receiver.silent, true);
  if (receiver.down) return;
  if (!has_ended && !(is_silent && (has_expired || !owner_.may_keep()))) {
    if (refuses) give_up(receiver, [](const Copy& copy, bool) { return !copy.destination->route; });
    if (falls_silent)
      give_up(receiver, [](const Copy& copy, bool) { return copy.destination->repeats; });
    if (falls_silent || (!receiver.overdue && (refuses || (receiver.suspected && !is_heard))))
      pass_over(receiver);
    return;
  }
  receiver.down = true;
  channel_of(receiver, true, 0);  // destinations may be waiting for it
  for (auto& [key, channel] : receiver.channels) {
    for (std::size_t index = 0; index < channel.sent; ++index)
      channel.copies[index].in_doubt = true;
    take_back(channel);
  }
}

// As in a tree, publishers do not wait for a link that is below the minimum rate while others keep
// up.
void Sender::review_congestion(Remote& receiver, bool congested) {
  const FlowOptions& flow = host_.config.flow;
  const Duration elapsed = ++receiver.congested_ticks * host_.heartbeat() / ticks_per_heartbeat;
  const auto periods =
      static_cast<std::size_t>(elapsed / std::max<Duration>(flow.period, Duration(1)));
  const bool has_stopped = owner_.may_keep() && (receiver.confirmed_bytes == 0 ||
                                                 receiver.silent_ticks > ticks_per_heartbeat);
  if (!congested || has_stopped ||
      receiver.confirmed_bytes >= std::max<std::size_t>(periods, 1) * flow.min_bytes) {
    receiver.congested_ticks = 0;
    receiver.confirmed_bytes = 0;
    return;
  }
  // A large message is confirmed only when all of it has arrived.
  std::size_t largest = 0;
  for (const auto& [key, channel] : receiver.channels)
    if (channel.sent != 0) largest = std::max(largest, channel.copies.front().size);
  if (receiver.confirmed_bytes + largest + flow.min_bytes <= periods * flow.min_bytes)
    shed(receiver);
}

// Its routes are told of a loss, and no longer hold up the messages that others have had. If most
// links are slow together, this peer's own is the limit.
void Sender::shed(Remote& receiver) {
  const auto is_slow = [](const auto& entry) {
    return entry.second.congested_ticks > ticks_per_heartbeat;
  };
  if (2 * std::ranges::count_if(receivers_, is_slow) > std::ssize(receivers_)) return;
  give_up(receiver, [](const Copy& copy, bool) {
    const Destination& to = *copy.destination;
    return to.route && !to.is_passed_over() && copy.pending->items[copy.item].wanted;
  });
}

bool Sender::tick() {
  const bool is_due = host_.env.now() >= tick_at_;
  if (is_due) {
    ++ticks_;
    for (auto next = receivers_.begin(); next != receivers_.end();)
      next = review(next->second) ? std::next(next) : receivers_.erase(next);
    tick_at_ = never;
    if (!receivers_.empty()) start_ticks();
  }
  if (host_.env.now() >= check_at_) check_receipts();
  host_.env.wake_at(std::min(tick_at_, check_at_));
  return is_due;
}

}  // namespace canopy::channel
