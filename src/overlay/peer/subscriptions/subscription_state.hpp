// The queue between a group's tree and one subscriber: filled on the overlay's
// thread, emptied from any.
//
// Bounded in messages and bytes. A full queue drops its oldest messages, and
// gaps as the messages that they stand for, and tells how many in their place;
// or it refuses what is offered, and says when it has room. Anycasts are never
// dropped, as nobody else has them: they are not taken if there is no room.
// While publishers wait for the subscriber (set_paced), the queue also takes what was in flight
// when it filled up. Batches stay whole in it (message_run.hpp).
//
// "Work" means the messages that no other subscriber has: those of a queue member, and anycasts
// that want no reply. It goes back to the other members when the subscription ends
// (work_returns.hpp). It has no mutex or executor: node/client/shared_queue.hpp adds them, and
// makes it thread-safe.
//
// subscription_work.cpp has the functions for work and for requests. The state lies in parts that
// have no locks and call nobody back. This class does all locking, keeps the parts consistent with
// each other, and wakes the subscriber and the sources.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/message.hpp>
#include <canopy/subscription.hpp>

#include "base/process.hpp"
#include "base/promise.hpp"
#include "overlay/peer/subscriptions/arrival_order.hpp"
#include "overlay/peer/subscriptions/backpressure.hpp"
#include "overlay/peer/subscriptions/client_progress.hpp"
#include "overlay/peer/subscriptions/dropped_events.hpp"
#include "overlay/peer/subscriptions/event_lanes.hpp"
#include "overlay/peer/subscriptions/job_count.hpp"
#include "overlay/peer/subscriptions/lag_detector.hpp"
#include "overlay/peer/subscriptions/pending_presence.hpp"
#include "overlay/peer/subscriptions/queue_space.hpp"
#include "overlay/peer/subscriptions/read_position.hpp"
#include "overlay/peer/subscriptions/request_slots.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::detail {

class SubscriptionState : public SubscriptionReader,
                          public std::enable_shared_from_this<SubscriptionState> {
 public:
  using Receive = Promise<std::vector<Event>>;

  SubscriptionState(GroupName group, JoinOptions options);
  ~SubscriptionState() override;

  // Only the queue itself calls these, around every use of its contents.
  virtual void lock() {}
  virtual void unlock() {}

  using HandBack = std::function<void(std::shared_ptr<SubscriptionState>, Handback)>;

  static SubscriptionState& of(const Subscription& subscription) { return *subscription.state_; }
  static void attach(QueueRoom& room, std::shared_ptr<ClientProgress> client) {
    room.client_ = std::move(client);
  }
  const HomeProcess home;
  ArrivalOrder* order() const noexcept { return order_; }
  std::uint64_t tag() const noexcept { return tag_; }

  const std::string& name() const noexcept { return options_.name; }
  const GroupName& group() const noexcept { return group_; }
  bool accepts_anycast() const noexcept {
    return (options_.accept_anycast || became_direct_) && !sealed_;
  }
  // It has left its group. The room of a direct subscription is measured as for anycasts.
  void become_direct() noexcept { became_direct_ = true; }
  bool wants_presence() const noexcept { return options_.presence; }
  bool replies() const noexcept { return options_.requests != 0; }
  // Whether it may have another request to one member.
  bool takes_request() const noexcept {
    return !sealed_ && requests_.open_count() < options_.requests;
  }
  std::uint64_t lost() const noexcept { return lost_.load(std::memory_order_relaxed); }

  // Set once, before the subscriber has it.
  void set_mode(GroupMode mode) noexcept { mode_ = mode; }
  void set_has_subjects(bool has) noexcept { has_subjects_ = has; }
  void set_log_end(std::uint64_t position) noexcept { log_end_ = position; }
  void set_new_consumer_at(std::uint64_t position) noexcept { new_consumer_at_ = position; }
  void set_member_start(MemberStart start) noexcept { member_start_ = start; }
  // Set once, before anything is queued: a total to which lost() is added as it grows.
  void count_losses_in(std::shared_ptr<std::atomic<std::uint64_t>> total) noexcept {
    lost_total_ = std::move(total);
  }
  // Adds messages to that total that a log has discarded before this subscriber could read them.
  void count_expired(std::uint64_t count) noexcept {
    if (lost_total_) *lost_total_ += count;
  }
  GroupMode mode() const noexcept { return mode_; }

  void set_access_version(std::uint64_t version) noexcept {
    access_version_.store(version, std::memory_order_relaxed);
  }
  std::uint64_t access_version() const noexcept final { return access_version_; }

  // --- The subscriber ---
  void receive(std::size_t max_events, std::shared_ptr<Receive> operation);
  void leave() final;
  void drain() override;
  StreamPosition position();
  ResumePosition resume_position();
  void keep_cursor() final;
  std::string cursor() final;
  std::size_t queued_events() final;
  node::Backlog backlog() final;
  // Whether the subscriber has left, or has taken the last event and does not commit late.
  bool is_finished();
  Polled poll(std::size_t max_events, std::function<void()> ready) final;
  std::vector<Delivery> take_runs(std::size_t bytes_max, std::function<void()> ready,
                                  std::uint64_t until) final;
  std::vector<Delivery> take_losses() final;

  // --- Work ---
  bool is_work(const Event& event) const noexcept final {
    const auto* message = std::get_if<Message>(&event);
    return message && is_job(*message);
  }
  // Whether it takes anycasts only if no other subscriber does.
  bool is_standby() const noexcept { return client_ && client_->standby; }
  std::vector<Delivery> withdraw_work() final;
  bool is_sealed() const noexcept { return sealed_; }
  // Before the subscriber has it: whether it takes anycasts and requests to one member.
  void set_takes_work(bool takes);
  void hand_back(Handback work) final;
  void offer_work(const std::function<void()>& then) final;
  // Set once, before the subscriber has it.
  void on_hand_back(HandBack hook) { hand_back_ = std::move(hook); }
  void finish_jobs(std::uint64_t count) final;

  // --- The overlay ---
  // These load what a message needs into the cache: of this object, and then the waiting receive.
  void prefetch() const noexcept;
  void prefetch_receive() const noexcept;
  // Called once, from any thread, when the subscriber ends it.
  void on_end(std::function<void()> ended);
  // Called when half of the queue is free after it had no room, and when it is no longer full
  // after sample() said so. Must not block or call back.
  void on_drained(std::function<void()> drained);
  void set_position(const StreamPosition& position);
  // Queues an event that only moves position(). receive() leaves it out, and take_runs() does not.
  void skip_to(const StreamPosition& position, const wire::CursorMark& mark = {}) {
    push_notice(lanes_.droppable(),
                Gap{position.epoch, 0, position.sequence, LossCause::not_subscribed}, {}, mark);
  }
  void set_paced(bool paced);
  // Lets a paced queue take this much beyond its bounds, if that is more than the default.
  void allow_overshoot(std::size_t bytes);
  node::QueueSample sample();
  // Its unprocessed anycasts; nothing if it would not take another.
  std::optional<std::uint32_t> anycast_backlog();
  struct Room {
    std::size_t messages = 0;
    std::uint32_t unprocessed = 0;  // anycasts
    bool has_space = false;         // in its queue, whether or not it wants more
  };
  // For anycasts, or for requests to one member. With `notify`, the function given to on_room() is
  // called once there may be more.
  Room anycast_room(bool wants_reply, bool notify);
  // For a member of a queue group: how many messages it still wants in all, and how many of them
  // fit now. If none do, the function given to on_room() is called when that may have changed.
  std::pair<std::uint64_t, std::size_t> member_room();
  // Whether it could take this many messages at once.
  bool has_capacity(std::size_t messages) const noexcept {
    return options_.queue_messages_max >= messages && options_.prefetch == 0 &&
           !has_client_prefetch() && (!client_ || client_->messages_max == 0);
  }
  bool has_client_prefetch() const noexcept { return client_ && client_->prefetch != 0; }
  // Set once, before the subscriber has it. Must not block or call back.
  void on_room(std::function<void()> notify);

  // Takes the message if there is room, or nothing else is there.
  bool offer(Message message, std::uint32_t count = 1);
  // The same of an anycast; one that is not taken stays as it is. None is once the
  // subscription is over.
  bool take(Message& message);
  // Takes up to `wanted` anycasts from the front of a run of `count`, and returns how many.
  std::uint32_t take(Message run, std::uint32_t count, std::uint32_t wanted);
  // Takes a queue member's run, and makes room for it. Returns false if the subscription is over.
  // What another member has handed back is kept beside the queue's bounds, up to 64 MiB.
  bool take_share(Message& run, std::uint32_t count, const Keys& keys, bool handed_back);
  bool has_room();
  // Whether a replay may push another run without causing a loss. Otherwise on_drained() follows.
  bool has_room_for_replay();
  // What it was too slow for.
  void miss(const Gap& gap);
  void drop(std::uint64_t count);
  // Makes room.
  void push(Message message, std::uint32_t count = 1, const wire::CursorMark& mark = {});
  void push(const Gap& gap) { push_notice(lanes_.droppable(), gap); }
  // Once the event has been taken, position() is `rewound_to`, if that is given.
  void push(const Lost& lost, const StreamPosition& rewound_to = {},
            const wire::CursorMark& mark = {}) {
    push_notice(lanes_.droppable(), lost, rewound_to, mark);
  }
  void push(const NoLast& none) { push_notice(lanes_.kept(), none); }
  // `position` is as for Lost.
  void push(const Sync& sync, const StreamPosition& position = {}) {
    push_notice(lanes_.kept(), sync, position);
  }
  // Becomes one with that which was not taken yet.
  void push(Presence presence);
  void push(const RequestEnded& ended) { push_notice(lanes_.kept(), ended); }
  // The last event; false if the subscription is over anyway. Once it has been taken, position() is
  // `reached`, if that is given.
  bool detach(boost::system::error_code reason, const StreamPosition& reached = {});

  // Requests that it has and has not replied to.
  void request_begins() noexcept { requests_.open(); }
  void request_ends() noexcept;
  // Keeps a request outside the queue while the subscriber has as many as it has asked for.
  void hold_request(Message request);
  bool holds_requests() const noexcept { return requests_.holds_any(); }
  // Call after request_ends(), which may run under the lock. Queues the held requests that now fit.
  void admit_requests();
  // Revokes the newest held request if it has this id.
  bool take_back_request(const MessageId& id);

 protected:
  // Completes a claimed receive with the messages of a run.
  virtual void finish_with_run(Receive& operation, Message&& run, std::uint32_t count);
  // For a queue that reports to a daemon. These three run under the lock.
  virtual void on_asked_for_more() noexcept {}
  virtual void on_taken(const Message& /*first*/, std::uint32_t /*count*/) noexcept {}
  bool deliverable();
  void unseal() noexcept { sealed_ = false; }
  void count_lost(std::uint64_t count) noexcept;

 private:
  using Lock = std::unique_lock<SubscriptionState>;
  using Lane = EventLanes::Lane;

  QueueBounds bounds() const noexcept {
    QueueRoom* const room = options_.shared_room.get();
    return {options_.queue_messages_max, options_.queue_bytes_max, room ? &room->bytes_ : nullptr,
            room ? room->bytes_max_ : 0, mode_ == GroupMode::durable};
  }
  bool fits(std::size_t bytes, std::size_t count = 1) const noexcept {
    return space_.fits(bounds(), bytes, count);
  }
  bool accepts(std::size_t bytes, std::size_t count) const noexcept {
    return space_.accepts(bounds(), bytes, count);
  }
  // An empty queue is never full, so that even a run beyond the bounds gets through.
  bool full() const noexcept { return !lanes_.empty() && !fits(0); }
  bool half_empty() const noexcept { return space_.is_half_empty(bounds()); }
  // Whether a report of drops or a Presence is due. Those come before all queued events.
  bool has_report() const noexcept { return !dropped_.empty() || !presence_.empty(); }
  void note_refusal() noexcept {
    pressure_.await_half_empty();
    pressure_.note_overflow();
  }
  bool is_job(const Message& message) const noexcept {
    return message.anycast ? !message.request : is_queue_member_;
  }
  std::uint64_t job_room() const noexcept;
  std::uint32_t unprocessed_jobs() const noexcept;
  void release_jobs(std::uint64_t count) {
    if (jobs_.finish(count) && options_.prefetch != 0 && room_signal_) room_signal_->raise();
  }

  void copy_if_it_waits(Message& message) const;
  std::uint64_t next_number();
  void enqueue(Lane& lane, Event event, std::size_t bytes, std::uint32_t count = 1,
               const StreamPosition& position = {}, Keys keys = {},
               const wire::CursorMark& mark = {});
  void push_notice(Lane& lane, Event event, const StreamPosition& rewound_to = {},
                   const wire::CursorMark& mark = {});
  void enqueue_extra(Delivery run);
  bool enqueue_held_requests();
  void restore(std::vector<Delivery> runs);
  void vacate(const QueuedEvent& queued, std::size_t bytes, std::uint32_t count);
  QueuedEvent dequeue(Lane& lane);
  void take_part(Lane& lane, std::uint32_t count, std::vector<Event>* events);
  void advance_position(const QueuedEvent& queued, std::uint32_t count) noexcept;
  void advance_position(const Message& first, std::uint32_t count) noexcept;
  std::optional<Delivery> take_next(bool first);
  void pass_dropped_marks(std::vector<Delivery>* taken);
  void pass_unwanted_marks();
  void notify_if_drained();
  void hand_over(Lock& lock);
  bool give_at_once(Lock& lock, Message& run, std::uint32_t count, const wire::CursorMark& mark);
  void shed();

  std::vector<Event> take(std::size_t max_events);

  std::atomic<bool> sealed_ = false;  // by withdraw_work() or set_takes_work()
  std::atomic<bool> became_direct_ = false;
  const GroupName group_;
  std::shared_ptr<RoomSignal> room_signal_;
  std::shared_ptr<std::atomic<std::uint64_t>> lost_total_;
  HandBack hand_back_;

  // These three are guarded by lock(), apart from the counters of the first.
  RequestSlots requests_;
  std::function<void()> ended_;
  std::function<void()> drained_;

  // Every message uses the members from here on, so they share few cache lines.
  const std::shared_ptr<ClientProgress> client_;
  ArrivalOrder* const order_;  // owned by the shared room
  const std::uint64_t tag_;
  std::atomic<std::uint64_t> lost_ = 0;
  std::atomic<std::uint64_t> access_version_ = 0;
  std::atomic<const void*> latest_receive_ = nullptr;  // may dangle; it is only prefetched
  GroupMode mode_ = GroupMode::best_effort;
  const bool is_queue_member_ = !options_.queue_group.empty();

  // Guarded by lock().
  bool over_ = false;             // No further event is accepted.
  bool may_hold_losses_ = false;  // A Lost event has been queued since take_losses() last looked.
  Backpressure pressure_;
  std::function<void()> ready_;
  ReadPosition position_;
  std::uint64_t consumed_ = 0;  // in all, by wire::flow_bytes()
  node::Backlog queued_;        // the messages of `lanes_`
  JobCount jobs_;
  EventLanes lanes_;
  QueueSpace space_;  // Every event in `lanes_` is counted here, and every job also in `jobs_`.
  PendingPresence presence_;
  DroppedEvents dropped_;
  std::shared_ptr<Receive> waiting_;
  std::size_t waiting_max_ = 0;
};

}  // namespace canopy::detail
