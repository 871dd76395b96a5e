// The rendezvous of publishers and pattern subscribers, for messages that travel only in their own
// group's tree.
//
// Names with the same creator and first segment share a directory, which is a pair of internal
// groups. Publishers announce group names to the one, and subscribers send new patterns to the
// other. To Scribe both are ordinary groups, so any peer can be their root.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "overlay/scribe/common/config.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::interest {

// Patterns that start with a wildcard share one further directory for each creator.
enum class Scope : std::uint8_t { first_segment, all_names };

inline Scope scope_of(std::string_view pattern) noexcept {
  const std::string_view first = pattern.substr(0, pattern.find('.'));
  return first == "*" || first == ">" ? Scope::all_names : Scope::first_segment;
}

// Whether a pattern of this scope could match the name.
inline bool has_directory(std::string_view name, Scope scope) noexcept {
  const std::size_t dot = name.find('.');
  return dot != 0 && (scope == Scope::all_names || dot != std::string_view::npos);
}

// The two groups that form the directory of a name or pattern.
wire::GroupName subscribers_group(const wire::GroupName& name, Scope scope = Scope::first_segment);
wire::GroupName publishers_group(const wire::GroupName& name, Scope scope = Scope::first_segment);

struct Timing {
  explicit Timing(const scribe::Config& config) : heartbeat(config.heartbeat_interval) {}

  Duration heartbeat;
  Duration answer_timeout = 3 * heartbeat;
  Duration refresh_interval = 5 * heartbeat;
  // How long a publisher relies on an announcement. Subscribers stay in the group twice as long.
  Duration validity = 60 * heartbeat;
};

struct Interval {
  MonoTime first;
  MonoTime last;

  friend bool operator==(const Interval&, const Interval&) = default;
};

struct Announcement {
  std::string name;
  // When the publisher sent messages, since its last announcement that reached all subscribers.
  std::optional<Interval> sent;

  friend bool operator==(const Announcement&, const Announcement&) = default;
};

inline constexpr std::size_t announcements_max = 128;  // in one message

// One line for each group: "FIRST LAST NAME". The times are ages in milliseconds, because peers
// share no clock, or -1 if nothing was sent. Decoding skips lines that it does not understand.
std::string encode(const std::vector<Announcement>& announcements, MonoTime now);
std::vector<Announcement> decode(std::string_view text, MonoTime now);

}  // namespace canopy::interest
