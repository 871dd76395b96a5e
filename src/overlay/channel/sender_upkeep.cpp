// The timers of Sender: probes, silent peers, slow links, and forgetting what is idle. Time is
// counted in ticks, so that a pause of this process is not blamed on a peer.
#include <algorithm>

#include "overlay/channel/sender.hpp"

namespace canopy::channel {
namespace {

constexpr int ticks_per_heartbeat = 4;
// How long a peer may leave its channels unanswered; longer while anything else arrives from it.
constexpr unsigned silent_ticks_max = 3 * ticks_per_heartbeat;
constexpr unsigned slow_link_ticks_max = 30 * ticks_per_heartbeat;
constexpr unsigned idle_ticks_max = 10 * ticks_per_heartbeat;
constexpr int asked_members_max = 1024;  // in one probe

}  // namespace

void Sender::start_ticks() {
  if (tick_at_ == never) tick_at_ = host_.env.wake_after(host_.heartbeat() / ticks_per_heartbeat);
}

void Sender::measure(Remote& receiver) {
  if (receiver.peer == host_.self()) return;
  const wire::LinkStatus link = host_.pastry.link_status(receiver.peer);
  // Until there is a link, the addresses tell.
  const auto host_of = [this](PeerRef peer) {
    const auto& addresses = host_.env.peers()[peer].addresses;
    return addresses.empty() ? std::string() : addresses.front().host;
  };
  receiver.remote = link.remote || host_.config.relay == RelayPolicy::always ||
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
  found->second.suspected = true;
  ++found->second.link_failures;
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
  review_congestion(receiver, congested);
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
  const unsigned limit =
      link.received_at > host_.env.now() - silence_max ? slow_link_ticks_max : silent_ticks_max;
  if (receiver.silent_ticks > ticks_per_heartbeat) receiver.suspected = true;
  // Routes need not wait for a peer that refuses connections. Work does, because it might run
  // twice.
  const auto has_work = [](const auto& one) { return !one.second.queue.empty(); };
  const bool has_ended =
      receiver.link_failures > 2 && std::ranges::none_of(receiver.destinations, has_work);
  if ((receiver.silent_ticks <= limit && !has_ended) || std::exchange(receiver.down, true)) return;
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
  if (!congested ||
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
  std::vector<Copy> dropped;
  const auto give_up = [&](const Copy& copy) {
    if (!copy.pending || !copy.destination->route || !copy.pending->items[copy.item].wanted)
      return false;
    dropped.push_back(copy);
    return true;
  };
  for (auto& entry : receiver.channels) {
    Channel& channel = entry.second;
    const auto unsent = channel.copies.begin() + static_cast<std::ptrdiff_t>(channel.sent);
    for (auto sent = channel.copies.begin(); sent != unsent; ++sent)
      if (give_up(*sent)) sent->pending = nullptr;
    const auto drop = [&](const Copy& copy) {
      if (!give_up(copy)) return false;
      release(copy);
      channel.bytes -= copy.cost();
      if (channel.is_common()) --copy.destination->charged;
      return true;
    };
    channel.copies.erase(std::remove_if(unsent, channel.copies.end(), drop), channel.copies.end());
  }
  for (auto& [id, destination] : receiver.destinations)
    while (!destination.waiting.empty() && give_up(destination.waiting.front()))
      release(destination.waiting.pop());
  owner_.on_returned(std::move(dropped));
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
  host_.env.wake_at(tick_at_);
  return is_due;
}

void Sender::collect_peers(std::vector<PeerRef>& in_use) const {
  carriers_.collect_peers(in_use);
  for (const auto& [peer, receiver] : receivers_) in_use.push_back(peer);
}

}  // namespace canopy::channel
