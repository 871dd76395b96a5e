#include "overlay/pastry/hop_acks.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace canopy::pastry {
namespace {

constexpr std::size_t hop_burst_min = 16;  // fewer waiting messages cannot overload a peer
constexpr std::size_t slow_message_bytes_min = 512;

Duration burst_timeout(const Config& config) { return config.hop_patience / 5; }

// A surplus acknowledgement shows that a message was resent although its hop was only slow. Each
// copy is forwarded and resent in turn, so a burst would multiply until the ring breaks down.
void back_off_burst(std::map<std::uint32_t, HopAcks::Pending>& waiting, const Config& config) {
  for (auto& [hop_id, pending] : waiting) {
    pending.deadline = std::max(pending.deadline, pending.sent + burst_timeout(config));
  }
}

}  // namespace

Duration HopAcks::timeout(PeerRef to, unsigned tries) const {
  const Config& config = state_.config;
  const Duration longer = state_.round_trips.for_answer(to);
  const Duration ceiling = config.hop_ack_timeout_max + longer;
  // An overloaded hop may send no acknowledgements at all.
  if ((tries > 1 && pending_.size() >= hop_burst_min) || state_.is_overloaded())
    return burst_timeout(config) + longer;
  const Duration first = state_.proximity.tight_timeout(to, config.hop_ack_timeout_min, ceiling);
  const unsigned doublings = std::min(tries - 1, 8U);
  return std::min(first * (1 << doublings), ceiling) * (1 + state_.health.strain(state_.now()));
}

// Copies of a large message would queue behind it, and be passed on by the next hop as well.
bool HopAcks::keep_waiting(Pending& overdue) {
  if (wire::size_estimate(*overdue.message.body) < slow_message_bytes_min &&
      state_.env.group_backlog(overdue.to, overdue.message.key) == 0)
    return false;
  const wire::LinkProgress link = state_.env.link_progress(overdue.to);
  if (link.delivered == link.committed ||
      std::exchange(overdue.bytes_delivered, link.delivered) == link.delivered)
    return false;
  overdue.deadline =
      state_.now() + state_.config.hop_ack_timeout_max + state_.round_trips.for_answer(overdue.to);
  overdue.tries = std::max<std::uint8_t>(overdue.tries, 2);  // its receipt measures no round trip
  keep(std::move(overdue));
  return true;
}

void HopAcks::keep(Pending pending) {
  deadline_ = std::min(deadline_, pending.deadline);
  room_.take(wire::size_estimate(*pending.message.body));
  const std::uint32_t hop_id = pending.message.hop_id;
  pending_.emplace_hint(pending_.end(), hop_id, std::move(pending));
}

void HopAcks::add(PeerRef to, PeerRef from, wire::Routed& message) {
  await(to, from, message, state_.now());
}

void HopAcks::add_elsewhere(PeerRef to, Pending& pending) {
  await(to, pending.from, pending.message, pending.begun);
}

void HopAcks::await(PeerRef to, PeerRef from, wire::Routed& message, MonoTime begun) {
  message.hop_id = 0;
  const std::size_t bytes = wire::size_estimate(*message.body);
  if (!room_.has_room_for(bytes)) {
    ++state_.counters.unacked_hops;
    return;
  }
  if (++last_hop_id_ == 0) ++last_hop_id_;
  message.hop_id = last_hop_id_;
  const MonoTime now = state_.now();
  keep({to, from, 1, begun, now, now, now + timeout(to, 1), message});
}

void HopAcks::add_again(Pending pending) {
  if (pending.tries < std::numeric_limits<std::uint8_t>::max()) ++pending.tries;
  pending.sent = state_.now();
  pending.deadline = pending.sent + timeout(pending.to, pending.tries);
  keep(std::move(pending));
}

std::optional<Duration> HopAcks::acked(PeerRef from, std::uint32_t hop_id) {
  const auto at = pending_.find(hop_id);
  if (at == pending_.end() || at->second.to != from) {
    state_.overload.note_late_answer(from, state_.now());
    if (pending_.size() >= hop_burst_min || state_.is_overloaded())
      back_off_burst(pending_, state_.config);
    return std::nullopt;
  }
  const Pending& pending = at->second;
  state_.note_answer_time(from, state_.now() - pending.first_sent);
  std::optional<Duration> round_trip;
  if (pending.tries == 1) round_trip = state_.now() - pending.sent;
  room_.give_back(wire::size_estimate(*pending.message.body));
  pending_.erase(at);
  if (pending_.empty()) deadline_ = never;
  return round_trip;
}

template <typename Condition>
std::vector<HopAcks::Pending> HopAcks::take_if(Condition condition) {
  std::vector<Pending> taken;
  deadline_ = never;
  for (auto at = pending_.begin(); at != pending_.end();) {
    Pending& pending = at->second;
    if (condition(pending)) {
      room_.give_back(wire::size_estimate(*pending.message.body));
      taken.push_back(std::move(pending));
      at = pending_.erase(at);
    } else {
      deadline_ = std::min(deadline_, pending.deadline);
      ++at;
    }
  }
  return taken;
}

std::vector<HopAcks::Pending> HopAcks::take_overdue() {
  const MonoTime now = state_.now();
  if (deadline_ > now) return {};
  return take_if([now](const Pending& pending) { return pending.deadline <= now; });
}

std::vector<HopAcks::Pending> HopAcks::take(PeerRef to) {
  if (pending_.empty()) return {};
  return take_if([to](const Pending& pending) { return pending.to == to; });
}

void HopAcks::start_over() {
  deadline_ = never;
  for (auto& [hop_id, pending] : pending_) {
    pending.begun = state_.now();
    pending.first_sent = state_.now();
    pending.deadline = state_.now() + timeout(pending.to, pending.tries);
    deadline_ = std::min(deadline_, pending.deadline);
  }
}

bool SeenHops::first(PeerRef from, std::uint32_t hop_id) {
  const Hop hop{from, hop_id};
  if (std::find(hops_.begin(), hops_.end(), hop) != hops_.end()) return false;
  hops_[next_] = hop;
  next_ = static_cast<std::uint8_t>((next_ + 1U) % size);
  return true;
}

}  // namespace canopy::pastry
