#include "overlay/durable/transport.hpp"

#include <utility>

#include "overlay/durable/calls.hpp"

namespace canopy::durable {

namespace {
constexpr Duration transfer_time_max = std::chrono::seconds(30);
constexpr Duration transfer_extension = std::chrono::seconds(1);
constexpr Duration transfer_pause_max = std::chrono::milliseconds(300);
constexpr int round_trips_allowed = 4;

// A transfer has its own lane on the link, so that its window delays neither other calls nor the
// group's multicasts.
Id link_lane_of(const Call& call) {
  return is_append(call) || call.kind() == Call::READ ? Id{} - group_of(call) : Id{};
}
}  // namespace

void Transport::call(const PeerDescriptor& to, Call call, Duration timeout, OnAnswer done) {
  const Id lane = link_lane_of(call);
  Frame frame;
  frame.set_id(++last_id_);
  *frame.mutable_call() = std::move(call);
  pending_[last_id_] = {to, host_.env.now(), host_.env.now() + timeout, std::move(done)};
  send(to, lane, std::move(frame));
  watch_deadlines();
}

void Transport::send(const PeerDescriptor& to, const Id& lane, Frame&& frame) {
  if (to.id == host_.env.peers().id(host_.self)) {
    host_.after({},
                [this, to, frame = std::move(frame)]() mutable { handle(to, std::move(frame)); });
  } else if (!host_.is_stopping()) {
    host_.env.send(host_.env.peers().intern(to), wire::GatewayData{to_buffer(frame), true, lane});
  }
}

void Transport::receive(PeerRef from, const Buffer& bytes) {
  Frame frame;
  if (parse(bytes.view(), frame)) handle(PeerDescriptor(host_.env.peers()[from]), std::move(frame));
}

void Transport::handle(const PeerDescriptor& from, Frame&& frame) {
  const std::uint64_t id = frame.id();
  if (frame.has_call()) {
    const Id lane = link_lane_of(frame.call());
    return serve_(from, std::move(*frame.mutable_call()), [this, from, id, lane](Answer&& answer) {
      Frame reply;
      reply.set_id(id);
      *reply.mutable_answer() = std::move(answer);
      send(from, lane, std::move(reply));
    });
  }
  const auto found = pending_.find(id);
  if (frame.has_answer() && found != pending_.end() && found->second.gateway.id == from.id)
    pending_.extract(found).mapped().done(std::move(*frame.mutable_answer()));
}

void Transport::give_up(const PeerDescriptor& gateway) {
  for (auto& [id, pending] : pending_)
    pending.given_up |= is_same_process(pending.gateway, gateway);
}

// The round trip is looked up late, because the call itself may have opened the link.
bool Transport::is_due(const Pending& pending, MonoTime now) const {
  if (now < pending.deadline) return false;
  const PeerRef peer = host_.env.peers().intern(pending.gateway);
  return now >= pending.deadline + round_trips_allowed * host_.env.link_status(peer).round_trip;
}

// A large call or answer may need more than its timeout on the link. A retry would queue behind it.
bool Transport::is_transferring(Pending& pending) {
  const MonoTime now = host_.env.now();
  if (host_.is_stopping() || now >= pending.started + transfer_time_max) return false;
  const PeerRef peer = host_.env.peers().intern(pending.gateway);
  if (!host_.env.link_status(peer).remote) return false;
  const wire::LinkProgress link = host_.env.link_progress(peer);
  const bool moved = std::exchange(pending.delivered, link.delivered) != link.delivered;
  return (moved && host_.env.backlog(peer) != 0) || link.received_at > now - transfer_pause_max;
}

void Transport::watch_deadlines() {
  if (pending_.empty() || std::exchange(watching_, true)) return;
  host_.after(std::chrono::milliseconds(100), [this] {
    watching_ = false;
    const MonoTime now = host_.is_stopping() ? never : host_.env.now();
    std::vector<std::uint64_t> overdue;
    for (auto& [id, pending] : pending_) {
      if (!pending.given_up && !is_due(pending, now)) continue;
      if (!pending.given_up && is_transferring(pending)) {
        pending.deadline = now + transfer_extension;
      } else {
        overdue.push_back(id);
      }
    }
    for (const std::uint64_t id : overdue)
      pending_.extract(id).mapped().done(failure(errc::timed_out));
    watch_deadlines();
  });
}

}  // namespace canopy::durable
