// The timers of Channels: probes, silent peers, slow links, and forgetting what is idle. Time is
// counted in ticks, so that a pause of this process is not blamed on a peer.
#include <algorithm>

#include "overlay/pattern/channels.hpp"

namespace canopy::pattern {
namespace {

constexpr int ticks_per_heartbeat = 4;
// How long a peer may leave its channels unanswered; longer while anything else arrives from it.
constexpr unsigned silent_ticks_max = 3 * ticks_per_heartbeat;
constexpr unsigned slow_link_ticks_max = 30 * ticks_per_heartbeat;
constexpr unsigned idle_ticks_max = 10 * ticks_per_heartbeat;
constexpr int asked_members_max = 1024;  // in one probe

}  // namespace

void Channels::start_ticks() {
  if (tick_at_ == never) tick_at_ = host_.env.wake_after(host_.heartbeat() / ticks_per_heartbeat);
}

void Channels::measure(Receiver& receiver) {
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

void Channels::unreachable(PeerRef peer) {
  const auto found = receivers_.find(peer);
  if (found == receivers_.end()) return;
  found->second.suspected = true;
  ++found->second.link_failures;
}

// Asks for the state of the outlets that are not ready. Returns whether an answer is needed.
bool Channels::review_outlets(Receiver& receiver) {
  bool awaits_answer = false;
  std::vector<interest::Frame> probes;
  for (auto next = receiver.outlets.begin(); next != receiver.outlets.end();) {
    Outlet& outlet = (next++)->second;
    const bool is_ready = outlet.room != 0 && !outlet.lagging && !outlet.gone && !outlet.missed &&
                          !receiver.suspected;
    ++outlet.idle_ticks;
    if (outlet.unconfirmed == 0 && !outlet.has_turn &&
        (is_ready ? outlet.idle_ticks >= idle_ticks_max
                  : !table_.contains(receiver.peer, outlet.member))) {
      outlets_.erase({receiver.peer.index(), outlet.member});
      receiver.outlets.erase(std::uint64_t{outlet.member});
      continue;
    }
    // The receipt that would have given it a turn may be lost.
    if (is_ready) give_turn(outlet);
    if (is_ready) continue;
    // A member that has gone is still asked, because one with an identity may return under its id.
    awaits_answer |= !outlet.gone || outlet.unconfirmed != 0;
    if (ticks_ % (outlet.gone || receiver.down ? ticks_per_heartbeat : 2) != 0) continue;
    if (!outlet.shared) {
      send_(receiver.peer, frame_of(channel_of(receiver, false, outlet.member)), {});
      continue;
    }
    if (probes.empty() || probes.back().delivery().asked_size() == asked_members_max)
      probes.push_back(frame_of(channel_of(receiver, true, 0)));
    probes.back().mutable_delivery()->add_asked(outlet.member);
  }
  for (const interest::Frame& probe : probes) send_(receiver.peer, probe, {});
  return awaits_answer;
}

// Returns false if the receiver can be forgotten.
bool Channels::review(Receiver& receiver) {
  bool awaits_answer = review_outlets(receiver);
  bool congested = false;
  for (auto next = receiver.channels.begin(); next != receiver.channels.end();) {
    const auto entry = next++;
    Channel& channel = entry->second;
    if (channel.parcels.empty()) {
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
  return !receiver.outlets.empty() ||
         std::ranges::any_of(receiver.channels, [](const auto& one) { return one.second.due; });
}

void Channels::note_silence(Receiver& receiver) {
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
      receiver.link_failures > 2 && std::ranges::none_of(receiver.outlets, has_work);
  if ((receiver.silent_ticks <= limit && !has_ended) || std::exchange(receiver.down, true)) return;
  channel_of(receiver, true, 0);  // outlets may be waiting for it
  for (auto& [key, channel] : receiver.channels) {
    for (std::size_t index = 0; index < channel.sent; ++index)
      channel.parcels[index].in_doubt = true;
    take_back(channel);
  }
}

// As in a tree, publishers do not wait for a link that is below the minimum rate while others keep
// up.
void Channels::review_congestion(Receiver& receiver, bool congested) {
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
    if (channel.sent != 0) largest = std::max(largest, channel.parcels.front().size);
  if (receiver.confirmed_bytes + largest + flow.min_bytes <= periods * flow.min_bytes)
    shed(receiver);
}

// Its routes are told of a loss, and no longer hold up the messages that others have had. If most
// links are slow together, this peer's own is the limit.
void Channels::shed(Receiver& receiver) {
  const auto is_slow = [](const auto& entry) {
    return entry.second.congested_ticks > ticks_per_heartbeat;
  };
  if (2 * std::ranges::count_if(receivers_, is_slow) > std::ssize(receivers_)) return;
  std::vector<Parcel> dropped;
  const auto give_up = [&](const Parcel& parcel) {
    if (!parcel.job || !parcel.outlet->route || !parcel.job->items[parcel.item].wanted)
      return false;
    dropped.push_back(parcel);
    return true;
  };
  for (auto& entry : receiver.channels) {
    Channel& channel = entry.second;
    const auto unsent = channel.parcels.begin() + static_cast<std::ptrdiff_t>(channel.sent);
    for (auto sent = channel.parcels.begin(); sent != unsent; ++sent)
      if (give_up(*sent)) sent->job = nullptr;
    const auto drop = [&](const Parcel& parcel) {
      if (!give_up(parcel)) return false;
      release(parcel);
      channel.bytes -= parcel.cost();
      if (channel.is_common()) --parcel.outlet->charged;
      return true;
    };
    channel.parcels.erase(std::remove_if(unsent, channel.parcels.end(), drop),
                          channel.parcels.end());
  }
  for (auto& [id, outlet] : receiver.outlets)
    while (!outlet.waiting.empty() && give_up(outlet.waiting.front()))
      release(outlet.waiting.pop());
  owner_.on_returned(std::move(dropped));
}

bool Channels::tick() {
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

void Channels::collect_peers(std::vector<PeerRef>& in_use) const {
  carriers_.collect_peers(in_use);
  for (const auto& [peer, receiver] : receivers_) in_use.push_back(peer);
}

}  // namespace canopy::pattern
