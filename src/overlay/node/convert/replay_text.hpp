// The text forms of durable groups' settings, shared by the command line and the HTTP API.
#pragma once

#include <canopy/durable.hpp>

namespace canopy::node {

inline constexpr std::string_view replay_start_forms =
    "earliest, a position from 1, a time such as 2030-01-31T12:00Z, or an age such as 15min";

// Accepts "0", whole days such as "7d", or a duration of at least a millisecond.
std::optional<std::chrono::milliseconds> parse_age(std::string_view text);

inline constexpr std::size_t subjects_max = 16;
// Adds the patterns of a comma-separated list. Returns what is wrong with it, or nothing.
std::string add_subjects(std::string_view list, std::vector<std::string>& subjects);

}  // namespace canopy::node
