// What sessions, bridges and the C library may do with a subscription beyond its public interface:
// take events without waiting, and hand work back. "Work" is what no other subscriber has.
// SubscriptionState implements it, and is thread-safe in a node.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include <canopy/subscription.hpp>

#include "overlay/peer/subscriptions/backlog.hpp"
#include "overlay/wire/cursor.hpp"

namespace canopy::detail {

// The peers that are sure to know a subscription which has had a head start (head_starts.hpp).
enum class KnownTo : std::uint8_t {
  receivers,  // the peers that this one sends a message to over a channel
  owners,     // those, and all peers that have entries in the interest table
  all,
};

// The cursor from which a join continues: that of a daemon's client, or else the application's.
inline std::string_view cursor_in(const JoinOptions& options) {
  if (options.cursor) return *options.cursor;
  return options.resume_after ? options.resume_after->cursor : std::string_view();
}

class SubscriptionReader {
 public:
  // The key hashes of a run, or null. The last one belongs to its last message.
  using Keys = std::shared_ptr<const std::vector<std::uint64_t>>;

  // An event, or a run of `count` messages.
  struct Delivery {
    Event event;
    std::uint32_t count = 1;
    StreamPosition position = {};  // take_runs() sets this to the position after the event.
    Keys keys = {};
    wire::CursorMark mark = {};  // if JoinOptions::cursor is set
  };

  // What has become of a Handback, in numbers of messages.
  struct HandedBack {
    std::uint64_t passed_on = 0;  // Other members have them, or will when they have room.
    std::uint64_t discarded = 0;
    bool kept = false;  // No member has taken any, so the caller keeps Handback::keepable.
  };
  // Work that the subscriber gives up to the other members.
  struct Handback {
    std::vector<Delivery> runs;
    // How many of the messages the caller keeps if no member takes any.
    std::uint64_t keepable = 0;
    std::function<void(const HandedBack&)> done = {};  // It is called on any thread.
  };
  struct Polled {
    std::vector<Event> events;
    bool has_more = false;  // Events are left, or the next call has jobs to finish.
    bool is_over = false;
  };

  virtual ~SubscriptionReader() = default;

  static SubscriptionReader& of(const Subscription& subscription);
  static std::shared_ptr<SubscriptionReader> share(const Subscription& subscription);
  // Subscriptions made with this room from now on are judged by the client's reports.
  static void track(QueueRoom& room, std::shared_ptr<ClientProgress> client);
  // Whether the event only moves the position or the cursor. Only take_runs() and take_losses()
  // return such events.
  static bool is_skip(const Event& event) {
    const auto* gap = std::get_if<Gap>(&event);
    return gap && gap->first == 0 && gap->cause == LossCause::not_subscribed;
  }

  KnownTo known_to = KnownTo::all;  // as of the completion of the join
  // The subscription has resumed on a peer that has always been alone, so no other peer can have
  // published while it was away.
  bool resumed_alone = false;
  // The subscriber is a bridge, so the deletion of a log waits for it.
  std::atomic<bool> feeds_bridge = false;
  // The subscriber is expected to subscribe again when it ends, here or at another peer. Publishers
  // then keep a pattern's messages, and a queue member's jobs wait.
  std::atomic<bool> returns = false;
  // The subscriber may commit after the last event, so it keeps its consumer until it leaves.
  std::atomic<bool> commits_late = false;
  // The subscriber is not current, and waits for `caught_up`. The overlay takes the request.
  std::atomic<bool> wants_caught_up = false;
  // The messages that a daemon has taken for its client, and that the client has not read.
  std::atomic<std::uint64_t> unread_at_client = 0;
  // What the join itself adds to the cursor. It is unset if the subscription has no cursor.
  wire::CursorMark first_mark;

  const JoinOptions& options() const noexcept { return options_; }
  bool has_subjects() const noexcept { return has_subjects_; }
  // The first position, if the subscription has created its consumer, and otherwise 0.
  std::uint64_t new_consumer_at() const noexcept { return new_consumer_at_; }
  // With JoinOptions::until_end, the last position at the time of the join. Otherwise 0.
  std::uint64_t log_end() const noexcept { return log_end_; }
  // How things stood when a queue member joined.
  struct MemberStart {
    bool have_jobs_waited = false;  // Publishers have let jobs wait for an absent member.
    bool may_be_unknown = false;    // Publishers that are out of reach may not know this member.
  };
  MemberStart member_start() const noexcept { return member_start_; }
  // Whether it is a queue member that publishers wait for without a limit, and that drops nothing.
  bool keeps_jobs() const noexcept {
    return !options_.queue_group.empty() && options_.flow != FlowPolicy::drop;
  }
  // The version of the group's access list when the latest event was queued. A subscriber that
  // acts for a remote client checks that client's rights again when it changes.
  virtual std::uint64_t access_version() const noexcept = 0;

  virtual void leave() = 0;
  virtual void drain() = 0;
  // Makes the queue keep the cursor, for a subscriber that takes no marks itself. Call it before
  // the first event is taken.
  virtual void keep_cursor() = 0;
  // Returns the JoinOptions::cursor with which another subscription continues after the events that
  // were taken. It is empty without keep_cursor().
  virtual std::string cursor() = 0;
  // The number of queued events, with every message of a run.
  virtual std::size_t queued_events() = 0;
  // The queued messages and `unread_at_client`.
  virtual node::Backlog backlog() = 0;
  // Takes events without waiting. If it leaves none, `ready` is called once there are some again,
  // as in take_runs().
  virtual Polled poll(std::size_t max_events, std::function<void()> ready) = 0;
  // Takes whole runs, about `bytes_max` of them. If there are none, `ready` is called once there
  // are, on any thread. It must not block or call back.
  // It stops after the event whose ArrivalOrder::Arrival has the number `until`. UINT64_MAX means
  // no such limit.
  virtual std::vector<Delivery> take_runs(std::size_t bytes_max, std::function<void()> ready,
                                          std::uint64_t until) = 0;
  // Takes the Lost events ahead of the messages before them. A durable group's keep their place.
  virtual std::vector<Delivery> take_losses() = 0;

  virtual bool is_work(const Event& event) const noexcept = 0;
  // Takes no more work or requests to one member, and removes the work that is queued.
  virtual std::vector<Delivery> withdraw_work() = 0;
  virtual void hand_back(Handback work) = 0;
  // Withdraws the work and hands it back, unless the subscription is draining. If no member takes
  // any, it returns to the queue. `then` is called afterwards, on any thread or within the call.
  virtual void offer_work(const std::function<void()>& then) = 0;
  // Work counts towards JoinOptions::prefetch until the subscriber has finished it. A receive and
  // poll() finish all that was taken before. A caller of take_runs() reports it here.
  virtual void finish_jobs(std::uint64_t count) = 0;

 protected:
  explicit SubscriptionReader(JoinOptions options)
      : wants_caught_up(options.tells_caught_up), options_(std::move(options)) {}

  const JoinOptions options_;
  bool has_subjects_ = false;
  MemberStart member_start_;
  std::uint64_t new_consumer_at_ = 0;
  std::uint64_t log_end_ = 0;
};

}  // namespace canopy::detail
