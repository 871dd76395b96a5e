// Reads and checks the JSON parameters of storage commands. Functions throw CommandFailed.
#pragma once

#include <boost/json/object.hpp>

#include "storage/dispatch/migrator.hpp"

namespace canopy::routing {

inline constexpr std::uint32_t pool_partitions_max = 256;

// An optional member that is missing is empty.
std::string text_member(const boost::json::object& parameters, const char* name,
                        bool required = true);
// The member is required unless there is a default.
std::uint32_t number_member(const boost::json::object& parameters, const char* name,
                            std::uint32_t max, std::optional<std::uint32_t> otherwise = {});
// False if the member is missing.
bool flag_member(const boost::json::object& parameters, const char* name);
// The member "url". It is going to be stored, so it must not contain a password.
std::string url_member(const boost::json::object& parameters);

// Runs a command, and turns its exceptions into errors.
Outcome or_failure(const std::function<Outcome()>& run);

}  // namespace canopy::routing
