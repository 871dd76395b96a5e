#include "canopy/commands/file/file_commands.hpp"

#include <algorithm>

#include "canopy/command.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {

namespace {

void declare_file(Command& command) { command.require_command(); }

const Registration file_entry(Section::files, 10, "file", declare_file,
                              "Send files and directories to many hosts");

}  // namespace

std::string transfer_title(const FileTransfer& transfer) {
  return fmt::format("{} ({}, {})", transfer.label, counted(transfer.files, "file"),
                     rounded_size(transfer.bytes));
}

std::string receiver_names(const std::vector<ReceiverStatus>& receivers) {
  std::vector<std::string> names;
  for (const ReceiverStatus& each : receivers) {
    const bool is_ambiguous = std::ranges::any_of(receivers, [&](const ReceiverStatus& other) {
      return other.host == each.host && other.machine != each.machine;
    });
    names.push_back(is_ambiguous && !each.machine.empty() ? each.host + " (" + each.machine + ")"
                                                          : each.host);
  }
  return fmt::to_string(fmt::join(names, ", "));
}

double share_of(std::uint64_t done_bytes, const FileTransfer& transfer) {
  if (done_bytes >= transfer.bytes) return 1;
  return static_cast<double>(done_bytes) / static_cast<double>(transfer.bytes);
}

}  // namespace canopy::tools
