// What `canopy join` asks of its daemon. The checks throw Failure if it would ignore an option.
#pragma once

#include "canopy/commands/join/join_command.hpp"

namespace canopy::tools {

void check_daemon(Context& context, const JoinCommand& command);
control::Join join_request(const Context& context, const JoinCommand& command,
                           const wire::GroupName& group, std::uint64_t messages_max);
void check_joined(const JoinCommand& command, const std::string& label,
                  const control::Joined& joined);

}  // namespace canopy::tools
