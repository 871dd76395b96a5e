#include "canopy/commands/join/message_command.hpp"

#include <csignal>

#include <fmt/format.h>

#include "canopy/process/shell_command.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

constexpr std::string_view header_variable_prefix = "CANOPY_HEADER_";

ShellCommand::Variables message_variables(const std::string& group, const Message& message) {
  ShellCommand::Variables variables = without_inherited(header_variable_prefix);
  for (const auto& [key, value] : message.headers)
    if (value.find('\0') == std::string::npos)
      variables[variable_name(header_variable_prefix, key)] = value;
  const MessageId& id = message.id;
  variables["CANOPY_GROUP"] = group;
  variables["CANOPY_MESSAGE_ID"] =
      fmt::format("{}-{}-{}", id.publisher.to_hex(), id.incarnation, id.sequence);
  variables["CANOPY_EPOCH"] = std::to_string(message.epoch);
  variables["CANOPY_POSITION"] = std::to_string(message.position);
  variables["CANOPY_STORED_AT_MS"] = std::to_string(message.stored_at_ms);
  return variables;
}

}  // namespace

MessageCommand::MessageCommand(Client& client, std::string command)
    : client_(client), command_(std::move(command)), children_(client.io(), SIGCHLD) {
  watch_children();
}

// The signal only has to wake the loop.
void MessageCommand::watch_children() {
  children_.async_wait([this](boost::system::error_code error, int) {
    if (!error) watch_children();
  });
}

int MessageCommand::run(const std::string& group, const Message& message,
                        const std::function<void()>& meanwhile) {
  int status = 0;
  ShellCommand child(
      client_.io(), command_, unique_run_mark(), message.payload.view(), std::nullopt,
      [&status](const ShellCommand::Result& result) { status = result.status; },
      message_variables(group, message));
  while (!child.reap()) {
    if (stop_overdue()) child.kill();
    meanwhile();
    client_.wait_for_event();
  }
  return status;
}

}  // namespace canopy::tools
