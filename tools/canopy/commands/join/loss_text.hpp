// Describes lost messages to the user.
#pragma once

#include <string>

#include <canopy/message.hpp>

namespace canopy::tools {

std::string loss_text(const Lost& lost);
std::string loss_text(const Gap& gap);

}  // namespace canopy::tools
