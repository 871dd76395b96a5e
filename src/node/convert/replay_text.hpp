// The text forms of durable groups' settings, shared by the command line and the HTTP API.
#pragma once

#include <canopy/durable.hpp>

namespace canopy::node {

inline constexpr std::string_view replay_start_forms =
    "earliest, a position from 1, a time such as 2030-01-31T12:00Z, or an age such as 15min";
inline constexpr std::string_view purge_end_forms =
    "a position from 1, a time such as 2030-01-31T12:00Z, or an age such as 15min";
inline constexpr std::string_view age_forms = "a duration such as 12h or 7d, or 0";
inline constexpr std::string_view size_forms = "a size such as 500MiB or 2GiB, or 0";

// Accepts "0", whole days such as "7d", or a duration of at least a millisecond.
std::optional<std::chrono::milliseconds> parse_age(std::string_view text);
// Like ReplayStart::parse(), without "earliest".
std::optional<ReplayStart> parse_purge_end(std::string_view text);

// How many of the messages after a consumer's position it can still read, and how many are gone.
struct ConsumerLag {
  std::uint64_t behind = 0;
  std::uint64_t expired = 0;
};
ConsumerLag consumer_lag(std::uint64_t position, std::uint64_t first, std::uint64_t last);

// Adds the patterns of a comma-separated list. Returns what is wrong with it, or nothing.
std::string add_subjects(std::string_view list, std::vector<std::string>& subjects);

}  // namespace canopy::node
