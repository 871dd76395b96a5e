// The timers of Sender: probes, silent peers, slow links, and forgetting what is idle. Time is
// counted in ticks, so that a pause of this process is not blamed on a peer.
#include <algorithm>

#include "overlay/channel/sender.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/receiver_rules.hpp"

namespace canopy::channel {
namespace {

constexpr int ticks_per_heartbeat = scribe::ReceiverHealth::ticks_per_heartbeat;
constexpr scribe::ReceiverHealth::SilenceLimits channel_silence_limits{
    .usual = 3 * ticks_per_heartbeat, .on_live_link = 30 * ticks_per_heartbeat};
// A peer counts as refusing connections after more failures than this without a receipt.
constexpr unsigned link_failures_max = 2;
// Idle channels and destinations are forgotten after this time.
constexpr unsigned idle_ticks_max = 10 * ticks_per_heartbeat;
// The count of a destination's losses is kept for this long while its peer is down.
constexpr unsigned loss_ticks_max = 3600 * ticks_per_heartbeat;
// One probe asks about at most this many members.
constexpr int asked_members_max = 1024;

}  // namespace

void Sender::start_ticks() {
  if (tick_at_ == never) tick_at_ = host_.env.wake_after(host_.heartbeat() / ticks_per_heartbeat);
}

void Sender::measure(Remote& receiver) {
  if (receiver.peer == host_.self()) return;
  const wire::LinkStatus link = host_.pastry.link_status(receiver.peer);
  const PeerTable& peers = host_.env.peers();
  // Until the peer has answered, there may be no link, and the addresses show where it is.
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
  receiver.health.suspect();
  // Only these two failures suggest that the process has ended. Others show an outage.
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
    returned.push_back(copy);
    returned.back().in_doubt |= is_sent;
    return true;
  };
  for (auto& entry : receiver.channels) {
    Channel& channel = entry.second;
    const auto unsent = channel.copies.begin() + static_cast<std::ptrdiff_t>(channel.sent);
    for (auto sent = channel.copies.begin(); sent != unsent; ++sent) {
      if (!takes(*sent, true)) continue;
      sent->pending = nullptr;
      if (sent->kept) receiver.kept -= sent->count;
      sent->kept = false;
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
  for (auto& [id, destination] : receiver.destinations) {
    while (!destination.waiting.empty()) {
      if (!takes(destination.waiting.front(), false)) break;
      release(destination.waiting.pop());
    }
  }
  owner_.on_returned(std::move(returned));
}

// Publishes stop waiting for a peer that was answering until now. Jobs that must not run twice may
// still find another member if they have not been sent. The remaining copies are kept.
void Sender::mark_overdue(Remote& receiver) {
  receiver.health.worsen_to(Stage::overdue);
  give_up(receiver, [](const Copy& copy, bool is_sent) {
    return !is_sent && copy.destination->work == Destination::Work::at_most_once && !copy.has_key();
  });
  keep_copies(receiver);
}

// Returns all of the peer's copies to the owner. The peer has none for as long as it is down.
void Sender::mark_down(Remote& receiver) {
  receiver.health.worsen_to(Stage::down);
  // Taking back the common channel also takes the copies that wait for it, so it must exist.
  channel_of(receiver, true, 0);
  for (auto& [key, channel] : receiver.channels) {
    for (std::size_t index = 0; index < channel.sent; ++index)
      channel.copies[index].in_doubt = true;
    take_back(channel);
  }
}

// Keeps the copies that publishes are no longer to wait for.
void Sender::keep_copies(Remote& receiver) {
  if (!owner_.may_keep()) return;
  const auto keep_unless_awaited = [&](Copy& copy) {
    if (receiver.health.is_overdue() || copy.destination->is_passed_over()) keep(copy);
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

// Every other peer takes part in the comparison, but only one whose routes may drop becomes late.
void Sender::find_late_peers() {
  const MonoTime now = host_.env.now();
  scribe::ReceiverPace pace(now);
  for (auto& [peer, receiver] : receivers_) {
    receiver.delay = {};
    for (const auto& [key, channel] : receiver.channels) {
      const auto slowness = [now](const scribe::DelayProbe& probe) {
        return std::pair(probe.is_waiting(), probe.delay(now));
      };
      if (slowness(channel.delay) > slowness(receiver.delay)) receiver.delay = channel.delay;
    }
    if (peer != host_.self()) pace.add(receiver.delay, receiver.remote);
  }
  for (auto& [peer, receiver] : receivers_) {
    const bool matters = receiver.may_drop || receiver.has_new_routes;
    if (!matters || peer == host_.self()) continue;
    const bool is_waiting = receiver.delay.is_waiting() && !receiver.health.is_suspected();
    if (is_waiting) check_at_ = now + check_interval;
    if (pace.is_late(receiver.delay, receiver.remote, host_.pastry.link_status(peer).round_trip)) {
      const bool was_late = receiver.late;
      receiver.late = true;
      receiver.late_at = now;
      if (!was_late && receiver.may_drop) pass_over_routes(receiver);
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

// Asks a late peer, with an urgent probe, whether its routes drop. A route's first receipt would
// tell that too, but has to wait for the link's backlog.
void Sender::ask_for_policies(Remote& receiver) {
  receiver.has_new_routes = false;
  interest::pb::Frame frame = frame_of(channel_of(receiver, true, 0));
  interest::pb::Delivery& probe = *frame.mutable_delivery();
  // The probe overtakes the channel's frames, and must not make them look lost.
  probe.set_first(probe.oldest());
  for (const auto& [id, destination] : receiver.destinations) {
    if (probe.asked_size() == asked_members_max) break;
    if (destination.route && !destination.drops && destination.unconfirmed != 0)
      probe.add_asked(id);
  }
  if (probe.asked_size() != 0) host_.send(receiver.peer, frame, {}, true);
}

// Finds the peers that are late or overdue. It runs more often than ticks do.
void Sender::check_receipts() {
  check_at_ = never;
  find_late_peers();
  for (auto& [peer, receiver] : receivers_) {
    if (receiver.health.is_overdue() || receiver.bytes == 0 || peer == host_.self()) continue;
    std::size_t bytes = 0;
    bool is_carried = false;
    for (const auto& [key, channel] : receiver.channels) {
      bytes += channel.sent_bytes;
      is_carried |= channel.sent != 0 && channel.copies.front().place.load != 0;
    }
    // A carried frame is confirmed only when the relays have brought its load, which takes longer.
    if (bytes == 0 || is_carried) continue;
    const Duration allowed = scribe::receipt_time(host_.pastry.link_status(peer).round_trip, bytes);
    const Duration waited = check_interval * receiver.unanswered_checks;
    ++receiver.unanswered_checks;
    if (waited > allowed) {
      mark_overdue(receiver);
    } else {
      check_at_ = host_.env.now() + check_interval;
    }
  }
}

// A destination that is not ready is remembered while the table lists it. Otherwise
// destination_of() would create it again as a ready one.
bool Sender::may_forget(const Destination& destination, bool is_ready) const {
  if (destination.unconfirmed != 0 || destination.has_turn) return false;
  const Remote& receiver = destination.receiver;
  return is_ready ? destination.idle_ticks >= idle_ticks_max
                  : !table_.contains(receiver.peer, destination.member);
}

// Forgets unused destinations, and asks for the state of those that are not ready. Returns whether
// an answer is needed.
bool Sender::review_destinations(Remote& receiver) {
  bool awaits_answer = false;
  std::vector<interest::pb::Frame> probes;
  for (auto next = receiver.destinations.begin(); next != receiver.destinations.end();) {
    Destination& destination = (next++)->second;
    const bool is_ready = destination.room != 0 &&
                          destination.state == Destination::State::active &&
                          !destination.losses.may_have_missed() && !destination.is_suspected();
    ++destination.idle_ticks;
    if (may_forget(destination, is_ready)) {
      // A NATS client is disconnected only for a counted loss, so the count outlasts a long outage.
      const bool keeps_count = destination.losses.has_certain_loss() && !destination.is_gone() &&
                               receiver.health.is_down() &&
                               destination.idle_ticks < loss_ticks_max &&
                               !host_.env.peers().is_superseded(receiver.peer);
      if (keeps_count) continue;
      destinations_.erase({receiver.peer.index(), destination.member});
      receiver.destinations.erase(std::uint64_t{destination.member});
      continue;
    }
    if (is_ready) {
      give_turn(destination);  // The receipt that would have given it a turn may be lost.
      continue;
    }
    awaits_answer |= !destination.is_gone() || destination.unconfirmed != 0;
    const int probe_interval =
        destination.is_gone() || receiver.health.is_down() ? ticks_per_heartbeat : 2;
    if (ticks_ % probe_interval != 0) continue;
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

// Does the work of one tick for a peer. Returns false if the peer can be forgotten.
bool Sender::review(Remote& receiver) {
  // A full worker may stay so for long, so the jobs that have not left may go to another member.
  const auto is_stuck = [](const Destination& to) {
    return to.is_worker() && to.room == 0 && to.unconfirmed != 0;
  };
  if (std::ranges::any_of(receiver.destinations, [&](auto& one) { return is_stuck(one.second); })) {
    give_up(receiver, [&](const Copy& copy, bool is_sent) {
      return !is_sent && is_stuck(*copy.destination) && !copy.has_key();
    });
    unblock(receiver);
  }
  bool awaits_answer = review_destinations(receiver);
  bool congested = false;
  for (auto next = receiver.channels.begin(); next != receiver.channels.end();) {
    const auto entry = next++;
    Channel& channel = entry->second;
    if (channel.copies.empty()) {
      ++channel.idle_ticks;
      if (channel.idle_ticks >= idle_ticks_max && !channel.due && !channel.blocked)
        receiver.channels.erase(entry);
      continue;
    }
    awaits_answer = true;
    congested |= channel.sent_bytes >= window_min / 2;
    // A probe reveals a lost frame, and replaces a lost receipt.
    ++channel.quiet_ticks;
    if (channel.quiet_ticks == 2 || channel.quiet_ticks % ticks_per_heartbeat == 0)
      send_(receiver.peer, frame_of(channel), {});
  }
  if (awaits_answer) note_silence(receiver);
  review_congestion(receiver, congested && !carrier_.paces(receiver.peer) &&
                                  !host_.scribe.crowding().excuses(receiver.peer));
  measure(receiver);
  return !receiver.destinations.empty() ||
         std::ranges::any_of(receiver.channels, [](const auto& one) { return one.second.due; });
}

// Counts a tick in which the peer owes an answer, and moves the peer to the stage that it has
// reached.
void Sender::note_silence(Remote& receiver) {
  const PeerRef peer = receiver.peer;
  scribe::ReceiverHealth& health = receiver.health;
  health.count_quiet_tick();
  if (health.quiet_ticks() < ticks_per_heartbeat) return;
  // A peer that is still receiving a large message has nothing to confirm, but answers Pastry's
  // probes. Those answers show that its link is alive.
  const wire::LinkProgress link = host_.pastry.link_progress(peer);
  const bool transferring = link.delivered < link.committed || host_.pastry.backlog(peer) != 0;
  if (transferring && health.quiet_ticks() % ticks_per_heartbeat == 0) host_.pastry.suspect(peer);
  const Duration silence_max =
      5 * host_.heartbeat() / 2 + host_.pastry.round_trips().for_answer(peer);
  const bool is_heard = link.received_at > host_.env.now() - silence_max;
  if (health.quiet_ticks() > ticks_per_heartbeat) health.suspect();
  if (health.is_down()) return;

  const bool is_silent =
      health.is_quiet_for_too_long(channel_silence_limits, [is_heard] { return is_heard; });
  // A peer that refuses connections need not be waited for, unless its work might run twice.
  const auto repeats = [](const auto& one) { return one.second.repeats(); };
  const bool refuses = receiver.link_failures > link_failures_max &&
                       (is_silent || std::ranges::none_of(receiver.destinations, repeats));
  // A firewall can refuse connections too, so the messages of subscribers are still kept.
  const auto subscribes = [](const auto& one) { return one.second.route; };
  const bool has_ended = refuses && (host_.env.peers().is_superseded(peer) || !owner_.may_keep() ||
                                     std::ranges::none_of(receiver.destinations, subscribes));
  const bool has_expired = health.quiet_time(host_.heartbeat()) > host_.config.retention;
  if (has_ended || (is_silent && (has_expired || !owner_.may_keep()))) {
    mark_down(receiver);
    return;
  }

  const bool was_answering = !health.is_overdue();
  const bool falls_silent = is_silent && !health.is_silent();
  // The stage changes first, so that the owner does not give repeatable jobs back to this peer.
  if (falls_silent) health.worsen_to(Stage::silent);
  if (falls_silent && was_answering) falling_silent_ = &receiver;
  if (refuses) give_up(receiver, [](const Copy& copy, bool) { return !copy.destination->route; });
  if (falls_silent)
    give_up(receiver, [](const Copy& copy, bool) { return copy.destination->repeats(); });
  falling_silent_ = nullptr;
  if (was_answering && (falls_silent || refuses || (health.is_suspected() && !is_heard))) {
    mark_overdue(receiver);
  } else if (falls_silent) {
    keep_copies(receiver);  // Now the publishes that count members stop waiting too.
  }
}

// As in a tree, publishers do not wait for a link that is below the minimum rate while others keep
// up.
void Sender::review_congestion(Remote& receiver, bool congested) {
  scribe::ReceiverHealth& health = receiver.health;
  // A peer that has stopped has an outage, and its copies are kept if there is room for them.
  const bool has_stopped =
      health.confirmed_bytes() == 0 || health.quiet_ticks() > ticks_per_heartbeat;
  if (!congested || (has_stopped && owner_.may_keep())) {
    health.end_congestion();
    return;
  }
  std::size_t largest = 0;
  for (const auto& [key, channel] : receiver.channels)
    if (channel.sent != 0) largest = std::max(largest, channel.copies.front().size);
  health.count_congested_tick();
  health.judge_average_rate(host_.config.flow, host_.heartbeat(), largest);
  if (health.is_slow()) shed(receiver);
}

// Drops the copies for a slow peer's routes that hold up messages which others have had. The routes
// are told of the loss. Nothing is dropped if most links are congested together, because this
// peer's own link is then the limit.
void Sender::shed(Remote& receiver) {
  const auto is_congested = [](const auto& entry) {
    return entry.second.health.congested_ticks() > ticks_per_heartbeat;
  };
  if (2 * std::ranges::count_if(receivers_, is_congested) > std::ssize(receivers_)) return;
  give_up(receiver, [](const Copy& copy, bool) {
    const Destination& to = *copy.destination;
    return to.route && !to.is_passed_over() && copy.pending->items[copy.item].wanted;
  });
}

bool Sender::tick() {
  const bool is_due = host_.env.now() >= tick_at_;
  if (is_due) {
    ++ticks_;
    for (auto next = receivers_.begin(); next != receivers_.end();) {
      const bool is_needed = review(next->second);
      next = is_needed ? std::next(next) : receivers_.erase(next);
    }
    tick_at_ = never;
    if (!receivers_.empty()) start_ticks();
  }
  if (host_.env.now() >= check_at_) check_receipts();
  host_.env.wake_at(std::min(tick_at_, check_at_));
  return is_due;
}

}  // namespace canopy::channel
