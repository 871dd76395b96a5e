// A membership in a group, pulled in batches.
//
// A Subscription is a handle: it does not keep its Node alive, may be used from
// any thread, and destroying it cancels a receive under way and ends the
// membership. Several subscriptions of one node to one group share one place in
// the tree and each get every message; the node leaves the group when the last
// one ends.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/detail/initiate.hpp>
#include <canopy/durable.hpp>
#include <canopy/error.hpp>
#include <canopy/message.hpp>

namespace canopy {

namespace detail {
class SubscriptionState;
struct ClientProgress;
}  // namespace detail

// Room that the queues of several subscriptions share, beside their own bounds.
// Thread-safe.
class QueueRoom {
 public:
  explicit QueueRoom(std::size_t bytes_max) noexcept : bytes_max_(bytes_max) {}

 private:
  friend class detail::SubscriptionState;
  const std::size_t bytes_max_;
  std::atomic<std::size_t> bytes_ = 0;
  std::shared_ptr<detail::ClientProgress> client_;  // of a daemon's client that reports progress
};

// The queue between the tree and the subscriber. While it is full, publishers wait (see `flow`),
// and messages already in flight may exceed its bounds by up to 32 MiB. A lagging subscriber, or
// one with FlowPolicy::drop, loses the oldest messages instead and gets Lost. In an ordered group
// it first catches up from the node's history (45 seconds), and gets a Gap for the rest.
// Anycasts are never dropped: they go to another member when there is no room.
struct JoinOptions {
  std::size_t queue_messages_max = 65'536;
  std::size_t queue_bytes_max = 64U << 20;  // payloads, headers and bookkeeping
  bool accept_anycast = true;               // those that want no reply may end here
  // Requests to one member that it may have at the same time, replied to neither
  // yet. 0: it does not reply, and requests to all are messages like any other.
  std::size_t requests = 0;
  // Where the group's access list asks for one. It is the node that joins: who is a
  // member already shares that with all subscriptions of the node.
  std::string token = {};
  std::shared_ptr<QueueRoom> shared_room{};
  bool presence = false;  // yields Presence
  // The group's last message comes first, marked, and then what follows it; NoLast, if
  // there was none, within some seconds. Where something is published just then,
  // that may come in its stead. If a loss includes the last message, that follows the report.
  // A group with Retention::keep_last gives the last message of each name, in the order of the
  // names, then Sync, and then the changes. Only such a group allows `filter` with this option.
  bool last = false;
  // Unset selects the node's default. A member of a queue group never lags: unless its policy is
  // FlowPolicy::drop, publishers wait for it.
  std::optional<FlowPolicy> flow = {};
  std::string name = {};  // identifies a slow subscriber in logs and in Node::async_tree
  // Continues after an earlier Subscription::position(). The group replays what its peers retain.
  // The rest is reported as Gap or Lost, and `last` applies only if no replay follows that. Without
  // its cursor, a position in a best-effort group gives only a Lost without a count.
  std::optional<ResumePosition> resume_after = {};
  // The name is a pattern (pattern.hpp). The subscription receives from every matching group that
  // this node or `token` may join, including groups that appear later, and Message::group names the
  // source. It takes no anycasts, and reports all losses as Lost. The join fails with bad_name if
  // the pattern is invalid, or is combined with `requests`, `presence`, `last` or `resume_after`.
  // Such a combination has ErrorCause::option_conflict.
  bool pattern = false;
  // For a pattern that serves a remote client: rights that a list gives this node by name do not
  // count. The join fails with bad_name unless it is for a pattern with a wildcard.
  bool token_only = false;
  // Only for durable groups; otherwise the join fails with unsupported. The subscription starts at
  // the first of these that exists: `resume_after`, the consumer's stored position, `from`. Failing
  // those, a consumer or a replay with `until_end` starts at the earliest message, and any other
  // subscription at the next. Only Node::async_commit moves a consumer. It has one reader at a
  // time: a second join waits 6 s and then fails with conflict, unless it has `resume_after`, which
  // ends the other subscription with that error instead.
  std::optional<ReplayStart> from = {};
  std::string consumer = {};
  // Subscriptions that give the same name here share the messages: each goes to one of them, and
  // to all plain subscribers too. The group's name may be a pattern. The member is no member of the
  // group's tree, so the join fails with bad_name if it also asks for `requests`, `presence`,
  // `last` or `resume_after`, and with unsupported for `from` or `consumer`.
  std::string queue_group = {};
  // Publishers send their messages straight to this node. That is quickest for a name with one
  // subscriber, such as an inbox for replies, and costs no group. The restrictions of `queue_group`
  // apply. The name may have 4,096 bytes, and `*` and `>` may be part of a pattern's segment.
  bool direct = false;
  std::uint64_t origin = 0;  // see PublishOptions::origin
  // Only for durable groups, like `from`: a pattern that the names of the messages must match
  // (CreateOptions::subjects). The positions of the others are skipped without a Gap. A consumer
  // keeps its first filter. A join that would skip what that matches fails with bad_name and
  // ErrorCause::option_conflict.
  std::string filter = {};
  // Only for durable groups: the subscription ends after the last message that was stored when it
  // began. Its last event is then Detached without an error.
  bool until_end = false;
  // For a member of a queue group: it gets the same keys whenever it joins under this identity, on
  // any node. Members that have one identity at the same time divide its keys.
  std::string identity = {};

  // For a member of a queue group: a message that its node may have received is not given to
  // another member when the node stops answering. It then arrives late, or not at all.
  bool at_most_once = false;
  // The most jobs (anycasts, or a queue member's messages) that the subscriber has at once. Those
  // that it has received count until it asks for more. With 0, only the queue's bounds apply.
  std::uint32_t prefetch = 0;
  // Only for durable groups: the last position, or the first time that is left out. The
  // subscription then ends as with `until_end`.
  std::optional<ReplayStart> until = {};
  // Internal: how far a daemon's client or a bridge had got. Applications leave it unset.
  std::optional<std::string> cursor = {};
  // Yields Sync with `caught_up` once it has the messages from before the join that it has asked
  // for. Otherwise that event follows only an outage or a table.
  bool tells_caught_up = false;
};

class Subscription {
 public:
  Subscription() noexcept = default;  // belongs to no group: receives errc::not_joined
  explicit Subscription(std::shared_ptr<detail::SubscriptionState> state) noexcept;
  Subscription(Subscription&&) noexcept = default;
  Subscription& operator=(Subscription&& other) noexcept;
  ~Subscription();

  // Yields what the queue holds, at most max_events (>= 1), as soon as there is
  // something.
  //
  // Completion: void(error_code, std::vector<Event>). Success comes with at least one event, unless
  // JoinOptions::filter has only moved position(), which happens at most once a second.
  // errc::not_joined after the last event (Detached, or leave()), errc::shutting_down when the node
  // is gone, errc::busy if a receive is already under way, errc::cancelled.
  // Cancellation: total; no event is lost by it.
  // Thread-safe. The handler runs on its associated executor, by default the
  // node's, never within this call.
  template <class Token>
  auto async_receive(std::size_t max_events, Token&& token) {
    return detail::initiate<std::vector<Event>>(std::forward<Token>(token), &start_receive, state_,
                                                max_events);
  }

  // Ends the membership at once; what is queued is dropped and a receive under
  // way completes with errc::not_joined. Queued anycasts, and a queue member's messages, go to
  // other members instead, as they do in Node::async_stop. Thread-safe.
  void leave() noexcept;

  // Takes no further messages, but keeps those that are queued. They are followed by Detached with
  // errc::cancelled. A member of a queue group thereby leaves without losing work. Thread-safe.
  void drain();

  // The group, with its creator filled in; empty for a default-constructed one.
  GroupName group() const;

  // The group's, as of the join.
  GroupMode mode() const noexcept;

  // Messages that it did not get so far because it read too slowly. Thread-safe.
  std::uint64_t lost() const noexcept;

  // The position after the last event received, for JoinOptions::resume_after. Thread-safe.
  ResumePosition position() const;

  explicit operator bool() const noexcept { return state_ != nullptr; }

 private:
  friend class detail::SubscriptionState;

  static void start_receive(const std::shared_ptr<detail::SubscriptionState>& state,
                            std::size_t max_events, detail::Completion<std::vector<Event>> done);

  std::shared_ptr<detail::SubscriptionState> state_;
};

}  // namespace canopy
