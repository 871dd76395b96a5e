#include "overlay/channel/carried_frames.hpp"

#include <algorithm>

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::channel {
namespace {

constexpr std::size_t memberships_max = 1024;
constexpr std::size_t held_frames_max = 65'536;  // For one channel.
// A relay plan takes three heartbeats to replace a silent relay.
constexpr unsigned stalled_ticks_max = 5 * carrier_reviews_per_heartbeat;
constexpr unsigned load_ticks_max = 60 * carrier_reviews_per_heartbeat;
// A member leaves a silent carrier by itself, in case it has missed its dismissal.
constexpr unsigned membership_ticks_max = 3 * carrier_lifetime * carrier_reviews_per_heartbeat;

// Only PlantedBug::frame_overtakes uses this.
void exchange_loads(interest::pb::Delivery& one, interest::pb::Delivery& other) {
  if (one.count() != other.count() || one.load_index() != other.load_index() || other.load() == 0)
    return;
  const std::uint64_t load = one.load();
  one.set_load(other.load());
  other.set_load(load);
}

}  // namespace

void CarriedFrames::start_ticks() {
  if (tick_at_ == never)
    tick_at_ = host_.env.wake_after(host_.heartbeat() / carrier_reviews_per_heartbeat);
}

void CarriedFrames::join(PeerRef publisher, std::uint64_t carrier) {
  if (memberships_.size() >= memberships_max) return;
  const wire::GroupName name = scribe::carrier_group(carrier);
  const Id group = scribe::group_id(name, Id::bits);
  memberships_.try_emplace(group, Membership{publisher, carrier});
  start_ticks();
  host_.scribe.join(name, [this, group](boost::system::error_code error) {
    const auto found = memberships_.find(group);
    if (!error && found != memberships_.end()) report(found->second);
  });
}

void CarriedFrames::leave(PeerRef publisher, std::uint64_t carrier) {
  const auto found = memberships_.find(scribe::group_id(scribe::carrier_group(carrier), Id::bits));
  if (found == memberships_.end() || found->second.publisher != publisher) return;
  host_.scribe.leave(memberships_.extract(found).key());
  held_.erase(held_.lower_bound({publisher, 0}), held_.upper_bound({publisher, UINT64_MAX}));
}

void CarriedFrames::report(Membership& membership) {
  interest::pb::Frame frame;
  frame.set_carrying(membership.carrier);
  frame.set_next_load(membership.next_load);
  frame.set_missed_loads(membership.missed_loads);
  membership.missed_loads = false;
  host_.send(membership.publisher, frame);
}

bool CarriedFrames::on_multicast(const wire::Multicast& message) {
  const auto found = memberships_.find(message.group);
  if (found == memberships_.end()) return false;
  found->second.idle_ticks = 0;
  const PeerRef publisher = found->second.publisher;
  const std::optional<Load> load = parse_load(message.body);
  if (!load || message.id.publisher != host_.env.peers().id(publisher)) return true;
  found->second.missed_loads |= load->number > found->second.next_load;
  found->second.next_load = std::max(found->second.next_load, load->number + 1);
  if (load->batch.count == 0) {
    const auto end = loads_.lower_bound({publisher, load->oldest});
    for (auto next = loads_.lower_bound({publisher, 0}); next != end;) next = drop_load(next);
    if (!load->direct.header.empty()) host_.scribe.receive(publisher, load->direct);
    return true;
  }
  const bool is_new = loads_.try_emplace({publisher, load->number}, KeptLoad{load->batch}).second;
  if (!is_new) return true;
  load_bytes_ += load->batch.body.size();
  pass_held_frames(publisher);
  while (load_bytes_ > host_.config.pending_bytes_max) drop_load(loads_.begin());
  return true;
}

CarriedFrames::KeptLoads::iterator CarriedFrames::drop_load(KeptLoads::iterator load) {
  load_bytes_ -= load->second.batch.body.size();
  return loads_.erase(load);
}

void CarriedFrames::pass_held_frames(PeerRef publisher) {
  for (auto next = held_.lower_bound({publisher, 0});
       next != held_.end() && next->first.first == publisher;) {
    auto& [frames, stalled_ticks] = next->second;
    while (!frames.empty()) {
      if (!pass(publisher, frames.front().first, frames.front().second)) break;
      frames.pop();
      stalled_ticks = 0;
    }
    next = frames.empty() ? held_.erase(next) : std::next(next);
  }
}

void CarriedFrames::on_delivery(PeerRef from, const interest::pb::Delivery& delivery,
                                const Buffer& body) {
  const SourceKey key(from, delivery.member());
  const auto found = delivery.shared() ? held_.find(key) : held_.end();
  if (found != held_.end() && delivery.attempt() > found->second.frames.front().first.attempt()) {
    held_.erase(found);
  } else if (found != held_.end()) {
    auto& frames = found->second.frames;
    if (delivery.count() != 0) {
      interest::pb::Delivery later = delivery;
      if (scribe::planted_bug == scribe::PlantedBug::frame_overtakes)
        exchange_loads(frames.front().first, later);
      if (frames.size() < held_frames_max) frames.push({std::move(later), body});
      return;
    }
    // A probe is answered at once, and must not make the held frames look lost.
    interest::pb::Delivery probe = delivery;
    probe.set_first(delivery.oldest());
    receiver_.on_delivery(from, probe, {});
    return;
  }
  if (pass(from, delivery, body)) return;
  held_[key].frames.push({delivery, body});
  start_ticks();
}

bool CarriedFrames::pass(PeerRef from, const interest::pb::Delivery& delivery, const Buffer& body) {
  if (delivery.load() == 0) {
    receiver_.on_delivery(from, delivery, body);
    return true;
  }
  const auto found = loads_.find({from, delivery.load()});
  if (found == loads_.end()) return false;
  auto& [batch, used, age] = found->second;
  const std::uint32_t count = delivery.count();
  const auto selected = select_messages(batch, delivery.load_index(), count, delivery.load_mask());
  if (!selected) return true;
  receiver_.on_delivery(from, delivery, *selected);
  used += count;
  if (used >= batch.count) drop_load(found);
  return true;
}

// A load that a later one has overtaken is lost. Otherwise the stream may merely be slow.
bool CarriedFrames::review_held(PeerRef publisher, HeldFrames& held) {
  const auto later = loads_.upper_bound({publisher, held.frames.front().first.load()});
  const bool is_overtaken = later != loads_.end() && later->first.first == publisher;
  const bool is_moving = std::ranges::any_of(memberships_, [&](const auto& entry) {
    const Membership& carrier = entry.second;
    return carrier.publisher == publisher && carrier.idle_ticks < stalled_ticks_max &&
           carrier.next_load <= held.frames.front().first.load();
  });
  held.stalled_ticks = is_moving && !is_overtaken ? 0 : held.stalled_ticks + 1;
  if (is_overtaken && later->second.age > carrier_reviews_per_heartbeat)
    return held.stalled_ticks > carrier_reviews_per_heartbeat;
  return held.stalled_ticks > stalled_ticks_max;
}

// The publisher's next probe finds the gap that dropped frames leave.
void CarriedFrames::tick() {
  if (host_.env.now() < tick_at_) {
    host_.env.wake_at(tick_at_);
    return;
  }
  for (auto next = loads_.begin(); next != loads_.end();) {
    const auto load = next++;
    ++load->second.age;
    if (load->second.age > load_ticks_max) drop_load(load);
  }
  for (auto next = held_.begin(); next != held_.end();) {
    const bool has_stalled = review_held(next->first.first, next->second);
    next = has_stalled ? held_.erase(next) : std::next(next);
  }
  for (auto next = memberships_.begin(); next != memberships_.end();) {
    const auto entry = next++;
    if (entry->second.idle_ticks == 0 && entry->second.next_load > 1) report(entry->second);
    ++entry->second.idle_ticks;
    if (entry->second.idle_ticks > membership_ticks_max)
      host_.scribe.leave(memberships_.extract(entry).key());
  }
  tick_at_ = never;
  if (!loads_.empty() || !held_.empty() || !memberships_.empty()) start_ticks();
}

}  // namespace canopy::channel
