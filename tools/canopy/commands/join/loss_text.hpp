// Describes lost messages to the user.
#pragma once

#include <string>

#include "base/text/loss_cause.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::tools {

std::string loss_text(const control::Lost& lost);
std::string loss_text(const control::Gap& gap);

}  // namespace canopy::tools
