// One subscription's way through its group.
//
// Of a best-effort group it gets what comes; a full queue makes room. Of an
// ordered group it gets what comes as long as its queue has room, and then goes
// on, as it has room again, through what the node keeps of the group anyway: a
// subscriber that reads slowly is behind, and holds no more memory than one that
// does not. What it comes too late for is told as a gap.
// On the overlay's thread, as Memberships is.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "overlay/peer/subscriptions/subscription_state.hpp"
#include "overlay/scribe/recovery/resumption.hpp"
#include "overlay/scribe/state/order_history.hpp"

namespace canopy::delivery {
struct Recipient;
}

namespace canopy::node {

Gap to_gap(const scribe::Missed& missed);

class LogReader;

// A subscription that continues an earlier one from its cursor (cursors.hpp).
struct Resuming {
  // Of what may be missing beyond the messages that the root has listed.
  enum class Report : std::uint8_t { undecided, warned, done };

  std::shared_ptr<const scribe::recovery::Absence> absence;
  scribe::recovery::Resumption progress;
  Report report = Report::undecided;
  const delivery::Recipient* pattern = nullptr;  // It is set if the subscription is to a pattern.
  bool precedes_log = false;  // the group has become durable, and its log is read after the replay
  // The member's counts may not apply to it, because its replay has reported a loss already, or
  // because this peer was cut off while the subscriber got messages elsewhere.
  bool counts_losses = false;
  bool was_passed_by = false;  // publishers may have sent nothing for it for some time
};

class Follower {
 public:
  using State = detail::SubscriptionState;
  // A multicast as users see it, or a batch as a run (message_run.hpp); false if it makes no sense.
  using Translate = std::function<bool(const wire::Multicast& multicast, Message& message)>;

  explicit Follower(std::shared_ptr<State> subscription, FlowPolicy policy = FlowPolicy::drop)
      : order(subscription->order()),
        tag(subscription->tag()),
        lag(policy),
        subscription_(std::move(subscription)),
        latest_(subscription_->options().last ? std::make_unique<MessageId>() : nullptr) {}

  // Copies of the subscription's, so that a route need not touch it.
  detail::ArrivalOrder* order;
  std::uint64_t tag;
  bool takes_route = false;                   // it ignores the multicasts that also took the routes
  FlowPolicy live_policy = FlowPolicy::drop;  // for the time after its group
  LagDetector lag;
  std::uint64_t metered_losses = 0;   // see SubscriberFlow::meter_losses()
  std::shared_ptr<LogReader> reader;  // in a durable group, it delivers the messages instead
  // For a subscription that is older than its group's log: from when it is owed stored messages,
  // and until when unstored ones, or reports of their loss, may still arrive.
  MonoTime owed_since{}, live_until = never;

  bool renews_last = false;  // a timer will call LastFinder::renew()
  bool takes_marks = false;  // for its subscriber's cursor
  std::unique_ptr<Resuming> resuming;

  // These two belong to SubscriberWatch. A subscriber that is not current is owed `caught_up`.
  enum class Currency : std::uint8_t { current, cut_off, catching_up };
  Currency currency = Currency::current;
  BacklogAge backlog_age;

  // Whether its subscriber has chosen the policy `drop`. A log's reader always has it in `lag`.
  bool drops() const noexcept { return (reader ? live_policy : lag.policy()) == FlowPolicy::drop; }
  bool is_catching_up() const { return resuming && resuming->progress.is_catching_up(); }
  // Adapts the mark of an event to this subscription.
  wire::CursorMark own(wire::CursorMark mark) const {
    if (!takes_marks) return {};
    if (is_catching_up()) mark.is_current = false;
    return mark;
  }

  // Whether it has been given a message of an ordered group, other than by a Resumption.
  bool has_position() const noexcept { return static_cast<bool>(position_); }
  // Whether it is owed earlier messages of an ordered group, and how many the history has.
  bool is_behind() const noexcept { return stage_ != Stage::live; }
  std::uint64_t unqueued(const scribe::OrderHistory* history) const noexcept;
  // It waits for other peers, while the history that it will need fills up.
  bool is_starting() const noexcept { return stage_ == Stage::replaying || (held_ && position_); }

  // Continues an ordered group after this position. Returns true if that needs Scribe::replay().
  // It must be the first call that the follower gets.
  bool resume(const wire::Position& after, const scribe::OrderHistory* history,
              const Translate& translate);
  // The group has never issued `after`. Reports an unknown loss, and continues after `start`.
  void restart(const wire::Position& after, const wire::Position& start,
               const scribe::OrderHistory* history, const Translate& translate);
  // Whether it wants the group's last message, and may have lost that.
  bool may_lack_last() const;
  void replayed(const scribe::OrderItem& item, const scribe::OrderHistory* history,
                const Translate& translate);

  State& subscription() const noexcept { return *subscription_; }
  const std::shared_ptr<State>& handle() const noexcept { return subscription_; }

  // The next message of the group, as both see it; the history of an ordered one.
  void multicast(const wire::Multicast& multicast, const Message& message,
                 const scribe::OrderHistory* history, const Translate& translate,
                 const wire::CursorMark& mark = {});
  // The order goes on behind this gap, or it has ended: there is no history then.
  void gap(const scribe::Missed& missed, const scribe::OrderHistory* history,
           const Translate& translate);
  // The queue has room again.
  void catch_up(const scribe::OrderHistory* history, const Translate& translate);
  // What comes from now on waits for the group's last message, which is to come first.
  void await_last();
  bool awaits_last() const noexcept { return held_ != nullptr; }
  bool holds_messages() const noexcept { return held_ && !held_->messages.empty(); }
  // A report of unknown size follows the last message, if that is still awaited.
  void lose(const Lost& loss);
  // Here it is, as users see it; or there is none.
  void last(const std::optional<Message>& message, const scribe::OrderHistory* history,
            const Translate& translate);
  // Nobody has answered: what came is told.
  void no_last_known(const scribe::OrderHistory* history, const Translate& translate);
  // It leaves its group, but the subscription goes on.
  void leave_group();
  // The membership ends.
  void detach(boost::system::error_code reason);

 private:
  // Where the next messages of an ordered group come from. Any other subscription is always `live`.
  enum class Stage : std::uint8_t {
    // It owes the subscriber nothing from the history, unless `held_` makes it wait. The next
    // multicast is offered to the queue directly.
    live,
    // The messages after `position_` come from this node's history, as the queue has room. Those
    // that leave the history first are reported as a gap. It is live again at the history's end.
    behind,
    // It has resumed from before this node's history, and takes the items of Scribe::replay(). It
    // is `behind` once the history covers `position_`, or the queue has overflowed.
    replaying,
  };

  // What came while the last message was asked for. That of an ordered group is in
  // its history.
  struct Held {
    std::vector<Message> messages;
    std::vector<wire::CursorMark> marks;  // of those
    std::size_t bytes = 0;
    std::optional<Lost> loss;  // of unknown size
  };

  void enter(Stage next) noexcept;
  bool is_over(const scribe::OrderHistory* history) const;
  void catch_up_to(const wire::Position& end, const scribe::OrderHistory* history,
                   const Translate& translate);
  void tell_rest();
  void report(const Gap& gap);
  void report_unissued(const scribe::OrderItem& next);
  void report_abandoned(const scribe::OrderItem& next);
  void miss(const Gap& gap);
  void note_given(const Message& run, std::uint32_t count);
  bool has_had(const Message& message) const;
  void hold(Message message, std::uint32_t count, const wire::CursorMark& mark);
  bool offer(const wire::Multicast& multicast, const Translate& translate);
  void release(const std::optional<Message>& last = {}, bool none = false);

  std::shared_ptr<State> subscription_;
  wire::Position position_;       // of an ordered group: up to here it was told everything
  wire::Position left_epoch_at_;  // its last position before the start of the present epoch
  Stage stage_ = Stage::live;
  bool has_had_last_ = false;   // a search for the last message has ended
  bool ends_in_loss_ = false;   // no message has followed the latest report
  std::unique_ptr<Held> held_;  // while it waits
  // With JoinOptions::last, the id of the latest message that it has been given.
  std::unique_ptr<MessageId> latest_;
};

}  // namespace canopy::node
