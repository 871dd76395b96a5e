#include "overlay/peer/subscriptions/subscription_state.hpp"

#include <algorithm>
#include <utility>

#include "base/prefetch.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/open_request.hpp"
#include "overlay/peer/subscriptions/presence_merge.hpp"
#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::detail {
namespace {

// A waiting payload smaller than this is copied out of the block that it was
// read into, so that it does not keep the whole block alive.
constexpr std::size_t small_payload = 1024;

// How far a paced queue may exceed its bounds: a window in flight, and a replayed history.
constexpr std::size_t overshoot_bytes_max = std::size_t{32} << 20;

constexpr std::size_t extra_bytes_max = std::size_t{64} << 20;

std::size_t bytes_of(const Message& message) {
  std::size_t bytes = sizeof(Message) + message.group.name.size() + message.group.creator.size() +
                      message.payload.size();
  for (const auto& [key, value] : message.headers) bytes += key.size() + value.size() + 64;
  return bytes;
}

// From now on he is told if nobody waits for his reply any more.
void hand_out(Event& event) {
  auto* message = std::get_if<Message>(&event);
  if (!message || !message->request) return;
  message->request->handle->hand_out();
  if (message->request->handle->over() && !message->anycast) message->request.reset();
}

// The cause, if the event reports a loss of unknown size.
std::optional<LossCause> unknown_loss(const Event& event) {
  if (const auto* lost = std::get_if<Lost>(&event); lost && lost->count == 0) return lost->cause;
  if (const auto* gap = std::get_if<Gap>(&event);
      gap && gap->last == 0 && !SubscriptionReader::is_skip(event))
    return gap->cause;
  return std::nullopt;
}

// One at least: a subscriber is to learn that there was something.
std::uint64_t messages_in(const Event& event) {
  if (const auto* lost = std::get_if<Lost>(&event)) return std::max<std::uint64_t>(lost->count, 1);
  if (std::holds_alternative<NoLast>(event) || SubscriptionReader::is_skip(event)) return 0;
  const auto* gap = std::get_if<Gap>(&event);
  return gap && gap->last > gap->first ? gap->last - gap->first + 1 : 1;
}

}  // namespace

SubscriptionReader& SubscriptionReader::of(const Subscription& subscription) {
  return SubscriptionState::of(subscription);
}

std::shared_ptr<SubscriptionReader> SubscriptionReader::share(const Subscription& subscription) {
  return SubscriptionState::of(subscription).shared_from_this();
}

void SubscriptionReader::track(QueueRoom& room, std::shared_ptr<ClientProgress> client) {
  SubscriptionState::attach(room, std::move(client));
}

SubscriptionState::SubscriptionState(GroupName group, JoinOptions options)
    : SubscriptionReader(options),
      group_(std::move(group)),
      client_(options.shared_room ? options.shared_room->client_ : nullptr),
      order_(OrderedRoom::of(options.shared_room).order.get()),
      tag_(OrderedRoom::of(options.shared_room).tag) {}

SubscriptionState::~SubscriptionState() {
  release(bytes_);
  if (client_) client_->unwatch(room_signal_);
}

void SubscriptionState::on_end(std::function<void()> ended) {
  std::lock_guard lock(*this);
  ended_ = std::move(ended);
}

void SubscriptionState::receive(std::size_t max_events, std::shared_ptr<Receive> operation) {
  std::lock_guard lock(*this);
  if (waiting_ && !waiting_->claimed()) return operation->fail(errc::busy);
  on_asked_for_more();
  release_jobs(jobs_taken_);
  if (deliverable()) {
    if (operation->claim()) operation->finish({}, take(max_events));
  } else if (over_) {
    operation->fail(errc::not_joined);
  } else {
    latest_receive_.store(operation.get(), std::memory_order_relaxed);
    waiting_ = std::move(operation);
    waiting_max_ = max_events;
  }
}

void SubscriptionState::prefetch() const noexcept {
  constexpr std::size_t hot_bytes = 368;  // including the mutex of a subclass
  prefetch_bytes(this, 1);
  prefetch_objects(options_.queue_bytes_max, options_.shared_room, options_.positions);
  prefetch_bytes(&client_, hot_bytes);
}

void SubscriptionState::prefetch_receive() const noexcept {
  constexpr std::size_t receive_bytes = 192;
  if (const void* receive = latest_receive_.load(std::memory_order_relaxed))
    prefetch_bytes(receive, receive_bytes);
}

SubscriptionState::Polled SubscriptionState::poll(std::size_t max_events,
                                                  std::function<void()> ready) {
  const std::lock_guard lock(*this);
  if (max_events != 0) on_asked_for_more();
  Polled polled;
  if (max_events != 0) release_jobs(jobs_taken_);
  if (max_events != 0 && deliverable()) polled.events = take(max_events);
  polled.has_more = deliverable();
  polled.is_over = over_ && !polled.has_more;
  if (!polled.has_more && !over_) ready_ = std::move(ready);
  polled.has_more |= jobs_taken_ != 0 && !over_;
  return polled;
}

void SubscriptionState::finish_jobs(std::uint64_t count) {
  const std::lock_guard lock(*this);
  release_jobs(std::min(count, jobs_taken_));
}

void SubscriptionState::release_jobs(std::uint64_t count) {
  if (count == 0) return;
  jobs_taken_ -= count;
  if (options_.prefetch != 0 && room_signal_) room_signal_->raise();
}

// How many more jobs the subscriber wants now, whether or not they fit in the queue.
std::uint64_t SubscriptionState::job_room() const noexcept {
  const std::uint64_t shared = client_ ? client_->anycast_room() : UINT64_MAX;
  const std::uint64_t limit = options_.prefetch;
  return limit == 0 ? shared
                    : std::min(shared, limit - std::min(limit, jobs_queued_ + jobs_taken_));
}

std::uint32_t SubscriptionState::unprocessed_jobs() const noexcept {
  if (client_) return client_->anycasts;
  // A daemon's client takes its jobs long before it runs them.
  const bool counts_taken = options_.prefetch != 0 || options_.shared_room;
  return static_cast<std::uint32_t>(kept_.size() + (counts_taken ? jobs_taken_ : 0));
}

void SubscriptionState::leave() {
  std::vector<Delivery> work = withdraw_work();
  std::function<void()> ended;
  Fifo<Queued> dropped;
  Fifo<Queued> dropped_too;
  {
    std::lock_guard lock(*this);
    ended = std::exchange(ended_, nullptr);
    drained_ = nullptr;
    over_ = true;
    std::swap(dropped, queue_);
    std::swap(dropped_too, kept_);
    release(bytes_);
    lost_here_ = 0;
    events_ = 0;
    ready_ = nullptr;
    presence_.reset();
    if (waiting_) waiting_->fail(errc::not_joined);
    waiting_.reset();
  }
  if (ended) ended();
  hand_back({std::move(work)});
}

std::vector<SubscriptionState::Delivery> SubscriptionState::withdraw_work() {
  const std::lock_guard lock(*this);
  // A direct subscription shares nothing, but its room is measured in the same way.
  if (options_.direct && options_.queue_group.empty()) return {};
  sealed_ = true;
  std::vector<Delivery> work;
  Fifo<Queued> rest;
  Fifo<Queued> kept_rest;
  while (!empty()) {
    Fifo<Queued>& queue = next_queue();
    if (is_work(queue.front().event)) {
      Queued run = dequeue(queue);
      work.push_back({std::move(run.event), run.count, {}, std::move(run.keys)});
    } else {
      (&queue == &kept_ ? kept_rest : rest).push(queue.pop());
    }
  }
  queue_ = std::move(rest);
  kept_ = std::move(kept_rest);
  if (room_signal_) room_signal_->raise();
  if (!work.empty()) notify_if_drained();
  return work;
}

void SubscriptionState::hand_back(Handback work) {
  if (!work.runs.empty() && hand_back_) return hand_back_(shared_from_this(), std::move(work));
  if (work.done) work.done({});
}

void SubscriptionState::offer_work(const std::function<void()>& then) {
  std::unique_lock lock(*this);
  const bool draining = over_;
  lock.unlock();
  if (draining) return then();
  Handback work{withdraw_work()};
  for (const Delivery& run : work.runs) work.keepable += run.count;
  work.done = [self = shared_from_this(), runs = work.runs, then](const HandedBack& outcome) {
    if (outcome.kept) self->restore(runs);
    if (outcome.discarded != 0)
      self->push(Lost{outcome.discarded, true, LossCause::not_subscribed});
    then();
  };
  hand_back(std::move(work));
}

void SubscriptionState::restore(std::vector<Delivery> runs) {
  std::unique_lock lock(*this);
  if (over_) {
    lock.unlock();
    return hand_back({std::move(runs)});
  }
  for (Delivery& run : runs) enqueue_extra(std::move(run));
  hand_over(lock);
}

void SubscriptionState::drain() {
  std::function<void()> ended;
  {
    const std::lock_guard lock(*this);
    ended = ended_;
  }
  if (detach(errc::cancelled) && ended) ended();
}

void SubscriptionState::on_drained(std::function<void()> drained) {
  std::lock_guard lock(*this);
  drained_ = std::move(drained);
}

StreamPosition SubscriptionState::position() {
  std::lock_guard lock(*this);
  return position_;
}

void SubscriptionState::keep_cursor() {
  const std::lock_guard lock(*this);
  cursor_ = std::make_unique<wire::Cursor>();
  if (!first_mark) return;
  *cursor_ = wire::Cursor::decode(options_.cursor.value_or("")).value_or(wire::Cursor());
  cursor_->note(first_mark);
}

std::string SubscriptionState::cursor() {
  const std::lock_guard lock(*this);
  return cursor_ ? cursor_->encode() : "";
}

std::size_t SubscriptionState::queued_events() {
  const std::lock_guard lock(*this);
  return size();
}

void SubscriptionState::set_position(const StreamPosition& position) {
  std::lock_guard lock(*this);
  position_ = position;
}

// An ordered subscriber keeps its overshoot: it continues after the last message queued.
void SubscriptionState::set_paced(bool paced) {
  std::lock_guard lock(*this);
  if (std::exchange(paced_, paced) && !paced && mode_ != GroupMode::ordered) shed();
}

void SubscriptionState::allow_overshoot(std::size_t bytes) {
  std::lock_guard lock(*this);
  overshoot_bytes_ = bytes;
}

node::QueueSample SubscriptionState::sample() {
  std::lock_guard lock(*this);
  std::size_t excess = order_ ? order_->excess() : 0;
  reported_full_ = paced_ && (full() || excess != 0);
  excess = std::max(excess, bytes_ - std::min(bytes_, options_.queue_bytes_max));
  if (const QueueRoom* room = options_.shared_room.get())
    excess = std::max(excess, std::max(room->bytes_.load(), room->bytes_max_) - room->bytes_max_);
  const std::uint64_t consumed = order_ ? order_->consumed.load() : consumed_;
  return {reported_full_, half_empty(), std::exchange(overflowed_, false),
          client_ ? client_->consumed.load() : consumed, excess};
}

std::optional<std::uint32_t> SubscriptionState::anycast_backlog() {
  std::lock_guard lock(*this);
  if (over_ || !accepts_anycast() || full() || job_room() == 0) return std::nullopt;
  return unprocessed_jobs();
}

void SubscriptionState::on_room(std::function<void()> notify) {
  const std::lock_guard lock(*this);
  room_signal_ = std::make_shared<RoomSignal>(std::move(notify));
}

SubscriptionState::Room SubscriptionState::anycast_room(bool wants_reply, bool notify) {
  const std::lock_guard lock(*this);
  if (over_ || sealed_ || !(wants_reply ? replies() : accepts_anycast())) return {};
  if (notify) room_signal_->arm();
  if (notify && client_ && !wants_reply) client_->watch(room_signal_);
  const std::uint64_t wanted =
      wants_reply ? options_.requests - std::min<std::size_t>(options_.requests, requests_)
                  : job_room();
  const std::size_t free =
      options_.queue_messages_max - std::min(options_.queue_messages_max, size());
  const std::size_t fitting = empty() ? std::max<std::size_t>(free, 1) : full() ? 0 : free;
  if (notify && (fitting < wanted || fitting == 0)) queue_limits_room_ = true;
  return {std::min<std::uint64_t>(wanted, fitting), wants_reply ? 0 : unprocessed_jobs(),
          fitting != 0};
}

std::pair<std::uint64_t, std::size_t> SubscriptionState::member_room() {
  std::size_t fitting = anycast_room(false, false).messages;
  if (fitting == 0) fitting = anycast_room(false, true).messages;
  const std::lock_guard lock(*this);
  if (over_ || sealed_) return {};
  if (!client_ || client_->messages_max == 0) return {UINT64_MAX, fitting};
  return {client_->messages_max - std::min(client_->messages_max, client_->messages.load()),
          fitting};
}

void SubscriptionState::request_ends() noexcept {
  --requests_;
  if (room_signal_) room_signal_->raise();
}

void SubscriptionState::hold_request(Message request) {
  std::unique_lock lock(*this);
  held_requests_.push_back(std::move(request));
  holds_requests_ = true;
  if (enqueue_held_requests()) hand_over(lock);
}

void SubscriptionState::admit_requests() {
  if (!holds_requests_) return;
  std::unique_lock lock(*this);
  if (enqueue_held_requests()) hand_over(lock);
}

// Returns whether it has queued any.
bool SubscriptionState::enqueue_held_requests() {
  const std::size_t before = held_requests_.size();
  while (!held_requests_.empty() && !over_ && !sealed_ &&
         requests_ - held_requests_.size() < options_.requests) {
    const std::size_t bytes = bytes_of(held_requests_.front());
    if (!empty() && !fits(bytes)) break;
    enqueue(kept_, std::move(held_requests_.front()), bytes);
    held_requests_.pop_front();
  }
  holds_requests_ = !held_requests_.empty();
  return held_requests_.size() != before;
}

bool SubscriptionState::take_back_request(const MessageId& id) {
  const std::lock_guard lock(*this);
  if (held_requests_.empty() || held_requests_.back().id != id) return false;
  held_requests_.back().request->handle->revoke();
  held_requests_.pop_back();
  holds_requests_ = !held_requests_.empty();
  return true;
}

void SubscriptionState::push(Message message, std::uint32_t count, std::uint64_t loss_number,
                             const wire::CursorMark& mark) {
  std::unique_lock lock(*this);
  if (over_ || (!mark && give_at_once(lock, message, count, loss_number))) return;
  copy_if_it_waits(message);
  const std::size_t bytes = bytes_of(message);
  enqueue(queue_, std::move(message), bytes, count, {0, loss_number}, {}, mark);
  shed();
  hand_over(lock);
}

bool SubscriptionState::offer(Message message, std::uint32_t count) {
  std::unique_lock lock(*this);
  if (over_ || give_at_once(lock, message, count, 0)) return true;
  const std::size_t bytes = bytes_of(message);
  if (!empty() && !accepts(bytes, count)) {
    refused_ = overflowed_ = true;
    return false;
  }
  copy_if_it_waits(message);
  enqueue(queue_, std::move(message), bytes, count);
  hand_over(lock);
  return true;
}

bool SubscriptionState::take(Message& message) {
  admit_requests();
  std::unique_lock lock(*this);
  const std::size_t bytes = bytes_of(message);
  if (over_ || sealed_ || (!empty() && !fits(bytes))) return false;
  copy_if_it_waits(message);
  if (client_ && !message.request) ++client_->anycasts;
  enqueue(kept_, std::move(message), bytes);
  hand_over(lock);
  return true;
}

std::uint32_t SubscriptionState::take(Message run, std::uint32_t count, std::uint32_t wanted) {
  std::unique_lock lock(*this);
  if (over_ || sealed_) return 0;
  if (count > 1 && wanted == count && count <= job_room() && fits(bytes_of(run), count) &&
      give_at_once(lock, run, count, 0))
    return count;
  copy_if_it_waits(run);
  const Payload batch = std::exchange(run.payload, {});
  wire::BatchReader reader(batch.view(), count);
  std::uint32_t taken = 0;
  for (; taken < wanted && job_room() != 0; ++taken) {
    Message message = run;
    message.id.sequence += taken;
    message.payload = Payload(batch.owner(), reader.next_payload(message.headers));
    const std::size_t bytes = bytes_of(message);
    if (!empty() && !fits(bytes)) break;
    if (client_) ++client_->anycasts;
    enqueue(kept_, std::move(message), bytes);
  }
  if (taken != 0) hand_over(lock);
  return taken;
}

bool SubscriptionState::take_share(Message& run, std::uint32_t count, const Keys& keys,
                                   bool handed_back) {
  std::unique_lock lock(*this);
  if (over_ || sealed_) return false;
  if (give_at_once(lock, run, count, 0)) return true;
  copy_if_it_waits(run);
  const std::size_t bytes = bytes_of(run);
  if (has_client_prefetch()) client_->anycasts += count;
  if (handed_back && extra_bytes_ < extra_bytes_max) {
    enqueue_extra({std::move(run), count, {}, keys});
    hand_over(lock);
    return true;
  }
  enqueue(queue_, std::move(run), bytes, count, {}, keys);
  const std::uint64_t lost_before = lost_here_;
  shed();
  if (has_client_prefetch())
    client_->anycasts -= static_cast<std::uint32_t>(lost_here_ - lost_before);
  hand_over(lock);
  return true;
}

bool SubscriptionState::has_room() {
  std::lock_guard lock(*this);
  if (over_ || empty() || accepts(sizeof(Event), 1)) return true;
  refused_ = overflowed_ = true;
  return false;
}

// A paced queue is filled up, so that publishers wait for a subscriber that is catching up.
bool SubscriptionState::has_room_for_replay() {
  const std::lock_guard lock(*this);
  if (empty() || (!full() && (paced_ || half_empty()))) return !over_;
  refused_ = true;
  return false;
}

void SubscriptionState::count_lost(std::uint64_t count) noexcept {
  lost_.fetch_add(count, std::memory_order_relaxed);
  if (lost_total_) lost_total_->fetch_add(count, std::memory_order_relaxed);
}

void SubscriptionState::miss(const Gap& gap) {
  count_lost(messages_in(gap));
  push(gap);
}

void SubscriptionState::drop(std::uint64_t count) {
  std::unique_lock lock(*this);
  next_number();
  lost_here_ += count;
  count_lost(count);
  hand_over(lock);
}

// After a loss, the notes would outnumber the events. The next one yields the report.
std::uint64_t SubscriptionState::next_number() {
  ++arrivals_;
  if (order_ && lost_here_ == 0) order_->note(tag_, arrivals_);
  return arrivals_;
}

bool SubscriptionState::full() const noexcept { return !empty() && !fits(0); }

bool SubscriptionState::half_empty() const noexcept {
  return size() <= options_.queue_messages_max / 2 && bytes_ <= options_.queue_bytes_max / 2;
}

bool SubscriptionState::accepts(std::size_t bytes, std::size_t count) const noexcept {
  if (!paced_) return fits(bytes, count);
  const auto within = [&](std::size_t used, std::size_t max) {
    return used + bytes - std::min(used + bytes, max) <=
           std::max(overshoot_bytes_max, overshoot_bytes_);
  };
  const auto* room = options_.shared_room.get();
  return within(bytes_, options_.queue_bytes_max) &&
         (!room || within(room->bytes_, room->bytes_max_));
}

bool SubscriptionState::fits(std::size_t bytes, std::size_t count) const noexcept {
  return size() + count <= options_.queue_messages_max &&
         bytes_ + bytes <= options_.queue_bytes_max && fits_shared_room(bytes);
}

// A log can be read again later, so its readers leave three quarters of the room to the others.
bool SubscriptionState::fits_shared_room(std::size_t bytes) const noexcept {
  const auto* room = options_.shared_room.get();
  if (!room) return true;
  const std::size_t limit = mode_ == GroupMode::durable ? room->bytes_max_ / 4 : room->bytes_max_;
  return room->bytes_.load(std::memory_order_relaxed) + bytes <= limit;
}

void SubscriptionState::copy_if_it_waits(Message& message) const {
  const bool waits = !ready_ && (!waiting_ || waiting_->claimed());
  if (waits && message.payload.size() < small_payload)
    message.payload = Payload(message.payload.view());
}

void SubscriptionState::push_notice(Fifo<Queued>& queue, Event event,
                                    const StreamPosition& rewound_to,
                                    const wire::CursorMark& mark) {
  std::unique_lock lock(*this);
  if (over_) return;
  may_hold_losses_ |= std::holds_alternative<Lost>(event);
  enqueue(queue, std::move(event), sizeof(Event), 1, rewound_to, {}, mark);
  if (&queue == &queue_) shed();
  hand_over(lock);
}

void SubscriptionState::push(Presence presence) {
  std::unique_lock lock(*this);
  if (over_) return;
  if (presence_) {
    node::merge(*presence_, presence);
  } else {
    presence_ = std::make_unique<Presence>(std::move(presence));
  }
  // Whoever has seen no number yet has nothing to add names to.
  if (!presence_told_) *presence_ = {presence_->members, presence_->complete, {}, {}, 0, 0};
  hand_over(lock);
}

void SubscriptionState::enqueue(Fifo<Queued>& queue, Event event, std::size_t bytes,
                                std::uint32_t count, const StreamPosition& position, Keys keys,
                                const wire::CursorMark& mark) {
  occupy(bytes);
  events_ += count;
  if (is_work(event)) jobs_queued_ += count;
  if (client_ && std::holds_alternative<Message>(event)) client_->messages += count;
  queue.push({std::move(event), bytes, next_number(), count, position, std::move(keys), mark});
}

void SubscriptionState::enqueue_extra(Delivery run) {
  const std::size_t bytes = bytes_of(std::get<Message>(run.event));
  extra_bytes_ += bytes;
  if (is_work(run.event)) jobs_queued_ += run.count;
  if (client_) client_->messages += run.count;
  kept_.push(
      {std::move(run.event), bytes, next_number(), run.count, {}, std::move(run.keys), {}, true});
}

void SubscriptionState::vacate(const Queued& queued, std::size_t bytes, std::uint32_t count) {
  if (is_work(queued.event)) jobs_queued_ -= count;
  if (queued.extra) {
    extra_bytes_ -= bytes;
  } else {
    release(bytes);
    events_ -= count;
  }
}

SubscriptionState::Queued SubscriptionState::dequeue(Fifo<Queued>& queue) {
  Queued oldest = queue.pop();
  vacate(oldest, oldest.bytes, oldest.count);
  return oldest;
}

// Takes `count` messages from the run at the front, or drops them if `events` is null.
void SubscriptionState::take_part(Fifo<Queued>& queue, std::uint32_t count,
                                  std::vector<Event>* events) {
  Queued& run = queue.front();
  const std::size_t bytes = run.bytes * count / run.count;
  if (events) {
    advance_position(run, count);
    if (is_work(run.event)) jobs_taken_ += count;
    consumed_ += wire::flow_bytes(bytes, count);
  }
  node::take_from_run(std::get<Message>(run.event), run.count, count, events);
  vacate(run, bytes, count);
  run.bytes -= bytes;
  run.count -= count;
  if (run.count == 0) queue.pop();
}

// `loss_number` belongs to the last of these messages, or is 0.
void SubscriptionState::advance_position(const Message& first, std::uint32_t count,
                                         std::uint64_t loss_number) noexcept {
  on_taken(first, count);
  if (first.epoch != 0 && !first.last) position_ = {first.epoch, first.position + count - 1};
  // A best-effort subscriber whose group has become durable resumes in the log.
  if (loss_number != 0 && options_.positions && !durable::is_log_epoch(position_.epoch))
    position_ = {0, loss_number};
}

void SubscriptionState::advance_position(const Queued& queued, std::uint32_t count) noexcept {
  if (cursor_) cursor_->note(queued.mark.before(queued.count - count));
  if (const auto* message = std::get_if<Message>(&queued.event)) {
    const std::uint64_t last = queued.position.sequence;
    advance_position(*message, count, last == 0 ? 0 : last - (queued.count - count));
  } else if (const auto* gap = std::get_if<Gap>(&queued.event); gap && gap->last != 0) {
    position_ = {gap->epoch, gap->last};
  } else if (queued.position != StreamPosition{}) {
    position_ = queued.position;
  }
}

// Not of empty ones.
Fifo<SubscriptionState::Queued>& SubscriptionState::next_queue() noexcept {
  if (queue_.empty()) return kept_;
  if (kept_.empty()) return queue_;
  return kept_.front().number < queue_.front().number ? kept_ : queue_;
}

// A request to this subscriber alone that nobody waits for any more.
bool SubscriptionState::is_idle(const Event& event) {
  const auto* message = std::get_if<Message>(&event);
  return message && message->anycast && message->request && message->request->handle->over();
}

bool SubscriptionState::deliverable() {
  while (!kept_.empty() && is_idle(kept_.front().event)) dequeue(kept_);
  return !empty() || lost_here_ != 0 || presence_;
}

// Releases the lock before waking the subscriber, who needs it at once. An operation that was
// cancelled meanwhile leaves the events where they are.
void SubscriptionState::hand_over(Lock& lock) {
  if (ready_) std::exchange(ready_, nullptr)();
  const auto operation = std::exchange(waiting_, nullptr);
  if (!operation || !operation->claim()) return;
  std::vector<Event> events = take(waiting_max_);
  lock.unlock();
  operation->finish({}, std::move(events));
}

// A waiting receive that has room for a whole run gets it without the queue.
bool SubscriptionState::give_at_once(Lock& lock, Message& run, std::uint32_t count,
                                     std::uint64_t loss_number) {
  if (run.request || !waiting_ || count > waiting_max_ || ready_ || client_ || deliverable())
    return false;
  const std::size_t bytes = bytes_of(run);
  if (!accepts(bytes, count) || !waiting_->claim()) return false;
  advance_position(run, count, loss_number);
  if (is_job(run)) jobs_taken_ += count;
  consumed_ += wire::flow_bytes(bytes - sizeof(Message), count);
  const auto operation = std::exchange(waiting_, nullptr);
  lock.unlock();
  finish_with_run(*operation, std::move(run), count);
  return true;
}

void SubscriptionState::finish_with_run(Receive& operation, Message&& run, std::uint32_t count) {
  operation.finish({}, node::events_of(std::move(run), count));
}

void SubscriptionState::occupy(std::size_t bytes) {
  bytes_ += bytes;
  // An empty queue takes one run in any case. Those of many replays must not fill the room either.
  if (!options_.shared_room || (mode_ == GroupMode::durable && !fits_shared_room(bytes))) return;
  shared_bytes_ += bytes;
  options_.shared_room->bytes_ += bytes;
}

void SubscriptionState::release(std::size_t bytes) {
  bytes_ -= bytes;
  if (shared_bytes_ > bytes_)
    options_.shared_room->bytes_ -= std::exchange(shared_bytes_, bytes_) - bytes_;
}

bool SubscriptionState::detach(boost::system::error_code reason, const StreamPosition& reached) {
  std::unique_lock lock(*this);
  if (std::exchange(over_, true)) return false;
  ended_ = nullptr;
  drained_ = nullptr;
  enqueue(queue_, Detached{reason}, 0, 1, reached);
  hand_over(lock);
  return true;
}

void SubscriptionState::shed() {
  if (mode_ == GroupMode::durable || keeps_jobs()) return;  // its source waits for room
  while (!queue_.empty() && !accepts(0, 0)) {
    const Queued& oldest = queue_.front();
    std::uint64_t lost = messages_in(oldest.event);
    if (const auto cause = unknown_loss(oldest.event);
        cause && std::exchange(dropped_report_, cause))
      lost = 0;
    const bool is_message = std::holds_alternative<Message>(oldest.event);
    if (oldest.count > 1) {
      const std::size_t by_count = size() - std::min(size(), options_.queue_messages_max);
      const std::size_t by_bytes =
          (bytes_ - std::min(bytes_, options_.queue_bytes_max)) * oldest.count / oldest.bytes;
      lost = std::clamp<std::size_t>(std::max(by_count, by_bytes), 1, oldest.count);
      note_dropped(oldest.mark.before(oldest.count - lost));
      take_part(queue_, static_cast<std::uint32_t>(lost), nullptr);
      if (scribe::planted_bug == scribe::PlantedBug::drop_not_told) continue;
    } else {
      note_dropped(dequeue(queue_).mark);
    }
    if (client_ && is_message) client_->messages -= lost;
    overflowed_ = true;
    lost_here_ += lost;
    count_lost(lost);
  }
}

void SubscriptionState::note_dropped(const wire::CursorMark& mark) {
  if (mark.stream < wire::CursorMark::first_stream) return;
  if (!dropped_marks_) dropped_marks_ = std::make_unique<decltype(dropped_marks_)::element_type>();
  if (dropped_marks_->size() < wire::Cursor::streams_max || dropped_marks_->contains(mark.stream))
    (*dropped_marks_)[mark.stream] = {mark.stream, mark.index, mark.time};
}

void SubscriptionState::pass_dropped_marks(std::vector<Delivery>* taken) {
  if (!dropped_marks_ || lost_here_ != 0) return;
  const auto marks = std::move(dropped_marks_);
  for (const auto& [stream, mark] : *marks) {
    if (cursor_) cursor_->note(mark);
    if (taken) taken->push_back({Gap{0, 0, 0, LossCause::not_subscribed}, 1, position_, {}, mark});
  }
}

// The first event of a receive is not skipped, because a receive yields at least one.
std::optional<SubscriptionState::Delivery> SubscriptionState::take_next(bool first) {
  if (dropped_report_) {
    --lost_here_;
    return Delivery{Lost{0, true, *std::exchange(dropped_report_, std::nullopt)}};
  }
  if (position_.epoch == 0 && position_.sequence != 0) position_.sequence += lost_here_;
  if (lost_here_ != 0)
    return Delivery{Lost{std::exchange(lost_here_, 0), false, LossCause::slow_subscriber}};
  if (presence_) {
    presence_told_ = true;
    return Delivery{std::move(*std::exchange(presence_, nullptr))};
  }
  Queued oldest = dequeue(next_queue());
  if (!first && is_idle(oldest.event)) return std::nullopt;
  advance_position(oldest, oldest.count);
  if (is_work(oldest.event)) jobs_taken_ += oldest.count;
  const auto* message = std::get_if<Message>(&oldest.event);
  consumed_ += wire::flow_bytes(
      message ? oldest.bytes - std::min(oldest.bytes, sizeof(Message)) : 0, oldest.count);
  hand_out(oldest.event);
  return Delivery{std::move(oldest.event), oldest.count, {}, std::move(oldest.keys), oldest.mark};
}

std::vector<Event> SubscriptionState::take(std::size_t max_events) {
  max_events = std::max<std::size_t>(max_events, 1);
  std::vector<Event> events;
  events.reserve(std::min(max_events, size() + (lost_here_ != 0 ? 1 : 0)));
  while (events.size() < max_events && (lost_here_ != 0 || presence_ || !empty())) {
    const std::size_t run = lost_here_ != 0 || presence_ ? 1 : next_queue().front().count;
    if (run > 1) {
      take_part(next_queue(), static_cast<std::uint32_t>(std::min(run, max_events - events.size())),
                &events);
    } else if (auto next = take_next(events.empty())) {
      if (!is_skip(next->event)) events.push_back(std::move(next->event));
      pass_dropped_marks(nullptr);
    }
  }
  notify_if_drained();
  return events;
}

std::vector<SubscriptionState::Delivery> SubscriptionState::take_runs(std::size_t bytes_max,
                                                                      std::function<void()> ready,
                                                                      std::uint64_t until) {
  std::lock_guard lock(*this);
  std::vector<Delivery> taken;
  const std::uint64_t before = consumed_;
  while (consumed_ - before < bytes_max && deliverable() &&
         (lost_here_ != 0 || empty() || next_queue().front().number <= until)) {
    if (auto next = take_next(false)) taken.emplace_back(std::move(*next)).position = position_;
    pass_dropped_marks(&taken);
  }
  if (order_) order_->consumed += consumed_ - before;
  if (taken.empty()) ready_ = std::move(ready);
  notify_if_drained();
  return taken;
}

std::vector<SubscriptionState::Delivery> SubscriptionState::take_losses() {
  const std::lock_guard lock(*this);
  std::vector<Delivery> losses;
  if (mode_ == GroupMode::durable || durable::is_log_epoch(position_.epoch)) return losses;
  while (lost_here_ != 0) losses.emplace_back(take_next(true).value()).position = position_;
  pass_dropped_marks(&losses);
  if (!std::exchange(may_hold_losses_, false)) return losses;
  for (std::size_t left = queue_.size(); left > 0; --left) {
    if (std::holds_alternative<Lost>(queue_.front().event))
      losses.push_back({dequeue(queue_).event, 1, position_});
    else
      queue_.push(queue_.pop());
  }
  notify_if_drained();
  return losses;
}

void SubscriptionState::notify_if_drained() {
  if (std::exchange(queue_limits_room_, false)) room_signal_->raise();
  if (!(refused_ && half_empty()) && !(reported_full_ && !full())) return;
  refused_ = reported_full_ = false;
  if (drained_) drained_();
}

}  // namespace canopy::detail
