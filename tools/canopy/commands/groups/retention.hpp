// The commands that change what a durable group keeps, and the text of its limits.
#pragma once

#include "canopy/commands.hpp"
#include "common/cli.hpp"

namespace canopy::tools {

GroupCommand::Run declare_retention(cli::Command command);
GroupCommand::Run declare_purge(cli::Command command);

std::string age_limit_text(std::uint64_t age_ms);
std::string size_limit_text(std::uint64_t bytes);

}  // namespace canopy::tools
