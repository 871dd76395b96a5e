// The part of SubscriptionState that handles what no other subscriber has: jobs, and requests to
// one member. It takes them only while the subscriber has room, and gives them back when it leaves.
#include <algorithm>
#include <utility>

#include "overlay/peer/subscriptions/open_request.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::detail {

// --- Jobs ---

void SubscriptionState::finish_jobs(std::uint64_t count) {
  const std::lock_guard lock(*this);
  release_jobs(count);
}

// How many more jobs the subscriber wants now, whether or not they fit in the queue.
std::uint64_t SubscriptionState::job_room() const noexcept {
  return std::min(client_ ? client_->anycast_room() : UINT64_MAX, jobs_.room(options_.prefetch));
}

std::uint32_t SubscriptionState::unprocessed_jobs() const noexcept {
  if (client_) return client_->anycasts;
  // A daemon's client takes its jobs long before it runs them.
  const bool counts_taken = options_.prefetch != 0 || options_.shared_room;
  return static_cast<std::uint32_t>(lanes_.kept_size() + (counts_taken ? jobs_.running() : 0));
}

std::vector<SubscriptionState::Delivery> SubscriptionState::withdraw_work() {
  const std::lock_guard lock(*this);
  // A direct subscription shares nothing, but its room is measured in the same way.
  if (options_.direct && options_.queue_group.empty()) return {};
  sealed_ = true;
  std::vector<Delivery> work;
  lanes_.extract_if([this](const Event& event) { return is_work(event); },
                    [&](QueuedEvent run) {
                      vacate(run, run.bytes, run.count);
                      work.push_back({std::move(run.event), run.count, {}, std::move(run.keys)});
                    });
  if (room_signal_) room_signal_->raise();
  if (!work.empty()) notify_if_drained();
  return work;
}

void SubscriptionState::set_takes_work(bool takes) {
  const std::lock_guard lock(*this);
  sealed_ = !takes;
  if (!takes || !room_signal_) return;
  room_signal_->arm();  // An anycast that was refused meanwhile has not armed it.
  room_signal_->raise();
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

void SubscriptionState::enqueue_extra(Delivery run) {
  const std::size_t bytes = queued_bytes_of(std::get<Message>(run.event));
  space_.occupy_extra(bytes);
  if (is_work(run.event)) jobs_.enqueue(run.count);
  queued_ += {run.count, run.count};
  if (client_) client_->messages += run.count;
  lanes_.kept().push(
      {std::move(run.event), bytes, next_number(), run.count, {}, std::move(run.keys), {}, true});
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
      wants_reply ? options_.requests - std::min(options_.requests, requests_.open_count())
                  : job_room();
  const std::size_t free = space_.free_events(bounds());
  const std::size_t fitting = lanes_.empty() ? std::max<std::size_t>(free, 1) : full() ? 0 : free;
  if (notify && (fitting < wanted || fitting == 0)) pressure_.await_any_room();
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

bool SubscriptionState::take(Message& message) {
  admit_requests();
  std::unique_lock lock(*this);
  const std::size_t bytes = queued_bytes_of(message);
  if (over_ || sealed_ || (!lanes_.empty() && !fits(bytes))) return false;
  copy_if_it_waits(message);
  if (client_ && !message.request) ++client_->anycasts;
  enqueue(lanes_.kept(), std::move(message), bytes);
  hand_over(lock);
  return true;
}

std::uint32_t SubscriptionState::take(Message run, std::uint32_t count, std::uint32_t wanted) {
  std::unique_lock lock(*this);
  if (over_ || sealed_) return 0;
  if (count > 1 && wanted == count && count <= job_room() && fits(queued_bytes_of(run), count) &&
      give_at_once(lock, run, count, {}))
    return count;
  copy_if_it_waits(run);
  const Payload batch = std::exchange(run.payload, {});
  wire::BatchReader reader(batch.view(), count);
  std::uint32_t taken = 0;
  for (; taken < wanted && job_room() != 0; ++taken) {
    Message message = run;
    message.id.sequence += taken;
    message.payload = Payload(batch.owner(), reader.next_payload(message.headers));
    const std::size_t bytes = queued_bytes_of(message);
    if (!lanes_.empty() && !fits(bytes)) break;
    if (client_) ++client_->anycasts;
    enqueue(lanes_.kept(), std::move(message), bytes);
  }
  if (taken != 0) hand_over(lock);
  return taken;
}

bool SubscriptionState::take_share(Message& run, std::uint32_t count, const Keys& keys,
                                   bool handed_back) {
  std::unique_lock lock(*this);
  if (over_ || sealed_) return false;
  if (give_at_once(lock, run, count, {})) return true;
  copy_if_it_waits(run);
  const std::size_t bytes = queued_bytes_of(run);
  if (has_client_prefetch()) client_->anycasts += count;
  if (handed_back && space_.has_extra_room()) {
    enqueue_extra({std::move(run), count, {}, keys});
    hand_over(lock);
    return true;
  }
  enqueue(lanes_.droppable(), std::move(run), bytes, count, {}, keys);
  lanes_.droppable().back().in_prefetch = has_client_prefetch();
  shed();
  hand_over(lock);
  return true;
}

// --- Requests ---

void SubscriptionState::request_ends() noexcept {
  requests_.close();
  if (room_signal_) room_signal_->raise();
}

void SubscriptionState::hold_request(Message request) {
  std::unique_lock lock(*this);
  requests_.hold(std::move(request));
  if (enqueue_held_requests()) hand_over(lock);
}

void SubscriptionState::admit_requests() {
  if (!requests_.holds_any()) return;
  std::unique_lock lock(*this);
  if (enqueue_held_requests()) hand_over(lock);
}

// Returns whether it has queued any.
bool SubscriptionState::enqueue_held_requests() {
  return requests_.admit(options_.requests, [this](Message& request) {
    const std::size_t bytes = queued_bytes_of(request);
    if (over_ || sealed_ || (!lanes_.empty() && !fits(bytes))) return false;
    enqueue(lanes_.kept(), std::move(request), bytes);
    return true;
  });
}

bool SubscriptionState::take_back_request(const MessageId& id) {
  const std::lock_guard lock(*this);
  const Message* newest = requests_.newest();
  if (!newest || newest->id != id) return false;
  newest->request->handle->revoke();
  requests_.drop_newest();
  return true;
}

}  // namespace canopy::detail
