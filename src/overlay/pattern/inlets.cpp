#include "overlay/pattern/inlets.hpp"

#include <algorithm>

namespace canopy::pattern {
namespace {

// In heartbeats. By then a publisher has given up on an unanswered batch.
constexpr int stream_memory = 40;

}  // namespace

void Inlets::remove(std::uint64_t id) {
  members_.erase(id);
  room_changed(id);
}

MonoTime Inlets::reusable_at(std::uint64_t id) const {
  MonoTime time = {};
  for (auto stream = streams_.lower_bound({id, PeerRef(0)});
       stream != streams_.end() && stream->first.first == id; ++stream) {
    if (const auto gone_at = stream->second.gone_at)
      time = std::max(time, *gone_at + host_.heartbeat());
  }
  return time;
}

void Inlets::remove_all() {
  while (!members_.empty()) remove(members_.begin()->first);
}

Inlets::Room Inlets::room_of(std::uint64_t id) const {
  const auto member = members_.find(id);
  return member == members_.end() ? Room{.gone = true} : member->second->room();
}

void Inlets::room_changed(std::uint64_t id) {
  const Room room = room_of(id);
  if (!room.gone && room.messages == 0) return;
  for (auto stream = streams_.lower_bound({id, PeerRef(0)});
       stream != streams_.end() && stream->first.first == id; ++stream) {
    if (room.gone && stream->second.gone_at) stream->second.gone_at = host_.env.now();
    if (stream->second.waits) answer(stream->first, stream->second, room);
  }
}

void Inlets::on_delivery(PeerRef from, const interest::Delivery& delivery, const Buffer& body) {
  const std::uint32_t count = delivery.count();
  if (count != 0 && !wire::is_batch(body.view(), count)) return;
  const StreamKey key{delivery.member(), from};
  Stream& stream = streams_[key];
  if (delivery.attempt() < stream.attempt) return;
  if (delivery.attempt() > stream.attempt) stream = {delivery.attempt(), delivery.oldest()};
  stream.used = true;
  if (sweep_at_ == never) sweep_at_ = host_.env.wake_after(stream_memory * host_.heartbeat());

  Room room = room_of(delivery.member());
  stream.refused |= delivery.first() > stream.next;
  if (!stream.refused && count != 0 && delivery.first() == stream.next) {
    std::uint32_t taken = room.gone ? 0 : std::min(count, room.messages);
    if (taken != 0) {
      const PeerDescriptor& publisher = host_.env.peers()[from];
      const wire::Batch part{wire::slice_batch(body, count, 0, taken), taken};
      if (!members_.at(delivery.member())
               ->take({publisher.id, publisher.incarnation, 0}, part, delivery))
        taken = 0;
      room = room_of(delivery.member());
    }
    stream.next += taken;
    stream.refused = taken < count;
  }
  answer(key, stream, room);
}

void Inlets::answer(const StreamKey& key, Stream& stream, const Room& room) {
  stream.waits = room.messages == 0 && !room.gone;
  stream.gone_at = room.gone ? std::optional(host_.env.now()) : std::nullopt;
  interest::Frame frame;
  interest::Receipt& receipt = *frame.mutable_receipt();
  receipt.set_member(key.first);
  receipt.set_attempt(stream.attempt);
  receipt.set_next(stream.next);
  receipt.set_room(room.messages);
  receipt.set_refused(stream.refused);
  receipt.set_gone(room.gone);
  receipt.set_lagging(room.lagging);
  send_(key.second, frame, {});
}

void Inlets::tick() {
  if (host_.env.now() >= sweep_at_) {
    for (auto stream = streams_.begin(); stream != streams_.end();)
      stream =
          std::exchange(stream->second.used, false) ? std::next(stream) : streams_.erase(stream);
    sweep_at_ = streams_.empty() ? never : host_.env.now() + stream_memory * host_.heartbeat();
  }
  host_.env.wake_at(sweep_at_);
}

void Inlets::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [key, stream] : streams_) in_use.push_back(key.second);
}

}  // namespace canopy::pattern
