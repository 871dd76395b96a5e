#include "overlay/pattern/channels.hpp"

#include <algorithm>

#include "overlay/pattern/delivery_runs.hpp"

namespace canopy::pattern {
namespace {

constexpr std::size_t turn_bytes = std::size_t{16} << 10;
constexpr std::size_t frame_parcels_max = 4096;  // bounds the header
constexpr std::size_t lookahead = 8;  // with thousands of outlets, they are not in the cache

void append(const Channels::Parcel& parcel, wire::BatchWriter& writer,
            interest::Delivery& delivery) {
  wire::NamedEntry entry = parcel.entry();
  if (entry.number != 0 || !delivery.keys().empty()) {
    delivery.mutable_keys()->Resize(static_cast<int>(writer.count()), 0);
    delivery.add_keys(entry.number);
  }
  entry.number = parcel.job->items[parcel.item].sequence;
  entry.append_to(writer);
}

}  // namespace

Channels::Outlet& Channels::outlet_of(const Filter& filter) {
  Outlet*& outlet = outlets_[{filter.owner.index(), filter.id}];
  if (outlet) return *outlet;
  const auto [found, is_new] = receivers_.try_emplace(filter.owner, Receiver{filter.owner});
  Receiver& receiver = found->second;
  if (is_new) measure(receiver);
  outlet = &receiver.outlets.try_emplace(filter.id, Outlet{receiver, filter.id}).first->second;
  outlet->route = filter.route;
  outlet->shared = filter.route || filter.shares_channel;
  outlet->room = filter.route ? UINT32_MAX : outlet->shared ? ample_room : wire::batch_count_max;
  outlet->queue = filter.queue;
  outlet->worker = !filter.queue.empty();
  start_ticks();
  return *outlet;
}

Channels::Channel& Channels::channel_of(Receiver& receiver, bool shared, std::uint64_t id) {
  const std::pair key(shared, id);
  const auto found = receiver.channels.find(key);
  if (found != receiver.channels.end()) return found->second;
  return receiver.channels.emplace(key, Channel{receiver, shared, id, ++last_attempt_})
      .first->second;
}

void Channels::add(Outlet& outlet, Parcel parcel) {
  const std::size_t size = parcel.size = parcel.entry().size();
  parcel.outlet = &outlet;
  outlet.idle_ticks = 0;
  ++outlet.unconfirmed;
  outlet.bytes += size;
  outlet.receiver.bytes += size;
  bytes_ += size;
  Channel& channel = channel_of(outlet.receiver, outlet.shared,
                                outlet.shared ? parcel.job->terms.sender : outlet.member);
  if (channel.is_common()) {
    if (!outlet.waiting.empty() || !channel.turns.empty() || !may_admit(channel, outlet)) {
      outlet.waiting.push(parcel);
      return give_turn(outlet);
    }
    ++outlet.charged;
  }
  channel.parcels.push_back(parcel);
  channel.bytes += parcel.cost();
  schedule(channel);
}

void Channels::release(const Parcel& parcel) noexcept {
  const std::size_t size = parcel.size;
  --parcel.outlet->unconfirmed;
  parcel.outlet->bytes -= size;
  parcel.outlet->receiver.bytes -= size;
  bytes_ -= size;
}

bool Channels::has_parcels(PeerRef peer, std::uint64_t member) const {
  const auto found = outlets_.find({peer.index(), member});
  return found != outlets_.end() && found->second->unconfirmed != 0;
}

std::size_t Channels::backlog(const Outlet& outlet, std::uint64_t sender) {
  if (sender == 0) return outlet.bytes;
  const auto found = outlet.receiver.channels.find({true, sender});
  return found == outlet.receiver.channels.end() ? 0 : found->second.bytes;
}

// --- Sending ---

void Channels::schedule(Channel& channel) {
  if (!std::exchange(channel.due, true)) due_.push_back(&channel);
}

void Channels::give_turn(Outlet& outlet) {
  if (outlet.waiting.empty() || outlet.charged >= outlet.room ||
      std::exchange(outlet.has_turn, true))
    return;
  Channel& common = channel_of(outlet.receiver, true, 0);
  common.turns.push(&outlet);
  schedule(common);
}

bool Channels::may_admit(const Channel& common, const Outlet& outlet) const noexcept {
  return outlet.charged < outlet.room && common.bytes < within_budget(common.window.size());
}

void Channels::take_turns(Channel& common) {
  while (!common.turns.empty() && common.bytes < within_budget(common.window.size())) {
    Outlet& outlet = *common.turns.pop();
    outlet.has_turn = false;
    for (const std::size_t end = common.bytes + turn_bytes;
         common.bytes < end && !outlet.waiting.empty() && outlet.charged < outlet.room;
         ++outlet.charged)
      common.bytes += common.parcels.emplace_back(outlet.waiting.pop()).cost();
    give_turn(outlet);
  }
}

void Channels::flush() {
  if (carriers_.flush())
    for (auto& [peer, receiver] : receivers_) unblock(receiver);
  // NOLINTNEXTLINE(modernize-loop-convert): parcels that are taken back make other channels due
  for (std::size_t index = 0; index < due_.size(); ++index) send(*due_[index]);
  due_.clear();
}

bool Channels::may_send(const Channel& channel) const {
  if (channel.sent == channel.parcels.size()) return false;
  const Parcel& next = channel.parcels[channel.sent];
  return (channel.is_common() || next.outlet->charged < next.outlet->room) &&
         (next.place.load == 0 || carriers_.has_left(next.place.load));
}

void Channels::send(Channel& channel) {
  if (channel.sent == 0 && !channel.parcels.empty() && channel.parcels.front().outlet->gone)
    take_back(channel);
  take_turns(channel);
  while (may_send(channel) && channel.sent_bytes < within_budget(channel.window.size()))
    send_frame(channel);
  channel.due = false;
  channel.idle_ticks = 0;
  if (channel.sent < channel.parcels.size() && !may_send(channel) &&
      !std::exchange(channel.blocked, true))
    channel.receiver.blocked.push_back(&channel);
}

interest::Frame Channels::frame_of(const Channel& channel) {
  interest::Frame frame;
  interest::Delivery& delivery = *frame.mutable_delivery();
  delivery.set_member(channel.id);
  delivery.set_shared(channel.shared);
  delivery.set_attempt(channel.attempt);
  delivery.set_oldest(channel.oldest);
  delivery.set_first(channel.oldest + channel.sent);
  return frame;
}

void Channels::send_frame(Channel& channel) {
  interest::Frame frame = frame_of(channel);
  interest::Delivery& delivery = *frame.mutable_delivery();
  delivery.set_handed_back(channel.parcels[channel.sent].job->terms.handed_back);
  const Carriers::Place first = channel.parcels[channel.sent].place;
  delivery.set_load(first.load);
  delivery.set_load_index(first.index);
  wire::BatchWriter writer;
  RunWriter runs(delivery);
  std::uint32_t count = 0;
  bool unhurried = channel.shared && !channel.is_common() && channel.receiver.peer != host_.self();
  const Parcel* previous = nullptr;
  for (const std::size_t end = channel.sent + frame_parcels_max;
       channel.sent < end && may_send(channel); ++channel.sent) {
    const Parcel& parcel = channel.parcels[channel.sent];
    if (channel.parcels.size() > channel.sent + lookahead)
      __builtin_prefetch(channel.parcels[channel.sent + lookahead].outlet);
    if (parcel.place.load != first.load) break;
    if (!channel.shared || !previous || previous->job != parcel.job ||
        previous->item != parcel.item || previous->place.index != parcel.place.index) {
      if (first.load == 0 ? !writer.has_room_for(parcel.size)
                          : parcel.place.index != first.index + count)
        break;
      if (parcel.job->terms.handed_back != delivery.handed_back()) break;
      if (first.load == 0) append(parcel, writer, delivery);
      ++count;
      runs.end_message();
    }
    if (channel.shared) runs.add_member(parcel.outlet->member, parcel.outlet->worker);
    if (!channel.is_common()) ++parcel.outlet->charged;
    channel.sent_bytes += parcel.cost();
    sent_bytes_ += parcel.cost();
    unhurried = unhurried && parcel.job->terms.unhurried && parcel.outlet->room >= ample_room / 2;
    previous = &parcel;
  }
  runs.end_message();
  delivery.set_unhurried(unhurried && channel.sent_bytes < window_min / 16);
  delivery.set_count(count);
  send_(channel.receiver.peer, frame, first.load == 0 ? writer.finish().body : Buffer());
  channel.frames.push({channel.oldest + channel.sent, {host_.env.now(), channel.sent_bytes}});
}

// --- Receipts ---

void Channels::on_receipt(PeerRef from, const interest::Receipt& receipt) {
  const auto known = receivers_.find(from);
  if (known == receivers_.end()) return;
  Receiver& receiver = known->second;
  const auto found = receiver.channels.find({receipt.shared(), receipt.member()});
  Channel* const channel = found == receiver.channels.end() ? nullptr : &found->second;
  // With nothing in flight, the receipt for an earlier attempt still tells a member's room.
  const bool is_current = channel && receipt.attempt() == channel->attempt;
  if (is_current
          ? receipt.next() < channel->oldest || receipt.next() > channel->oldest + channel->sent
          : channel && !channel->shared && channel->sent != 0)
    return;
  const auto for_each_state = [&](const auto& visit) {
    const auto visit_known = [&](const interest::Receipt& state) {
      const auto outlet = outlets_.find({from.index(), state.member()});
      if (outlet != outlets_.end()) visit(*outlet->second, state);
    };
    if (!receipt.shared()) return visit_known(receipt);
    std::ranges::for_each(receipt.members(), visit_known);
  };

  if (!std::exchange(receiver.has_answered, true)) measure(receiver);  // the link may be new
  receiver.silent_ticks = receiver.link_failures = 0;
  receiver.suspected = receiver.down = false;
  for_each_state([this](Outlet& outlet, const auto& state) { update(outlet, state); });
  if (is_current) confirm(*channel, receipt);
  if (is_current && receipt.refused()) take_back(*channel);
  for_each_state([this](Outlet& outlet, const auto& /*state*/) {
    outlet.discards = false;
    if (!outlet.gone || outlet.charged != 0) return give_turn(outlet);
    std::vector<Parcel> returned;
    while (!outlet.waiting.empty()) release(returned.emplace_back(outlet.waiting.pop()));
    owner_.on_returned(std::move(returned));
  });
  unblock(receiver);
}

void Channels::unblock(Receiver& receiver) {
  for (Channel* blocked : std::exchange(receiver.blocked, {})) {
    blocked->blocked = false;
    schedule(*blocked);
  }
}

void Channels::update(Outlet& outlet, const interest::Receipt& state) {
  outlet.lagging = state.lagging();
  outlet.gone = state.gone();
  outlet.discards = state.discarded();
  // Its peer discards what is left for it, so the channel need not stop.
  outlet.room = outlet.gone && outlet.shared && outlet.queue.empty() ? UINT32_MAX : state.room();
  if (!std::exchange(outlet.missed, false) || outlet.gone) return;
  interest::Frame frame;
  frame.mutable_missed()->add_filters(outlet.member);
  send_(outlet.peer(), frame, {});
}

void Channels::confirm(Channel& channel, const interest::Receipt& receipt) {
  std::size_t bytes = 0;
  const std::size_t count = receipt.next() - channel.oldest;
  for (; channel.oldest < receipt.next(); ++channel.oldest, channel.parcels.pop_front()) {
    const Parcel& parcel = channel.parcels.front();
    if (channel.parcels.size() > lookahead) __builtin_prefetch(channel.parcels[lookahead].outlet);
    bytes += parcel.cost();
    channel.receiver.confirmed_bytes += wire::flow_bytes(parcel.size, 1);
    --parcel.outlet->charged;
    release(parcel);
    if (parcel.job) owner_.on_confirmed(parcel);
  }
  channel.sent -= count;
  channel.bytes -= bytes;
  channel.sent_bytes -= bytes;
  sent_bytes_ -= bytes;
  channel.silent_ticks = 0;
  std::optional<TransferWindow::Mark> mark;
  while (!channel.frames.empty() && channel.frames.front().first <= channel.oldest)
    mark = channel.frames.pop().second;
  if (mark && !receipt.refused()) channel.window.acknowledged(*mark, bytes, host_.env.now());
  channel.receiver.window = channel.window.size();
  if (channel.sent < channel.parcels.size() || !channel.turns.empty()) schedule(channel);
}

// Starts a new attempt.
void Channels::take_back(Channel& channel) {
  std::deque<Parcel> parcels = std::exchange(channel.parcels, {});
  const std::size_t charged = channel.is_common() ? parcels.size() : channel.sent;
  for (std::size_t index = 0; index < charged; ++index) --parcels[index].outlet->charged;
  bool was_carried = false;
  for (std::size_t index = 0; index < channel.sent; ++index)
    was_carried |= std::exchange(parcels[index].place, {}).load != 0;
  if (was_carried) carriers_.doubt(channel.receiver.peer);
  if (channel.is_common()) {
    channel.turns = {};
    for (auto& [id, outlet] : channel.receiver.outlets) {
      outlet.has_turn = false;
      while (!outlet.waiting.empty()) parcels.push_back(outlet.waiting.pop());
    }
  }
  channel.attempt = ++last_attempt_;
  channel.window.reset();
  channel.frames = {};
  sent_bytes_ -= channel.sent_bytes;
  channel.oldest = channel.sent = channel.bytes = channel.sent_bytes = 0;
  std::vector<Parcel> returned;
  for (const Parcel& parcel : parcels) {
    release(parcel);
    if (!parcel.job) continue;
    Outlet& outlet = *parcel.outlet;
    const bool may_move = !outlet.queue.empty() && parcel.entry().number == 0;
    if (outlet.gone || outlet.is_down() || (may_move && (!outlet.shared || outlet.room == 0)))
      returned.push_back(parcel);
    else
      add(outlet, parcel);
  }
  owner_.on_returned(std::move(returned));
}

std::vector<Channels::Parcel> Channels::clear() {
  std::vector<Parcel> all;
  for (auto& [peer, receiver] : receivers_) {
    for (const auto& [key, channel] : receiver.channels)
      all.insert(all.end(), channel.parcels.begin(), channel.parcels.end());
    for (auto& [id, outlet] : receiver.outlets)
      while (!outlet.waiting.empty()) all.push_back(outlet.waiting.pop());
  }
  std::erase_if(all, [](const Parcel& parcel) { return !parcel.job; });
  for (Parcel& parcel : all) parcel.outlet = nullptr;
  receivers_.clear();
  outlets_.clear();
  due_.clear();
  bytes_ = sent_bytes_ = 0;
  return all;
}

}  // namespace canopy::pattern
