#include "overlay/channel/receiver.hpp"

#include <algorithm>

#include "overlay/channel/delivery_runs.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::channel {
namespace {

constexpr Duration route_poll_interval = std::chrono::milliseconds(20);
// The receipt for an unhurried frame waits this long for further frames.
constexpr Duration receipt_delay = std::chrono::milliseconds(5);
// Delivery::runs has this size if it is one run for one member.
constexpr int single_run_size = 3;

// An unused stream is remembered until its publisher has given up on any unanswered batch.
Duration stream_memory(const interest::Host& host) {
  return host.config.retention + 40 * host.heartbeat();
}

bool is_valid(const interest::pb::Delivery& delivery, const Buffer& body) {
  const std::uint32_t count = delivery.count();
  if (count != 0 && !wire::is_batch(body.view(), count)) return false;
  const bool is_one_run =
      delivery.shared() && !delivery.runs().empty() && delivery.runs(0) == count;
  if (delivery.whole() && !is_one_run) return false;
  if (delivery.name().empty()) {
    for (wire::BatchReader reader(body.view(), count); !reader.done();)
      if (!wire::NamedEntry::is_valid(reader.next())) return false;
  } else if (!delivery.whole() || delivery.name().size() > wire::long_name_bytes_max) {
    return false;
  }
  return (delivery.keys().empty() || std::cmp_equal(delivery.keys_size(), count)) &&
         for_each_run(delivery, [](auto, auto) { return true; });
}

bool is_worker(const interest::pb::Delivery& delivery, std::uint64_t id) {
  return !delivery.shared() || std::ranges::count(delivery.workers(), id) != 0;
}

// The reader's next `count` messages, as a slice of the body. A batch of one has no size prefix.
wire::Batch next_part(wire::BatchReader& reader, const Buffer& body, std::uint32_t count) {
  std::string_view last = reader.next();
  const char* const begin = last.data() - (count > 1 ? wire::batch_prefix_size : 0);
  for (std::uint32_t index = 1; index < count; ++index) last = reader.next();
  return {body.slice(static_cast<std::size_t>(begin - body.data()),
                     static_cast<std::size_t>(last.data() - begin) + last.size()),
          count};
}

}  // namespace

void Receiver::remove(std::uint64_t id) {
  members_.erase(id);
  room_changed(id);
}

void Receiver::remove_all() {
  send_receipts();
  for (const auto& [id, inlet] : std::exchange(members_, {})) room_changed(id);
}

Receiver::Room Receiver::room_of(std::uint64_t id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? Room{.gone = true} : found->second.member->room();
}

void Receiver::room_changed(std::uint64_t id) {
  const Room room = room_of(id);
  if (!room.gone && room.messages == 0) return;
  for (auto next = waiting_.lower_bound({id}); next != waiting_.end() && next->id == id;) {
    const Address member = waiting_.extract(next++).value();
    interest::pb::Frame frame = member.shared ? interest::pb::Frame() : receipt_for(member);
    describe(member, room, frame);
    send_(member.publisher, frame, {});
  }
}

void Receiver::report_missed(std::uint64_t id, std::uint64_t count, LossCause cause) {
  if (const auto found = members_.find(id); found != members_.end())
    found->second.member->missed(count, cause);
}

void Receiver::report_missed_to_all(bool routes, bool direct) {
  std::set<std::uint64_t> ids;  // Sorting makes the order the same on every machine.
  for (const auto& [id, inlet] : members_)
    if (inlet.is_route ? routes : direct) ids.insert(id);
  for (const std::uint64_t id : ids) report_missed(id);
}

void Receiver::report_diverted(std::uint64_t id) {
  if (const auto found = members_.find(id); found != members_.end())
    found->second.member->diverted();
}

// --- Deliveries ---

void Receiver::on_delivery(PeerRef from, const interest::pb::Delivery& delivery,
                           const Buffer& body) {
  if (!is_valid(delivery, body)) return;
  const Address channel{delivery.member(), from, delivery.shared()};
  Stream& stream = streams_[channel];
  if (delivery.attempt() < stream.attempt) return;
  if (delivery.attempt() > stream.attempt) stream = {delivery.attempt(), delivery.oldest()};
  stream.used = true;
  if (sweep_at_ == never) sweep_at_ = host_.env.wake_after(stream_memory(host_));

  touched_.clear();
  absent_.clear();
  // A gap means that a frame was lost. A frame from before `next` only gets a receipt.
  stream.refused |= delivery.first() > stream.next;
  if (!stream.refused && delivery.first() == stream.next) take(from, stream, delivery, body);

  const auto has_ample_room = [](const auto& one) {
    const Room room = one.second->member->room();
    return room.messages >= interest::ample_room / 2 && !room.lagging && !room.drops &&
           !one.second->has_dropped;
  };
  const bool may_delay_receipt = delivery.unhurried() && !stream.refused && absent_.empty() &&
                                 std::ranges::all_of(touched_, has_ample_room);
  if (may_delay_receipt) {
    if (answer_at_ == never) answer_at_ = host_.env.wake_after(receipt_delay);
    unanswered_.insert(channel);
    return;
  }
  const bool was_unanswered = unanswered_.erase(channel) != 0;
  // What this receipt calls discarded must not include the earlier frames, so they get their own.
  if (was_unanswered && !absent_.empty()) {
    interest::pb::Frame earlier = receipt_for(channel);
    earlier.mutable_receipt()->set_next(delivery.first());
    earlier.mutable_receipt()->set_refused(false);
    send_(from, earlier, {});
  }
  interest::pb::Frame frame = receipt_for(channel);
  if (!channel.shared) {
    describe(channel, room_of(channel.id), frame);
    send_(from, frame, {});
    return;
  }
  // A route that a receipt does not name has room.
  for (const auto& [id, inlet] : touched_) {
    const Room room = inlet->member->room();
    if (!inlet->is_route || room.messages == 0 || room.drops || inlet->has_dropped)
      describe({id, from, true}, room, frame);
  }
  for (const std::uint64_t id : absent_)
    describe({id, from, true}, {.gone = true}, frame).set_discarded(!is_worker(delivery, id));
  for (const std::uint64_t id : delivery.asked()) describe({id, from, true}, room_of(id), frame);
  send_(from, frame, {});
}

// Returns how many more messages of the delivery the member takes, and enters it in `touched_` or
// `absent_`. Work for a member that has left is refused. Other messages for one are discarded.
std::uint32_t Receiver::room_in(const interest::pb::Delivery& delivery, std::uint64_t id) {
  if (const auto found = members_.find(id); found != members_.end()) {
    Inlet& inlet = found->second;
    if (inlet.touched) return inlet.left;
    if (const Room room = inlet.member->room(); !room.gone) {
      inlet.touched = true;
      touched_.emplace_back(id, &inlet);
      inlet.left = room.overshoots ? UINT32_MAX : room.messages;
      return inlet.left;
    }
  }
  absent_.insert(id);
  return is_worker(delivery, id) ? 0 : UINT32_MAX;
}

// Gives the members the longest prefix of the delivery that all of them have room for.
void Receiver::take(PeerRef from, Stream& stream, const interest::pb::Delivery& delivery,
                    const Buffer& body) {
  const PeerDescriptor& publisher = host_.env.peers()[from];
  Share share{.publisher = {publisher.id, publisher.incarnation, 0},
              .handed_back = delivery.handed_back(),
              .refusable = !delivery.shared() || delivery.runs_size() == single_run_size};
  wire::BatchReader reader(body.view(), delivery.count());
  const std::uint64_t* keys = delivery.keys().empty() ? nullptr : delivery.keys().data();
  // With thousands of members, they are not in the cache.
  for_each_run(delivery, [this](auto, std::span<const std::uint64_t> ids) {
    if (const auto found = members_.find(ids[0]); found != members_.end()) {
      __builtin_prefetch(found->second.member);
      __builtin_prefetch(reinterpret_cast<const char*>(found->second.member) + 64);
    }
    return true;
  });
  const auto take_run = [&](std::uint32_t count, std::span<const std::uint64_t> ids) {
    std::uint32_t taken = count;
    for (const std::uint64_t id : ids) taken = std::min(taken, room_in(delivery, id));
    if (taken == 0 || (delivery.whole() && taken != count)) return false;
    share.batch =
        taken == delivery.count() ? wire::Batch{body, taken} : next_part(reader, body, taken);
    if (keys) {
      share.keys = {keys, taken};
      keys += taken;
    }
    if (delivery.name().empty()) {
      give(share, ids);
    } else {
      const wire::MessageId first{publisher.id, publisher.incarnation, delivery.sequence()};
      wire::UniformBatch{first, delivery.name(), share.batch}.for_each_named_batch(
          [&](wire::Batch named) { give({.publisher = first, .batch = std::move(named)}, ids); });
    }
    // The stream numbers copies, and not messages.
    stream.next += (delivery.whole() ? 1 : taken) * ids.size();
    return taken == count;
  };
  const bool has_taken_all = for_each_run(delivery, take_run);
  stream.refused = !has_taken_all;
  for (const auto& [id, inlet] : touched_) {
    inlet->touched = false;
    if (inlet->member->commit()) continue;
    stream.next = delivery.first();
    stream.refused = true;
  }
}

void Receiver::give(const Share& share, std::span<const std::uint64_t> ids) {
  if (ids.size() == 1) return give_to(ids[0], share);
  // Several members may serve one client, which must not get a later message first.
  Share single = share;
  wire::BatchReader reader(share.batch.body.view(), share.batch.count);
  for (std::size_t index = 0; !reader.done(); ++index) {
    single.batch = next_part(reader, share.batch.body, 1);
    if (!share.keys.empty()) single.keys = share.keys.subspan(index, 1);
    for (const std::uint64_t id : ids) give_to(id, single);
  }
}

void Receiver::give_to(std::uint64_t id, const Share& share) {
  const auto found = members_.find(id);
  if (found == members_.end() || !found->second.touched) return;
  Inlet& inlet = found->second;
  inlet.left -= std::min(share.batch.count, inlet.left);
  inlet.member->add(share);
}

// --- Receipts ---

void Receiver::send_receipts() {
  answer_at_ = never;
  for (const Address& channel : std::exchange(unanswered_, {}))
    send_(channel.publisher, receipt_for(channel), {});
}

interest::pb::Frame Receiver::receipt_for(const Address& channel) {
  const Stream& stream = streams_[channel];
  interest::pb::Frame frame;
  interest::pb::Receipt& receipt = *frame.mutable_receipt();
  receipt.set_member(channel.id);
  receipt.set_shared(channel.shared);
  receipt.set_attempt(stream.attempt);
  receipt.set_next(stream.next);
  receipt.set_refused(stream.refused);
  return frame;
}

// Adds the member's state to the receipt in the frame, and remembers what the publisher was told.
interest::pb::Receipt& Receiver::describe(const Address& member, const Room& room,
                                          interest::pb::Frame& frame) {
  if (!room.gone && room.messages == 0) {
    waiting_.insert(member);
    if (poll_at_ == never && members_.at(member.id).is_route)
      poll_at_ = host_.env.wake_after(route_poll_interval);
  }
  interest::pb::Receipt& receipt = *frame.mutable_receipt();
  receipt.set_shared(member.shared);
  interest::pb::Receipt& state = member.shared ? *receipt.add_members() : receipt;
  state.set_member(member.id);
  state.set_room(room.messages);
  state.set_gone(room.gone);
  state.set_lagging(room.lagging);
  state.set_drops(room.drops);
  if (room.drops) members_.at(member.id).has_dropped = true;
  return state;
}

void Receiver::tick() {
  const MonoTime now = host_.env.now();
  if (now >= answer_at_) send_receipts();
  // A route also gets room when a subscriber leaves or starts lagging.
  if (now >= poll_at_) {
    std::set<std::uint64_t> routes;
    for (const Address& member : waiting_)
      if (members_.at(member.id).is_route) routes.insert(member.id);
    for (const std::uint64_t id : routes) room_changed(id);
    poll_at_ = routes.empty() ? never : now + route_poll_interval;
  }
  if (now >= sweep_at_) {
    std::erase_if(streams_, [](const auto& entry) { return !entry.second.used; });
    for (auto& [channel, stream] : streams_) stream.used = false;
    // A publisher that still waits keeps asking.
    std::erase_if(waiting_, [this](const Address& member) {
      return !streams_.contains({member.shared ? 0 : member.id, member.publisher, member.shared});
    });
    sweep_at_ = streams_.empty() ? never : now + stream_memory(host_);
  }
  host_.env.wake_at(std::min({sweep_at_, poll_at_, answer_at_}));
}

}  // namespace canopy::channel
