#include "overlay/channel/sender.hpp"

#include <algorithm>

#include "overlay/channel/delivery_runs.hpp"

namespace canopy::channel {
namespace {

// A destination's turn in the common channel ends after this many bytes.
constexpr std::size_t turn_bytes = std::size_t{16} << 10;
// This bounds the size of a frame's header.
constexpr std::size_t frame_copies_max = 4096;
// With more destinations than this, loops prefetch that of the copy `lookahead` places ahead.
constexpr std::size_t cached_destinations_max = 256;
constexpr std::size_t lookahead = 8;

// On the wire, an entry's number is the sequence of its id, so its key goes into the header.
void append(const Sender::Copy& copy, wire::BatchWriter& writer, interest::pb::Delivery& delivery) {
  const wire::NamedEntry& entry = copy.entry();
  if (entry.number != 0 || !delivery.keys().empty()) {
    delivery.mutable_keys()->Resize(static_cast<int>(writer.count()), 0);
    delivery.add_keys(entry.number);
  }
  copy.pending->append_to(writer, copy.item, copy.stamp());
}

// The receipt of a copy may be delayed only while its destination is far from full.
bool is_unhurried(const Sender::Copy& copy) {
  return copy.pending->terms.unhurried && copy.destination->room >= interest::ample_room / 2;
}

}  // namespace

Sender::Destination& Sender::destination_of(const interest::Entry& filter) {
  Destination*& destination = destinations_[{filter.owner.index(), filter.id}];
  if (destination) return *destination;
  const auto [found, is_new] = receivers_.try_emplace(filter.owner, Remote{filter.owner});
  Remote& receiver = found->second;
  if (is_new) measure(receiver);
  destination =
      &receiver.destinations.try_emplace(filter.id, Destination{receiver, filter.id}).first->second;
  destination->route = filter.is_route();
  receiver.has_new_routes |= filter.is_route();
  destination->shared = filter.is_route() || filter.shares_channel;
  // The room is a guess until a receipt tells it.
  if (filter.is_route()) {
    destination->room = UINT32_MAX;
  } else {
    destination->room = destination->shared ? interest::ample_room : wire::batch_count_max;
  }
  destination->queue = filter.queue();
  if (!filter.queue().empty()) {
    destination->work =
        filter.at_most_once ? Destination::Work::at_most_once : Destination::Work::repeatable;
  }
  start_ticks();
  return *destination;
}

Sender::Channel& Sender::channel_of(Remote& receiver, bool shared, std::uint64_t id) {
  const std::pair key(shared, id);
  const auto found = receiver.channels.find(key);
  if (found != receiver.channels.end()) return found->second;
  const std::uint64_t attempt = ++last_attempt_;
  return receiver.channels.emplace(key, Channel{receiver, shared, id, attempt}).first->second;
}

std::string_view Sender::Copy::stamp() const {
  return destination->route ? pending->stamp_of(item) : std::string_view();
}

void Sender::add(Destination& destination, Copy copy) {
  copy.destination = &destination;
  const std::size_t size = copy.run ? copy.run->size : copy.entry().size() + copy.stamp().size();
  copy.size = size;
  destination.idle_ticks = 0;
  ++destination.unconfirmed;
  destination.bytes += size;
  destination.receiver.bytes += size;
  bytes_ += size;
  if (copy.kept) destination.receiver.kept += copy.count;
  const bool is_overdue = destination.is_overdue() && &destination.receiver != falling_silent_;
  if (is_overdue || destination.is_passed_over()) keep(copy);
  Channel& channel =
      channel_of(destination.receiver, destination.shared,
                 destination.shared ? copy.pending->terms.sender : destination.member);
  if (channel.is_common()) {
    if (!destination.waiting.empty() || !channel.turns.empty() ||
        !may_admit(channel, destination)) {
      destination.waiting.push(copy);
      give_turn(destination);
      return;
    }
    ++destination.charged;
  }
  channel.copies.push_back(copy);
  channel.bytes += copy.cost();
  schedule(channel);
}

// Undoes what add() has counted for the destination and its peer, except for `charged`.
void Sender::release(const Copy& copy) noexcept {
  const std::size_t size = copy.size;
  --copy.destination->unconfirmed;
  copy.destination->bytes -= size;
  copy.destination->receiver.bytes -= size;
  bytes_ -= size;
  if (copy.kept) copy.destination->receiver.kept -= copy.count;
}

// Lets the copy's publish complete without a receipt. A job that may run twice is not kept, because
// another member can take it.
void Sender::keep(Copy& copy) {
  Remote& receiver = copy.destination->receiver;
  if (!copy.pending || copy.kept || copy.destination->repeats() || !owner_.may_keep()) return;
  // A publish that counts the members waits for as long as the peer may only be slow.
  const bool counts_members = !copy.pending->tallies.empty();
  if (counts_members && !receiver.health.is_silent()) return;
  copy.kept = true;
  receiver.require_report(DueReport::settlement);
  receiver.kept += copy.count;
  owner_.on_kept(copy);
}

std::size_t Sender::kept_copies() const {
  std::size_t copies = 0;
  for (const auto& [peer, receiver] : receivers_) copies += receiver.kept;
  return copies;
}

bool Sender::find_movable_job(const std::function<bool(const Copy&)>& visit) const {
  for (const auto& [peer, receiver] : receivers_) {
    for (const auto& [key, channel] : receiver.channels) {
      for (std::size_t index = 0; index < channel.copies.size(); ++index) {
        const Copy& copy = channel.copies[index];
        if (!copy.pending || copy.pending->terms.sender == 0) continue;
        const Destination& to = *copy.destination;
        const bool may_move = to.is_worker() && (index >= channel.sent || to.repeats());
        if (may_move && visit(copy)) return true;
      }
    }
  }
  return false;
}

void Sender::note_loss(Destination& destination, const Copy& copy) {
  destination.losses.note_missed(copy.count, !copy.in_doubt);
  destination.receiver.require_report(DueReport::losses);
}

void Sender::note_overrun(Destination& destination, const Copy& copy) {
  destination.losses.note_overrun(copy.count);
  destination.receiver.require_report(DueReport::losses);
}

// Tells a peer that has answered what it has lost, and whether all of its kept copies are done.
void Sender::settle(Remote& receiver) {
  interest::pb::Frame frame;
  if (receiver.due_report == DueReport::losses) {
    receiver.due_report = DueReport::settlement;
    for (auto& [id, destination] : receiver.destinations)
      destination.losses.report(id, destination.is_gone(), frame);
  }
  if (receiver.kept == 0) {
    receiver.due_report = DueReport::nothing;
    if (const std::uint64_t number = owner_.on_settled(receiver.peer, frame.has_missed()))
      frame.mutable_missed()->set_settled(number);
  }
  if (frame.has_missed()) send_(receiver.peer, frame, {});
}

// A peer that does not answer has an outage, and not a slow link. The limit therefore applies
// neither to a suspected peer nor to the backlog that its outage has left.
bool Sender::is_overrun(const Destination& destination) const {
  if (!destination.is_passed_over() || destination.is_suspected()) return false;
  const Remote& receiver = destination.receiver;
  return receiver.bytes > receiver.outage_bytes + host_.config.lagging_backlog_max ||
         !owner_.may_keep();
}

bool Sender::has_copies(PeerRef peer, std::uint64_t member) const {
  const auto found = destinations_.find({peer.index(), member});
  return found != destinations_.end() && found->second->unconfirmed != 0;
}

// --- Sending ---

void Sender::schedule(Channel& channel) {
  if (channel.due) return;
  channel.due = true;
  due_.push_back(&channel);
}

// Queues the destination for a turn in the common channel, if it has copies and room for them.
void Sender::give_turn(Destination& destination) {
  if (destination.waiting.empty() || destination.charged >= destination.room ||
      destination.has_turn)
    return;
  destination.has_turn = true;
  Channel& common = channel_of(destination.receiver, true, 0);
  common.turns.push(&destination);
  schedule(common);
}

bool Sender::may_admit(const Channel& common, const Destination& destination) const noexcept {
  return destination.charged < destination.room &&
         common.bytes < within_budget(common.window.size());
}

// Admits waiting copies to the common channel until its window is full.
void Sender::take_turns(Channel& common) {
  while (!common.turns.empty() && common.bytes < within_budget(common.window.size())) {
    Destination& destination = *common.turns.pop();
    destination.has_turn = false;
    const std::size_t end = common.bytes + turn_bytes;
    while (common.bytes < end && !destination.waiting.empty() &&
           destination.charged < destination.room) {
      common.copies.push_back(destination.waiting.pop());
      common.bytes += common.copies.back().cost();
      ++destination.charged;
    }
    give_turn(destination);
  }
}

void Sender::flush() {
  const bool has_sent_loads = carrier_.flush();
  if (has_sent_loads)
    for (auto& [peer, receiver] : receivers_) unblock(receiver);
  // NOLINTNEXTLINE(modernize-loop-convert): copies that are taken back make other channels due
  for (std::size_t index = 0; index < due_.size(); ++index) send(*due_[index]);
  due_.clear();
}

bool Sender::may_send(const Channel& channel) const {
  return channel.sent < channel.copies.size() && may_send(channel, channel.copies[channel.sent]);
}

// The common channel has checked the room when it admitted the copy. A frame must not leave before
// the load that it refers to.
inline bool Sender::may_send(const Channel& channel, const Copy& next) const {
  return (channel.is_common() || next.destination->charged < next.destination->room) &&
         (next.place.load == 0 || carrier_.has_left(next.place.load));
}

void Sender::send(Channel& channel) {
  if (channel.sent == 0 && !channel.copies.empty() && channel.copies.front().destination->is_gone())
    take_back(channel);
  take_turns(channel);
  while (may_send(channel) && channel.sent_bytes < within_budget(channel.window.size())) {
    if (channel.copies[channel.sent].run) {
      send_run(channel);
    } else {
      send_messages(channel);
    }
  }
  channel.due = false;
  channel.idle_ticks = 0;
  if (channel.sent < channel.copies.size() && !may_send(channel) && !channel.blocked) {
    channel.blocked = true;
    channel.receiver.blocked.push_back(&channel);
  }
}

// Without messages, the frame is a *probe*, which only asks for a receipt.
interest::pb::Frame Sender::frame_of(const Channel& channel) {
  interest::pb::Frame frame;
  interest::pb::Delivery& delivery = *frame.mutable_delivery();
  delivery.set_member(channel.id);
  delivery.set_shared(channel.shared);
  delivery.set_attempt(channel.attempt);
  delivery.set_oldest(channel.oldest);
  delivery.set_first(channel.oldest + channel.sent);
  return frame;
}

// Turns a carried copy into a direct one if its load will not reach the peer. The peer may have
// failed to join the carrier, or may have left it, since the copy was added.
void Sender::check_place(Channel& channel, Copy& copy) const {
  if (copy.place.load == 0 || carrier_.reaches(channel.receiver.peer, copy.place.load)) return;
  channel.bytes += copy.size - copy.cost();
  copy.place = {};
}

// Sends as many of the next copies as fit one frame. A frame either contains its messages, or
// refers to messages of one load, in the order of that load.
void Sender::send_messages(Channel& channel) {
  check_place(channel, channel.copies[channel.sent]);
  interest::pb::Frame frame = frame_of(channel);
  interest::pb::Delivery& delivery = *frame.mutable_delivery();
  delivery.set_handed_back(channel.copies[channel.sent].pending->terms.handed_back);
  const LoadPlace first = channel.copies[channel.sent].place;
  delivery.set_load(first.load);
  delivery.set_load_index(first.index);
  wire::BatchWriter writer;
  RunWriter runs(delivery);
  std::uint32_t count = 0;
  std::string mask;
  const bool may_skip = first.load != 0;
  bool unhurried = true;
  const Copy* previous = nullptr;
  const std::size_t end = std::min(channel.sent + frame_copies_max, channel.copies.size());
  if (first.load == 0) writer.reserve(channel.bytes - channel.sent_bytes, end - channel.sent);
  for (auto next = channel.copies.begin() + static_cast<std::ptrdiff_t>(channel.sent);
       channel.sent < end && may_send(channel, *next); ++channel.sent, ++next) {
    Copy& copy = *next;
    if (copy.run) break;
    if (copy.place.load != first.load) check_place(channel, copy);
    if (destinations_.size() > cached_destinations_max && end > channel.sent + lookahead)
      __builtin_prefetch(next[lookahead].destination);
    if (copy.place.load != first.load) break;
    // Consecutive copies of one message share it in the frame, unless only one has a stamp.
    const bool shares_message = channel.shared && previous && previous->pending == copy.pending &&
                                previous->item == copy.item && previous->size == copy.size &&
                                previous->place.index == copy.place.index;
    if (!shares_message) {
      const int distance = previous ? copy.place.index - previous->place.index : 1;
      const bool fits = first.load == 0 ? writer.has_room_for(copy.size)
                                        : distance == 1 || (distance > 1 && may_skip);
      if (!fits) break;
      if (copy.pending->terms.handed_back != delivery.handed_back()) break;
      if (first.load == 0) append(copy, writer, delivery);
      if (may_skip) add_to_mask(mask, copy.place.index - first.index);
      ++count;
      runs.end_message();
    }
    if (channel.shared) runs.add_member(copy.destination->member, copy.destination->is_worker());
    charge(channel, copy);
    unhurried = unhurried && is_unhurried(copy);
    previous = &copy;
  }
  runs.end_message();
  delivery.set_unhurried(unhurried);
  delivery.set_count(count);
  const bool has_skipped = may_skip && previous->place.index >= first.index + count;
  if (has_skipped) delivery.set_load_mask(std::move(mask));
  transmit(channel, frame, first.load == 0 ? writer.finish().body : Buffer());
}

// Sends the next copy, which is a run, together with its copies for the peer's other routes.
void Sender::send_run(Channel& channel) {
  PendingBatch& pending = *channel.copies[channel.sent].pending;
  PendingBatch::Run& run = *channel.copies[channel.sent].run;
  interest::pb::Frame frame = frame_of(channel);
  interest::pb::Delivery& delivery = *frame.mutable_delivery();
  delivery.set_whole(true);
  delivery.set_count(run.count);
  if (run.has_one_name) {
    const PendingBatch::Item& first = pending.items[run.first];
    delivery.set_name(first.entry.name.data(), first.entry.name.size());
    delivery.set_sequence(first.sequence);
  }
  RunWriter runs(delivery);
  bool unhurried = true;
  for (; may_send(channel) && channel.copies[channel.sent].run == &run; ++channel.sent) {
    const Copy& copy = channel.copies[channel.sent];
    runs.add_member(copy.destination->member, false);
    charge(channel, copy);
    unhurried = unhurried && is_unhurried(copy);
  }
  runs.end_message(run.count);
  delivery.set_unhurried(unhurried);
  transmit(channel, frame, pending.encode(run));
}

// Counts a copy that is being put into a frame.
inline void Sender::charge(Channel& channel, const Copy& copy) noexcept {
  if (!channel.is_common()) ++copy.destination->charged;
  channel.sent_bytes += copy.cost();
  sent_bytes_ += copy.cost();
}

// Sends a frame, whose copies are the last ones in flight.
void Sender::transmit(Channel& channel, interest::pb::Frame& frame, Buffer body) {
  // Only a sender's own channel to another peer can spare receipts, while its window is nearly
  // empty.
  const bool needs_receipt = !channel.shared || channel.is_common() ||
                             channel.receiver.peer == host_.self() ||
                             channel.sent_bytes >= window_min / 16;
  if (needs_receipt) frame.mutable_delivery()->set_unhurried(false);
  send_(channel.receiver.peer, frame, std::move(body));
  const MonoTime now = host_.env.now();
  channel.frames.push({channel.oldest + channel.sent, {now, channel.sent_bytes}});
  channel.delay.sent(channel.oldest + channel.sent, now);
  if (check_at_ == never && channel.receiver.peer != host_.self())
    check_at_ = host_.env.wake_after(check_interval);
}

// --- Receipts ---

void Sender::on_receipt(PeerRef from, const interest::pb::Receipt& receipt) {
  const auto known = receivers_.find(from);
  if (known == receivers_.end()) return;
  Remote& receiver = known->second;
  const auto found = receiver.channels.find({receipt.shared(), receipt.member()});
  Channel* const channel = found == receiver.channels.end() ? nullptr : &found->second;
  const bool is_current = channel && receipt.attempt() == channel->attempt;
  if (is_current) {
    if (receipt.next() < channel->oldest || receipt.next() > channel->oldest + channel->sent)
      return;
  } else if (channel && !channel->shared && channel->sent != 0) {
    // The receipt for an earlier attempt tells a member's room only if nothing is in flight.
    return;
  }
  // A receipt describes the member of its channel, or any number of members if that is shared.
  const auto for_each_state = [&](const auto& visit) {
    const auto visit_known = [&](const interest::pb::Receipt& state) {
      const auto destination = destinations_.find({from.index(), state.member()});
      if (destination != destinations_.end()) visit(*destination->second, state);
    };
    if (receipt.shared()) {
      std::ranges::for_each(receipt.members(), visit_known);
    } else {
      visit_known(receipt);
    }
  };

  note_answer(receiver);
  bool begins_to_drop = false;
  for_each_state([&](Destination& destination, const auto& state) {
    begins_to_drop |= state.drops() && !destination.drops;
    update(destination, state);
  });
  if (begins_to_drop && receiver.late) pass_over_routes(receiver);
  if (is_current) confirm(*channel, receipt);
  if (is_current && receipt.refused()) take_back(*channel);
  for_each_state([this](Destination& destination, const auto& /*state*/) {
    destination.discards = false;
    if (!destination.is_gone() || destination.charged != 0) {
      give_turn(destination);
      return;
    }
    std::vector<Copy> returned;
    while (!destination.waiting.empty()) {
      returned.push_back(destination.waiting.pop());
      release(returned.back());
    }
    owner_.on_returned(std::move(returned));
  });
  unblock(receiver);
  if (receiver.due_report != DueReport::nothing) settle(receiver);
}

void Sender::note_answer(Remote& receiver) {
  if (!receiver.has_answered) {
    receiver.has_answered = true;
    measure(receiver);  // There may have been no link at the first measurement.
  }
  receiver.outage_bytes = receiver.health.is_suspected()
                              ? receiver.bytes
                              : std::min(receiver.outage_bytes, receiver.bytes);
  receiver.link_failures = 0;
  receiver.unanswered_checks = 0;
  // Even a receipt that confirms nothing counts as progress, so publishes wait for a full member.
  receiver.health.note_answer();
  receiver.health.note_progress();
}

void Sender::unblock(Remote& receiver) {
  for (Channel* blocked : std::exchange(receiver.blocked, {})) {
    blocked->blocked = false;
    schedule(*blocked);
  }
}

void Sender::update(Destination& destination, const interest::pb::Receipt& state) {
  using State = Destination::State;
  if (state.gone()) {
    destination.state = State::gone;
  } else {
    destination.state = state.lagging() ? State::lagging : State::active;
  }
  destination.drops = state.drops();
  destination.receiver.may_drop |= state.drops();
  destination.discards = state.discarded();
  // The peer discards what is left for a former subscription, so the channel need not stop.
  const bool is_discarding = state.gone() && destination.shared && !destination.is_worker();
  destination.room = is_discarding ? UINT32_MAX : state.room();
}

void Sender::confirm(Channel& channel, const interest::pb::Receipt& receipt) {
  std::size_t bytes = 0;
  const std::size_t count = receipt.next() - channel.oldest;
  while (channel.oldest < receipt.next()) {
    const Copy& copy = channel.copies.front();
    if (destinations_.size() > cached_destinations_max && channel.copies.size() > lookahead)
      __builtin_prefetch(channel.copies[lookahead].destination);
    bytes += copy.cost();
    channel.receiver.health.count_confirmed(wire::flow_bytes(copy.size, copy.count));
    --copy.destination->charged;
    release(copy);
    if (copy.pending) owner_.on_confirmed(copy);
    ++channel.oldest;
    channel.copies.pop_front();
  }
  channel.sent -= count;
  channel.bytes -= bytes;
  channel.sent_bytes -= bytes;
  sent_bytes_ -= bytes;
  channel.quiet_ticks = 0;
  std::optional<TransferWindow::Mark> mark;
  while (!channel.frames.empty() && channel.frames.front().first <= channel.oldest)
    mark = channel.frames.pop().second;
  channel.delay.confirmed(channel.oldest, host_.env.now());
  if (mark && !receipt.refused()) channel.window.acknowledged(*mark, bytes, host_.env.now());
  channel.receiver.window = channel.window.size();
  if (channel.sent < channel.copies.size() || !channel.turns.empty()) schedule(channel);
}

// Starts a new attempt. The channel's copies are added again in their order, except for those that
// go back to the owner.
void Sender::take_back(Channel& channel) {
  std::deque<Copy> copies = std::exchange(channel.copies, {});
  const std::size_t charged = channel.is_common() ? copies.size() : channel.sent;
  for (std::size_t index = 0; index < charged; ++index) --copies[index].destination->charged;
  // The load may be what the peer lacks, so the copies that were sent go directly next time.
  bool was_carried = false;
  for (std::size_t index = 0; index < channel.sent; ++index) {
    was_carried |= copies[index].place.load != 0;
    copies[index].place = {};
  }
  if (was_carried) carrier_.doubt(channel.receiver.peer);
  if (channel.is_common()) {
    channel.turns = {};
    for (auto& [id, destination] : channel.receiver.destinations) {
      destination.has_turn = false;
      while (!destination.waiting.empty()) copies.push_back(destination.waiting.pop());
    }
  }
  channel.attempt = ++last_attempt_;
  channel.window.reset();
  channel.frames = {};
  channel.delay = {};
  sent_bytes_ -= channel.sent_bytes;
  channel.oldest = 0;
  channel.sent = 0;
  channel.bytes = 0;
  channel.sent_bytes = 0;
  std::vector<Copy> returned;
  for (const Copy& copy : copies) {
    release(copy);
    if (!copy.pending) continue;
    Destination& destination = *copy.destination;
    const bool may_move = destination.is_worker() && !copy.has_key();
    const bool may_be_full = !destination.shared || destination.room == 0;
    if (destination.is_gone() || destination.is_down() || (may_move && may_be_full))
      returned.push_back(copy);
    else
      add(destination, copy);
  }
  owner_.on_returned(std::move(returned));
}

std::vector<Sender::Copy> Sender::clear() {
  std::vector<Copy> all;
  for (auto& [peer, receiver] : receivers_) {
    for (const auto& [key, channel] : receiver.channels)
      all.insert(all.end(), channel.copies.begin(), channel.copies.end());
    for (auto& [id, destination] : receiver.destinations)
      while (!destination.waiting.empty()) all.push_back(destination.waiting.pop());
  }
  std::erase_if(all, [](const Copy& copy) { return !copy.pending; });
  for (Copy& copy : all) copy.destination = nullptr;
  receivers_.clear();
  destinations_.clear();
  due_.clear();
  bytes_ = 0;
  sent_bytes_ = 0;
  return all;
}

}  // namespace canopy::channel
