// Builds error codes that carry an ErrorCause (canopy/error.hpp). Thread-safe.
//
// An error_code has room for a number and a category only. Each cause therefore has its own
// category object, with the same id as Canopy's plain one, which makes them compare equal.
#pragma once

#include <string_view>

#include <canopy/error.hpp>

namespace canopy {

// `detail` is the name of the gateway or mode that the cause is about. A process remembers 1,024
// different ones, and leaves further ones out. An unknown cause gives the plain error.
boost::system::error_code explained(errc error, ErrorCause cause, std::string_view detail = {});

inline boost::system::error_code forked_error() {
  return explained(errc::shutting_down, ErrorCause::forked);
}

}  // namespace canopy
