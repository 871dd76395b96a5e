// The state of one bridge, for the files that implement Bridges.
#pragma once

#include <optional>

#include <boost/asio/steady_timer.hpp>

#include "base/number.hpp"
#include "gateway/bridges/bridge_source.hpp"
#include "gateway/bridges/bridges.hpp"
#include "io/clock.hpp"
#include "overlay/durable/bridge_progress.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"
#include "storage/topic/api/call.hpp"

namespace canopy::detail {

inline errc bridge_error(queue::ErrorCode code) {
  switch (code) {
    case queue::ErrorCode::queue_does_not_exist: return errc::no_such_queue;
    case queue::ErrorCode::resource_not_found: return errc::no_such_bridge;
    case queue::ErrorCode::over_limit: return errc::limit;
    case queue::ErrorCode::access_denied: return errc::denied;
    case queue::ErrorCode::invalid_message_contents:
    case queue::ErrorCode::invalid_parameter_value: return errc::bad_name;
    default: return errc::unavailable;
  }
}

inline bool is_gone(const queue::Error& error) {
  const errc code = bridge_error(error.code);
  return code == errc::no_such_queue || code == errc::no_such_bridge;
}

struct Bridges::Bridge : Backlog {
  enum class Stage : std::uint8_t {
    listening,  // or trying to join
    lingering,  // it is ending, and waits for the messages that are on their way to it
    flushing,   // it has left the group, and passes its backlog on
    removing,   // its record is being erased
    over,
  };
  // Whether it has a subscription. This is independent of the stage, and only on() changes it.
  enum class Membership : std::uint8_t {
    // It has none, and no failure is being retried: a first or deliberate join is under way, the
    // node is shutting down, or the bridge has given its subscription up.
    absent,
    // It has none, because a join has failed or the subscription has ended. It tries again for as
    // long as it listens.
    retrying,
    // `subscription` is the one that it reads.
    joined,
  };
  // The two failures occur only while the bridge is not joined.
  enum class JoinEvent : std::uint8_t {
    succeeded,
    failed,
    node_has_gone,  // The join has failed for good.
    left,           // It no longer reads its subscription, if it had one.
  };
  // The messages and losses that are on their way to the queue.
  struct Part {
    std::size_t messages = 0;  // They are the first of `received`.
    std::uint64_t lost = 0;    // They are still included in Bridge::lost.
    StreamPosition position;   // It is set only if the part has all of `received`.
  };
  // Where its next subscription begins.
  enum class Start : std::uint8_t {
    resume,     // after `position`
    now,        // the group has been created again, and the stand-in has the earlier messages
    log_start,  // it has a `from`, or the group has got a log since the bridge was added
  };

  Bridge(Backlog begun, const boost::asio::any_io_executor& executor)
      : Backlog(std::move(begun)),
        join_timer(executor),
        send_timer(executor),
        commit_timer(executor),
        review_timer(executor) {}

  // Stored until its first join. The cursor then says where it starts in a log: that is its `from`,
  // or the time of its addition if the group may already have had a log.
  static constexpr StreamPosition never_joined{0, 1};
  // In place of the cursor, once the bridge has had or counted all messages of a deleted group.
  static constexpr std::string_view group_deleted = "deleted";

  bool is_joined() const { return membership == Membership::joined; }
  void on(JoinEvent event) {
    switch (event) {
      case JoinEvent::succeeded: membership = Membership::joined; break;
      case JoinEvent::failed: membership = Membership::retrying; break;
      case JoinEvent::node_has_gone: membership = Membership::absent; break;
      case JoinEvent::left:
        if (is_joined()) membership = Membership::absent;
        break;
    }
  }
  // Such a bridge can read its backlog again.
  bool reads_log() const {
    if (is_joined()) return subscription.mode() == GroupMode::durable;
    return !stand_in && start == Start::resume && durable::is_log_epoch(position.epoch);
  }
  bool has_position() const { return position != StreamPosition{} && position != never_joined; }
  // A cursor before the first join is empty, a Unix time in milliseconds, or '#' and a position.
  static std::string cursor_for(const ReplayStart& start) {
    if (start.kind == ReplayStart::Kind::earliest) return {};
    return (start.kind == ReplayStart::Kind::position ? "#" : "") + std::to_string(start.value);
  }
  ReplayStart start_in_log() const {
    const bool is_position = cursor.starts_with('#');
    const auto value = read_decimal<std::uint64_t>(cursor.substr(is_position ? 1 : 0));
    if (position != never_joined || !value) return {};
    return {is_position ? ReplayStart::Kind::position : ReplayStart::Kind::time, *value};
  }
  bool has_consumer() const { return durable::is_log_epoch(position.epoch) && !cursor.empty(); }
  bool owes_commit() const {
    return has_consumer() && durable::is_log_epoch(stored_position.epoch) &&
           committed != stored_position && stage < Stage::removing;
  }
  std::string subscriber_name() const {
    const auto topic = topic::topic_of_queue(name.queue);
    return std::string(durable::bridge_subscriber_prefix) + (topic ? topic->name : name.queue.name);
  }
  std::size_t queued() const {
    return (is_joined() ? SubscriptionReader::of(subscription).backlog().unread : 0) +
           (stand_in ? SubscriptionReader::of(stand_in).backlog().unread : 0);
  }
  std::uint64_t backlog() const {
    const std::uint64_t unread = reads_log() ? log_end - std::min(log_end, position.sequence) : 0;
    return received.size() + std::max<std::uint64_t>(queued(), unread);
  }
  // A part must be on its way.
  void complete_part() {
    const Part part = *sending;
    sending.reset();
    if (part.position != StreamPosition{}) {
      stored_position = part.position;
      stored_cursor = sent_cursor;
    }
    erase_first(part.messages);
    lost -= part.lost;
    if (part.messages != 0) progress_at = net::mono_now();
  }
  void fail_requests(boost::system::error_code error) {
    for (const auto& operation : std::exchange(additions, {})) operation->complete(error, {});
    for (const auto& operation : std::exchange(removals, {})) operation->complete(error);
  }

  WallTime deleted_at = {};                   // when its durable group was last known not to exist
  const WallTime added_at = net::wall_now();  // or loaded
  std::string filter;
  Stage stage = Stage::listening;
  BridgeCounts counts;  // as the queue has them
  std::string problem;
  std::string log_problem;          // a subscription waits for a missing log without an event
  std::uint64_t log_check = 0;      // the number of its last one
  std::uint64_t log_end = 0;        // at that check
  std::uint64_t topic_backlog = 0;  // stored, but not yet published by its topic

  // Joining:
  boost::asio::steady_timer join_timer;
  Subscription stand_in;              // listens to the name while the group is deleted
  std::set<MessageId> from_stand_in;  // which the subscription may repeat
  std::size_t before_join = 0;        // the events that the stand-in had when the latest join began
  Start start = Start::resume;
  Membership membership = Membership::absent;
  bool verbatim_token = false;  // the form to present next (see TokenText)
  bool joined_first = false;    // before this node's first publish
  std::shared_ptr<PublishPause> pause;
  std::vector<std::shared_ptr<Add>> additions;  // until it has tried to join

  // Copying:
  boost::asio::steady_timer send_timer;
  // It is set from next_part() until the part is stored or given up, also while it waits
  // to be sent again. Whatever abandons a part must also raise `attempt`.
  std::optional<Part> sending;
  std::uint64_t attempt = 0;           // the outcomes of earlier ones are ignored
  bool has_news = false;               // a part is due even without messages
  bool may_have_lost_backlog = false;  // in the previous run; until its first events

  // Telling a log how far it has got:
  boost::asio::steady_timer commit_timer;
  StreamPosition committed;
  bool is_committing = false;  // or pausing after a commit

  // Ending:
  boost::asio::steady_timer review_timer;
  std::vector<std::shared_ptr<node::Operation<>>> removals;
  UnstoredMessages unstored = UnstoredMessages::keep;  // as the latest removal says
  MonoTime linger_end;
  MonoTime progress_at;  // when it last took or passed on a message
  bool awaits_root = false;
};

// As the owner of the queue; then(self, outcome) comes with the lock.
template <class Then>
void Bridges::ask(queue::Action action, Then then) {
  const std::string account = visit(
      [this](const auto& asked) {
        if constexpr (requires { asked.bridge; })
          return asked.bridge.queue.account;
        else if constexpr (requires { asked.queue.account; })
          return asked.queue.account;
        else
          return place_.account;
      },
      action);
  // NOLINTNEXTLINE(performance-unnecessary-value-param): some handlers take it over
  auto done = [weak = weak_from_this(), then = std::move(then)](queue::Outcome outcome) mutable {
    const auto self = weak.lock();
    if (!self) return;
    const std::lock_guard lock(self->mutex_);
    if (self->service_ != nullptr) then(*self, std::move(outcome));
  };
  service_->call(queue::Caller::local_root(account), std::move(action),
                 call_on(in_order_, std::move(done)));
}

// A handler that does nothing once the bridge has ended.
template <class Use>
auto Bridges::bound(const BridgePtr& bridge, Use use) {
  return [weak = weak_from_this(), weak_bridge = std::weak_ptr(bridge),
          // NOLINTNEXTLINE(performance-unnecessary-value-param): some handlers take them over
          use = std::move(use)](auto... results) mutable {
    const auto self = weak.lock();
    const auto one = weak_bridge.lock();
    if (!self || !one) return;
    const std::lock_guard lock(self->mutex_);
    if (one->stage != Bridge::Stage::over) use(*self, one, std::move(results)...);
  };
}

}  // namespace canopy::detail
