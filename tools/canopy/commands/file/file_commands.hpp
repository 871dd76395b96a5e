// How the commands below `canopy file` print a transfer.
#pragma once

#include <canopy/file_transfer.hpp>

#include "clients/session/transfer_json.hpp"
#include "common/escaped.hpp"

namespace canopy::tools {

inline std::string escape_text(std::string_view text) { return escaped(text); }
inline boost::json::object transfer_json(const FileTransfer& transfer, bool all_commands = false) {
  return clients::transfer_json(transfer, escape_text, all_commands);
}
// Such as "weights (3 files, 1.5 GiB)", not yet escaped.
std::string transfer_title(const FileTransfer& transfer);
// Their peers' names, with their own host names where those tell them apart. Not yet escaped.
std::string receiver_names(const std::vector<ReceiverStatus>& receivers);
// From 0 to 1.
double share_of(std::uint64_t done_bytes, const FileTransfer& transfer);

}  // namespace canopy::tools
