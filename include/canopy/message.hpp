// What a subscription yields: messages, what happened to messages that it did not
// get, and who the members are. Plain values, safe to pass between threads.
#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/flow.hpp>
#include <canopy/key.hpp>
#include <canopy/payload.hpp>

namespace canopy {

// A group is the pair (name, creator). An empty creator stands for the
// cluster's name, so that everybody who says `prices` means one group.
struct GroupName {
  std::string name;
  std::string creator;

  // "NAME" or "NAME@CREATOR"; the last '@' divides.
  static GroupName parse(std::string_view text);

  // "NAME@CREATOR", or "NAME" when the creator is empty or `default_creator`.
  std::string to_string(std::string_view default_creator = {}) const;

  friend bool operator==(const GroupName&, const GroupName&) = default;
  friend auto operator<=>(const GroupName&, const GroupName&) = default;
};

// What a group promises its members.
enum class GroupMode : std::uint8_t {
  best_effort = 1,  // losses around repairs are possible
  ordered = 2,      // one order for all; what is missing is filled, or told as a Gap
  durable = 3,      // ordered, stored by a gateway, and replayable (durable.hpp)
};
const char* to_string(GroupMode mode) noexcept;

// Key-value pairs that the publisher set, in its order; keys may repeat.
using Headers = std::vector<std::pair<std::string, std::string>>;

// A message with this header removes its name (PublishOptions::remove).
inline constexpr std::string_view removal_header = "canopy-removed";
inline bool has_removal_header(const Headers& headers) {
  return std::ranges::contains(headers, removal_header, &Headers::value_type::first);
}

// Names a message for ever: a retry carries the same one.
struct MessageId {
  Key publisher;
  std::uint64_t incarnation = 0;  // of the publisher; larger for a later boot
  std::uint64_t sequence = 0;     // counts the publisher's messages of that boot
  friend auto operator<=>(const MessageId&, const MessageId&) = default;
};

namespace detail {
class OpenRequest;
}

// The sender waits for this subscriber's reply: see Node::async_reply. One that
// lets go of all copies without a reply declines. Only subscribers whose JoinOptions
// say that they reply get it.
struct WantedReply {
  std::chrono::milliseconds within{0};  // that were left when the message came here
  std::shared_ptr<detail::OpenRequest> handle{};
};

// In an ordered group (epoch, position) only grows, and every member gets what is
// at a position there or not at all. A position may be passed over without a Gap
// when it holds a message that the member has had under an earlier one.
struct Message {
  GroupName group;
  MessageId id;
  std::uint64_t epoch = 0;     // of the group's order; 0 in best-effort groups
  std::uint64_t position = 0;  // within the epoch; 0 in best-effort groups
  bool anycast = false;        // only this member got it
  bool last = false;           // it is from before the join, or was lost (JoinOptions::last)
  Headers headers;
  Payload payload;
  std::optional<WantedReply> request{};
  // When a durable group stored it, in Unix milliseconds by the gateway's clock. It is 0 unless the
  // message was read from the log, as every replayed message is.
  std::uint64_t stored_at_ms = 0;

  bool is_removal() const { return has_removal_header(headers); }
};

// Messages that could not be got any more (ordered groups), or came so late that
// one that their publisher had sent after them was there already, where they would have
// come. `last` is 0 where the order changed its epoch and its upper end is not
// known: up to the next message any number may be missing, of this epoch and of
// others.
struct Gap {
  std::uint64_t epoch = 0;
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  LossCause cause = LossCause::unknown;  // not compared

  friend bool operator==(const Gap& a, const Gap& b) {
    return a.epoch == b.epoch && a.first == b.first && a.last == b.last;
  }
};

// Messages were lost. If the subscription's queue overflowed, this event stands where they would
// have come. Losses in a best-effort group's tree are reported two heartbeats later. A count of 0
// means that an unknown number, possibly none, was lost: the root failed, for example.
struct Lost {
  std::uint64_t count = 0;
  bool on_the_way = false;               // in the tree
  LossCause cause = LossCause::unknown;  // not compared

  friend bool operator==(const Lost& a, const Lost& b) {
    return a.count == b.count && a.on_the_way == b.on_the_way;
  }
};

// The group has had no message yet, or nobody who was asked remembers one
// (JoinOptions::last).
struct NoLast {
  friend bool operator==(const NoLast&, const NoLast&) = default;
};

struct MemberName {
  Key id;
  std::string name;
  friend bool operator==(const MemberName&, const MemberName&) = default;
};

// Who is in the group (JoinOptions::presence): daemons, each once however many
// subscriptions it has. The first one tells the number, others what has changed
// since the one before: as many have joined and left as the numbers differ. When nothing changes
// any more the number is right within some heartbeats; who came and went is listed as far as it is
// known, each list up to 64. What is not taken in time makes one event.
struct Presence {
  std::uint64_t members = 0;
  // Else about so many: some may be counted twice or not at all, as peers of the tree
  // change their places, or part of it was lost within the last minute.
  bool complete = false;
  std::vector<MemberName> joined;
  std::vector<MemberName> left;
  std::uint64_t more_joined = 0;  // that are not listed
  std::uint64_t more_left = 0;
  friend bool operator==(const Presence&, const Presence&) = default;
};

// The last event of a subscription: the membership is over although nobody
// left. The reason is a canopy::errc.
struct Detached {
  boost::system::error_code reason;
  friend bool operator==(const Detached&, const Detached&) = default;
};

// Nobody waits for the reply to this request any more, which the subscriber has
// had, and has not replied to: its time is up (timed_out), the asker has cancelled
// it or has enough (not_awaited), or is gone (unreachable).
struct RequestEnded {
  MessageId id;
  boost::system::error_code reason;
  friend bool operator==(const RequestEnded&, const RequestEnded&) = default;
};

// The numbers are part of the C API.
enum class SyncState : std::uint8_t {
  caught_up = 1,  // It has what it had missed, or a report of the loss, and new messages follow.
  // All names follow again. Those that have not come by the next `caught_up` no longer exist.
  reset = 2,
  behind = 3,  // Changes have expired unread, so only the last one of each name follows.
  daemon_unreachable = 4,
  log_unreachable = 5,
  no_majority = 6,  // Its peer cannot reach most of the cluster. Only without a log.
};
const char* to_string(SyncState state) noexcept;

// Says whether a subscription is current. It is from its start and from each `caught_up`, until any
// other state arrives. With JoinOptions::last, a group with Retention::keep_last is current only
// from the first `caught_up`, and only such a subscription gets `reset` and `behind`.
struct Sync {
  SyncState state = SyncState::caught_up;
  friend bool operator==(const Sync&, const Sync&) = default;
};

using Event = std::variant<Message, Gap, Lost, Presence, NoLast, Detached, RequestEnded, Sync>;

}  // namespace canopy
