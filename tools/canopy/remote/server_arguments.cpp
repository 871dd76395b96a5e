#include "canopy/remote/server_arguments.hpp"

#include <cstdlib>

#include "canopy/failure.hpp"

namespace canopy::tools {
namespace {

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace

void ServerArguments::declare(cli::Command& program) {
  program
      .option("--server", url_, "URL of a remote daemon's --http listener (default CANOPY_SERVER)")
      .value_name("URL");
  program
      .option("--server-token-file", token_file_,
              "File with the token for --server (default: the token in CANOPY_SERVER_TOKEN)")
      .value_name("FILE");
  program
      .option(
          "--server-ca", ca_file_,
          "Authorities that --server is verified with (default CANOPY_SERVER_CA, or the system's)")
      .value_name("FILE");
}

std::optional<client::ServerAddress> ServerArguments::resolve(std::string& control) const {
  if (url_ && !control.empty()) throw UsageError("give either --server or --control");
  std::string url = url_.value_or("");
  if (!url_ && control.empty()) {
    url = variable_or_empty("CANOPY_SERVER");
    control = variable_or_empty("CANOPY_CONTROL");
    if (!url.empty() && !control.empty())
      throw UsageError(
          "both CANOPY_SERVER and CANOPY_CONTROL are set: unset one, or give --server or "
          "--control");
  }
  if (!url_ && url.empty()) {
    if (!token_file_.empty() || !ca_file_.empty())
      throw UsageError("--server-token-file and --server-ca need --server or CANOPY_SERVER");
    return std::nullopt;
  }
  client::ServerAddress server = client::parse_server_url(url, url_ ? "--server" : "CANOPY_SERVER");
  if (!server.tls && !ca_file_.empty()) throw UsageError("--server-ca needs an https:// URL");
  server.ca_file = ca_file_.empty() ? variable_or_empty("CANOPY_SERVER_CA") : ca_file_;
  server.token = client::read_server_token(token_file_);
  server.token_file = token_file_;
  return server;
}

}  // namespace canopy::tools
