// File transfers as JSON, for `canopy file --json` and the C library.
#pragma once

#include <boost/json/object.hpp>

#include <canopy/file_transfer.hpp>

namespace canopy::clients {

// Turns any bytes into valid UTF-8.
using EscapeText = std::string (*)(std::string_view text);

// Without `all_commands`, only a failed command is shown.
boost::json::object transfer_json(const FileTransfer& transfer, EscapeText escape,
                                  bool all_commands);
boost::json::object file_status_json(const FileStatus& found, EscapeText escape, bool all_commands);

}  // namespace canopy::clients
