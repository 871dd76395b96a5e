// Describes lost messages to the user.
#pragma once

#include <string>

#include "wire/control_messages.hpp"

namespace canopy::tools {

// The value of "cause" in JSON events.
const char* cause_name(LossCause cause) noexcept;

std::string loss_text(const control::Lost& lost);
std::string loss_text(const control::Gap& gap);

}  // namespace canopy::tools
