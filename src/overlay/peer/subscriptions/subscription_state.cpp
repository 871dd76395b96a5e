#include "overlay/peer/subscriptions/subscription_state.hpp"

#include <algorithm>
#include <utility>

#include "base/prefetch.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/open_request.hpp"
#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::detail {
namespace {

// A waiting payload smaller than this is copied out of the block that it was
// read into, so that it does not keep the whole block alive.
constexpr std::size_t small_payload = 1024;

// From now on he is told if nobody waits for his reply any more.
void hand_out(Event& event) {
  auto* message = std::get_if<Message>(&event);
  if (!message || !message->request) return;
  message->request->handle->hand_out();
  if (message->request->handle->over() && !message->anycast) message->request.reset();
}

// Whether the event is a request to this subscriber alone that nobody waits for any more.
bool is_ended_request(const Event& event) {
  const auto* message = std::get_if<Message>(&event);
  return message && message->anycast && message->request && message->request->handle->over();
}

}  // namespace

SubscriptionState::SubscriptionState(GroupName group, JoinOptions options)
    : SubscriptionReader(options),
      group_(std::move(group)),
      client_(options.shared_room ? options.shared_room->client_ : nullptr),
      order_(OrderedRoom::of(options.shared_room).order.get()),
      tag_(OrderedRoom::of(options.shared_room).tag) {}

SubscriptionState::~SubscriptionState() {
  space_.release_all(bounds());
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
  release_jobs(jobs_.running());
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
  constexpr std::size_t hot_bytes = 440;  // including the mutex of a subclass
  prefetch_bytes(this, 1);
  prefetch_objects(options_.queue_bytes_max, options_.shared_room);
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
  Polled polled;
  if (max_events != 0) {
    on_asked_for_more();
    release_jobs(jobs_.running());
    if (deliverable()) polled.events = take(max_events);
  }
  polled.has_more = deliverable();
  polled.is_over = over_ && !polled.has_more;
  if (!polled.has_more && !over_) ready_ = std::move(ready);
  polled.has_more |= jobs_.running() != 0 && !over_;
  return polled;
}

void SubscriptionState::leave() {
  std::vector<Delivery> work = withdraw_work();
  std::function<void()> ended;
  EventLanes::Contents discarded;
  {
    std::lock_guard lock(*this);
    ended = std::exchange(ended_, nullptr);
    drained_ = nullptr;
    over_ = true;
    commits_late = false;
    discarded = lanes_.extract_all();
    space_.release_all(bounds());
    queued_.unread = 0;
    dropped_.clear_count();
    ready_ = nullptr;
    presence_.clear();
    if (waiting_) waiting_->fail(errc::not_joined);
    waiting_.reset();
  }
  if (ended) ended();
  hand_back({std::move(work)});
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
  return position_.get();
}

ResumePosition SubscriptionState::resume_position() {
  const std::lock_guard lock(*this);
  ResumePosition position = position_.get();
  if (position.epoch == 0) position.cursor = position_.encode_cursor();
  return position;
}

void SubscriptionState::keep_cursor() {
  const std::lock_guard lock(*this);
  const auto start = first_mark ? wire::Cursor::decode(cursor_in(options_)) : std::nullopt;
  position_.keep_cursor(start.value_or(wire::Cursor()));
  position_.pass_mark(first_mark);
}

std::string SubscriptionState::cursor() {
  const std::lock_guard lock(*this);
  return position_.encode_cursor();
}

std::size_t SubscriptionState::queued_events() {
  const std::lock_guard lock(*this);
  return space_.events();
}

node::Backlog SubscriptionState::backlog() {
  const std::lock_guard lock(*this);
  return {queued_.arrived, queued_.unread + unread_at_client.load(std::memory_order_relaxed)};
}

bool SubscriptionState::is_finished() {
  const std::lock_guard lock(*this);
  return over_ && space_.events() == 0 && !commits_late;
}

void SubscriptionState::set_position(const StreamPosition& position) {
  std::lock_guard lock(*this);
  position_.set(position);
}

// An ordered subscriber keeps its overshoot: it continues after the last message queued.
void SubscriptionState::set_paced(bool paced) {
  std::lock_guard lock(*this);
  const bool was_paced = space_.is_paced();
  space_.set_paced(paced);
  if (was_paced && !paced && mode_ != GroupMode::ordered) shed();
}

void SubscriptionState::allow_overshoot(std::size_t bytes) {
  std::lock_guard lock(*this);
  space_.allow_overshoot(bytes);
}

node::QueueSample SubscriptionState::sample() {
  std::lock_guard lock(*this);
  const std::size_t order_excess = order_ ? order_->excess() : 0;
  const bool is_full = space_.is_paced() && (full() || order_excess != 0);
  pressure_.note_sample(is_full);
  const std::size_t excess = std::max(order_excess, space_.excess_bytes(bounds()));
  const std::uint64_t consumed = order_ ? order_->consumed.load() : consumed_;
  return {is_full, half_empty(), pressure_.take_overflow(),
          client_ ? client_->consumed.load() : consumed, excess};
}

void SubscriptionState::push(Message message, std::uint32_t count, const wire::CursorMark& mark) {
  std::unique_lock lock(*this);
  if (over_ || give_at_once(lock, message, count, mark)) return;
  copy_if_it_waits(message);
  const std::size_t bytes = queued_bytes_of(message);
  enqueue(lanes_.droppable(), std::move(message), bytes, count, {}, {}, mark);
  shed();
  hand_over(lock);
}

bool SubscriptionState::offer(Message message, std::uint32_t count) {
  std::unique_lock lock(*this);
  if (over_ || give_at_once(lock, message, count, {})) return true;
  const std::size_t bytes = queued_bytes_of(message);
  if (!lanes_.empty() && !accepts(bytes, count)) {
    note_refusal();
    return false;
  }
  copy_if_it_waits(message);
  enqueue(lanes_.droppable(), std::move(message), bytes, count);
  hand_over(lock);
  return true;
}

bool SubscriptionState::has_room() {
  std::lock_guard lock(*this);
  if (over_ || lanes_.empty() || accepts(sizeof(Event), 1)) return true;
  note_refusal();
  return false;
}

// A paced queue is filled up, so that publishers wait for a subscriber that is catching up.
bool SubscriptionState::has_room_for_replay() {
  const std::lock_guard lock(*this);
  if (lanes_.empty() || (!full() && (space_.is_paced() || half_empty()))) return !over_;
  pressure_.await_half_empty();
  return false;
}

void SubscriptionState::count_lost(std::uint64_t count) noexcept {
  lost_.fetch_add(count, std::memory_order_relaxed);
  if (lost_total_) lost_total_->fetch_add(count, std::memory_order_relaxed);
}

void SubscriptionState::miss(const Gap& gap) {
  count_lost(DroppedEvents::messages_in(gap));
  push(gap);
}

void SubscriptionState::drop(std::uint64_t count) {
  std::unique_lock lock(*this);
  next_number();
  dropped_.add(count);
  count_lost(count);
  hand_over(lock);
}

// After a loss, the notes would outnumber the events. The next one yields the report.
std::uint64_t SubscriptionState::next_number() {
  const std::uint64_t number = lanes_.next_number();
  if (order_ && dropped_.empty()) order_->note(tag_, number);
  return number;
}

void SubscriptionState::copy_if_it_waits(Message& message) const {
  const bool waits = !ready_ && (!waiting_ || waiting_->claimed());
  if (waits && message.payload.size() < small_payload)
    message.payload = Payload(message.payload.view());
}

void SubscriptionState::push_notice(Lane& lane, Event event, const StreamPosition& rewound_to,
                                    const wire::CursorMark& mark) {
  std::unique_lock lock(*this);
  if (over_) return;
  may_hold_losses_ |= std::holds_alternative<Lost>(event);
  enqueue(lane, std::move(event), sizeof(Event), 1, rewound_to, {}, mark);
  if (&lane == &lanes_.droppable()) shed();
  pass_unwanted_marks();
  if (!lanes_.empty() || has_report()) hand_over(lock);
}

void SubscriptionState::push(Presence presence) {
  std::unique_lock lock(*this);
  if (over_) return;
  presence_.add(std::move(presence));
  hand_over(lock);
}

void SubscriptionState::enqueue(Lane& lane, Event event, std::size_t bytes, std::uint32_t count,
                                const StreamPosition& position, Keys keys,
                                const wire::CursorMark& mark) {
  space_.occupy(bounds(), bytes, count);
  if (is_work(event)) jobs_.enqueue(count);
  if (std::holds_alternative<Message>(event)) {
    queued_ += {count, count};
    if (client_) client_->messages += count;
  }
  lane.push({std::move(event), bytes, next_number(), count, position, std::move(keys), mark});
}

void SubscriptionState::vacate(const QueuedEvent& queued, std::size_t bytes, std::uint32_t count) {
  if (is_work(queued.event)) jobs_.dequeue(count);
  if (std::holds_alternative<Message>(queued.event)) queued_.unread -= count;
  if (queued.extra) {
    space_.release_extra(bytes);
  } else {
    space_.release(bounds(), bytes, count);
  }
}

QueuedEvent SubscriptionState::dequeue(Lane& lane) {
  QueuedEvent oldest = lane.pop();
  vacate(oldest, oldest.bytes, oldest.count);
  return oldest;
}

// Takes `count` messages from the run at the front, or drops them if `events` is null.
void SubscriptionState::take_part(Lane& lane, std::uint32_t count, std::vector<Event>* events) {
  QueuedEvent& run = lane.front();
  const std::size_t bytes = run.bytes * count / run.count;
  if (events) {
    advance_position(run, count);
    if (is_work(run.event)) jobs_.start(count);
    consumed_ += wire::flow_bytes(bytes, count);
  }
  node::take_from_run(std::get<Message>(run.event), run.count, count, events);
  vacate(run, bytes, count);
  run.bytes -= bytes;
  run.count -= count;
  if (run.count == 0) lane.pop();
}

void SubscriptionState::advance_position(const Message& first, std::uint32_t count) noexcept {
  on_taken(first, count);
  position_.pass_messages(first, count);
}

void SubscriptionState::advance_position(const QueuedEvent& queued, std::uint32_t count) noexcept {
  position_.pass_mark(queued.mark.before(queued.count - count));
  if (const auto* message = std::get_if<Message>(&queued.event)) {
    advance_position(*message, count);
  } else {
    position_.pass_notice(queued.event, queued.position);
  }
}

// A subscriber that has not asked for a cursor is not woken by an event that only moves it.
void SubscriptionState::pass_unwanted_marks() {
  if (options_.cursor) return;
  Lane& lane = lanes_.droppable();
  while (!lane.empty() && lane.front().mark && dropped_.empty()) {
    if (!is_skip(lane.front().event)) return;
    advance_position(dequeue(lane), 1);
  }
}

bool SubscriptionState::deliverable() {
  pass_unwanted_marks();
  Lane& kept = lanes_.kept();
  while (!kept.empty() && is_ended_request(kept.front().event)) dequeue(kept);
  return !lanes_.empty() || has_report();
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
                                     const wire::CursorMark& mark) {
  if (run.request || !waiting_ || count > waiting_max_ || ready_ || client_ || deliverable())
    return false;
  const std::size_t bytes = queued_bytes_of(run);
  if (!accepts(bytes, count) || !waiting_->claim()) return false;
  position_.pass_mark(mark);
  advance_position(run, count);
  if (is_job(run)) jobs_.start(count);
  consumed_ += wire::flow_bytes(bytes - sizeof(Message), count);
  const auto operation = std::exchange(waiting_, nullptr);
  lock.unlock();
  finish_with_run(*operation, std::move(run), count);
  return true;
}

void SubscriptionState::finish_with_run(Receive& operation, Message&& run, std::uint32_t count) {
  operation.finish({}, node::events_of(std::move(run), count));
}

bool SubscriptionState::detach(boost::system::error_code reason, const StreamPosition& reached) {
  std::unique_lock lock(*this);
  if (std::exchange(over_, true)) return false;
  ended_ = nullptr;
  drained_ = nullptr;
  enqueue(lanes_.droppable(), Detached{reason}, 0, 1, reached);
  hand_over(lock);
  return true;
}

void SubscriptionState::shed() {
  if (mode_ == GroupMode::durable || keeps_jobs()) return;  // its source waits for room
  Lane& lane = lanes_.droppable();
  while (!lane.empty() && !accepts(0, 0)) {
    const QueuedEvent& oldest = lane.front();
    const bool is_message = std::holds_alternative<Message>(oldest.event);
    const bool in_prefetch = oldest.in_prefetch;
    std::uint64_t lost = 0;
    if (oldest.count > 1) {
      lost = space_.excess_in_run(bounds(), oldest.bytes, oldest.count);
      dropped_.note_mark(oldest.mark.before(oldest.count - lost));
      take_part(lane, static_cast<std::uint32_t>(lost), nullptr);
      if (scribe::planted_bug == scribe::PlantedBug::drop_not_told) continue;
      dropped_.add(lost);
    } else {
      lost = dropped_.add_event(oldest.event);
      dropped_.note_mark(dequeue(lane).mark);
    }
    if (client_ && is_message) client_->messages -= lost;
    if (in_prefetch) client_->release_anycasts(static_cast<std::uint32_t>(lost));
    pressure_.note_overflow();
    count_lost(lost);
  }
}

void SubscriptionState::pass_dropped_marks(std::vector<Delivery>* taken) {
  const auto marks = dropped_.take_marks();
  if (!marks) return;
  const Gap skip{0, 0, 0, LossCause::not_subscribed};
  for (const auto& [stream, mark] : *marks) {
    position_.pass_mark(mark);
    if (taken) taken->push_back({skip, 1, position_.get(), {}, mark});
  }
}

// The first event of a receive is not skipped, because a receive yields at least one.
std::optional<SubscriptionState::Delivery> SubscriptionState::take_next(bool first) {
  if (!dropped_.empty()) {
    return Delivery{dropped_.take_report()};
  }
  if (!presence_.empty()) return Delivery{presence_.take()};
  QueuedEvent oldest = dequeue(lanes_.oldest_lane());
  if (!first && is_ended_request(oldest.event)) return std::nullopt;
  advance_position(oldest, oldest.count);
  if (is_work(oldest.event)) jobs_.start(oldest.count);
  const auto* message = std::get_if<Message>(&oldest.event);
  consumed_ += wire::flow_bytes(
      message ? oldest.bytes - std::min(oldest.bytes, sizeof(Message)) : 0, oldest.count);
  hand_out(oldest.event);
  return Delivery{std::move(oldest.event), oldest.count, {}, std::move(oldest.keys), oldest.mark};
}

std::vector<Event> SubscriptionState::take(std::size_t max_events) {
  max_events = std::max<std::size_t>(max_events, 1);
  std::vector<Event> events;
  events.reserve(std::min(max_events, space_.events() + (dropped_.empty() ? 0 : 1)));
  while (events.size() < max_events && (has_report() || !lanes_.empty())) {
    const std::size_t run = has_report() ? 1 : lanes_.oldest_lane().front().count;
    if (run > 1) {
      const auto count = static_cast<std::uint32_t>(std::min(run, max_events - events.size()));
      take_part(lanes_.oldest_lane(), count, &events);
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
         (!dropped_.empty() || lanes_.empty() || lanes_.oldest_lane().front().number <= until)) {
    if (auto next = take_next(false))
      taken.emplace_back(std::move(*next)).position = position_.get();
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
  if (mode_ == GroupMode::durable || durable::is_log_epoch(position_.get().epoch)) return losses;
  while (!dropped_.empty()) losses.emplace_back(take_next(true).value()).position = position_.get();
  pass_dropped_marks(&losses);
  if (!std::exchange(may_hold_losses_, false)) return losses;
  lanes_.extract_losses([&](QueuedEvent loss) {
    vacate(loss, loss.bytes, loss.count);
    losses.push_back({std::move(loss.event), 1, position_.get()});
  });
  notify_if_drained();
  return losses;
}

void SubscriptionState::notify_if_drained() {
  if (pressure_.take_room_wait()) room_signal_->raise();
  if (!pressure_.is_awaited()) return;
  const bool is_relieved = pressure_.relieve(half_empty(), full());
  if (is_relieved && drained_) drained_();
}

}  // namespace canopy::detail
