// Settings and reports of durable groups. Plain values; see docs/durable-groups.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <canopy/flow.hpp>
#include <canopy/message.hpp>

namespace canopy {

// The oldest messages are deleted when either limit is exceeded. 0 means no limit.
struct Retention {
  std::chrono::milliseconds age = {};
  std::uint64_t bytes = 0;
  // The last message of each name is also kept in a table, which no limit or purge touches.
  // JoinOptions::last reads it.
  bool keep_last = false;
  friend bool operator==(const Retention&, const Retention&) = default;
};

// A limit that is unset stays as it is.
struct RetentionChange {
  std::optional<std::chrono::milliseconds> age = {};
  std::optional<std::uint64_t> bytes = {};
  bool keep_last = false;  // Turns it on, for the messages that the log retains and all later ones.
};

// The first message that a subscription receives.
struct ReplayStart {
  enum class Kind : std::uint8_t { earliest = 1, position = 2, time = 3 };

  Kind kind = Kind::earliest;
  std::uint64_t value = 0;  // a position from 1, or Unix milliseconds

  // Accepts "earliest", a position, an ISO 8601 time, or an age such as "15min".
  static std::optional<ReplayStart> parse(std::string_view text);
};

// What a durable group has stored. It is empty if `first` exceeds `last`.
struct GroupHistory {
  std::uint64_t epoch = 0;  // of the message at `last`
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  std::uint64_t bytes = 0;
  Retention retention;
  std::map<std::string, std::uint64_t> consumers;  // the last position that each has committed
  std::vector<std::string> subjects = {};          // as in CreateOptions
  // JoinOptions::filter of the consumers that have one stored. It is empty if they read everything.
  std::map<std::string, std::string> consumer_filters = {};
};

struct PurgeResult {
  std::uint64_t removed = 0;  // messages
  std::uint64_t first = 0;    // the range that remains, as in GroupHistory
  std::uint64_t last = 0;
};

namespace detail {
struct RetentionQuery {
  GroupName group;
  RetentionChange change;
  std::string secret;
};
struct PurgeQuery {
  GroupName group;
  std::optional<ReplayStart> before;
  std::string secret;
};
struct HistoryQuery {
  GroupName group;
  std::string secret;
};
struct CommitQuery {
  GroupName group;
  std::string consumer;
  std::optional<StreamPosition> position;
  std::string secret;
};
}  // namespace detail

}  // namespace canopy
