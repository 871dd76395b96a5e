// Builds error codes with a message from elsewhere, such as a daemon's answer. Thread-safe.
#pragma once

#include <string_view>

#include <canopy/error.hpp>

namespace canopy {

// Its message() is `text`. The texts count towards the limit of explained() (error_cause.hpp).
boost::system::error_code with_text(errc error, ErrorCause cause, std::string_view text);

}  // namespace canopy
