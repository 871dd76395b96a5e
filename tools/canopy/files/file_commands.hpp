// The commands below `canopy file`, and how they print a transfer.
#pragma once

#include <canopy/file_transfer.hpp>

#include "canopy/commands.hpp"
#include "common/cli.hpp"

namespace canopy::tools {

GroupCommand::Run declare_file_send(cli::Command command);
GroupCommand::Run declare_file_receive(cli::Command command);
GroupCommand::Run declare_file_status(cli::Command command);

boost::json::object transfer_json(const FileTransfer& transfer);
// Such as "weights (3 files, 1.5 GiB)", not yet escaped.
std::string transfer_title(const FileTransfer& transfer);
// From 0 to 1.
double share_of(std::uint64_t done_bytes, const FileTransfer& transfer);

}  // namespace canopy::tools
