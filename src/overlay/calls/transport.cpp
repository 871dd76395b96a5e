#include "overlay/calls/transport.hpp"

#include <utility>

namespace canopy::calls {

namespace {
constexpr Duration transfer_time_max = std::chrono::seconds(30);
constexpr Duration transfer_extension = std::chrono::seconds(1);
constexpr Duration transfer_pause_max = std::chrono::milliseconds(300);
constexpr Duration deadline_check_interval = std::chrono::milliseconds(100);
constexpr int round_trips_allowed = 4;
}  // namespace

void Transport::call(const PeerDescriptor& to, Call call, Duration timeout, OnAnswer done) {
  const Id lane = lane_of_(call);
  Frame frame;
  ++last_id_;
  frame.set_id(last_id_);
  *frame.mutable_call() = std::move(call);
  pending_[last_id_] = {to, env_.now(), env_.now() + timeout, std::move(done)};
  send(to, lane, std::move(frame));
  watch_deadlines();
}

void Transport::send(const PeerDescriptor& to, const Id& lane, Frame&& frame) {
  if (to.id == env_.peers().id(self_)) {
    env_.after({},
               [this, to, frame = std::move(frame)]() mutable { handle(to, std::move(frame)); });
  } else if (!is_stopping_()) {
    env_.send(env_.peers().intern(to), wire::GatewayData{to_buffer(frame), true, lane});
  }
}

void Transport::receive(PeerRef from, const Buffer& bytes) {
  Frame frame;
  const bool is_parsed = parse(bytes.view(), frame);
  if (is_parsed) handle(PeerDescriptor(env_.peers()[from]), std::move(frame));
}

void Transport::handle(const PeerDescriptor& from, Frame&& frame) {
  const std::uint64_t id = frame.id();
  if (frame.has_call()) {
    const Id lane = lane_of_(frame.call());
    serve_(from, std::move(*frame.mutable_call()), [this, from, id, lane](Answer&& answer) {
      Frame reply;
      reply.set_id(id);
      *reply.mutable_answer() = std::move(answer);
      send(from, lane, std::move(reply));
    });
    return;
  }
  const auto found = pending_.find(id);
  if (!frame.has_answer() || found == pending_.end() || found->second.callee.id != from.id) return;
  const auto answered = pending_.extract(found);
  answered.mapped().done(std::move(*frame.mutable_answer()));
}

void Transport::give_up(const PeerDescriptor& callee) {
  for (auto& [id, pending] : pending_) {
    if (is_same_process(pending.callee, callee)) pending.given_up = true;
  }
}

// The round trip is looked up late, because the call itself may have opened the link.
bool Transport::is_due(const Pending& pending, MonoTime now) const {
  if (now < pending.deadline) return false;
  const PeerRef peer = env_.peers().intern(pending.callee);
  return now >= pending.deadline + round_trips_allowed * env_.link_status(peer).round_trip;
}

// Returns true if the link is still moving data, so that the deadline should be extended. A large
// call or answer may need more than its timeout on the link, and a retry would queue behind it.
bool Transport::check_link_progress(Pending& pending) {
  const MonoTime now = env_.now();
  if (is_stopping_() || now >= pending.started + transfer_time_max) return false;
  const PeerRef peer = env_.peers().intern(pending.callee);
  if (!env_.link_status(peer).remote) return false;
  const wire::LinkProgress link = env_.link_progress(peer);
  const bool moved = pending.delivered != link.delivered;
  pending.delivered = link.delivered;
  return (moved && env_.backlog(peer) != 0) || link.received_at > now - transfer_pause_max;
}

void Transport::watch_deadlines() {
  if (pending_.empty() || watching_) return;
  watching_ = true;
  env_.after(deadline_check_interval, [this] {
    watching_ = false;
    // When the node stops, every deadline counts as passed.
    const MonoTime now = is_stopping_() ? never : env_.now();
    std::vector<std::uint64_t> overdue;
    for (auto& [id, pending] : pending_) {
      if (pending.given_up) {
        overdue.push_back(id);
        continue;
      }
      if (!is_due(pending, now)) continue;
      const bool is_transferring = check_link_progress(pending);
      if (is_transferring) {
        pending.deadline = now + transfer_extension;
      } else {
        overdue.push_back(id);
      }
    }
    // Completions run after the loop, because they may make new calls.
    for (const std::uint64_t id : overdue) {
      const auto timed_out = pending_.extract(id);
      timed_out.mapped().done(durable::failure(errc::timed_out));
    }
    watch_deadlines();
  });
}

}  // namespace canopy::calls
