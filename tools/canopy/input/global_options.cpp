#include "canopy/input/global_options.hpp"

#include <cstdlib>

#include "base/number.hpp"
#include "base/user_file.hpp"
#include "canopy/input/shared_options.hpp"
#include "clients/control/control_path.hpp"

namespace canopy::tools {

namespace {

// What is wrong with a --timeout. A third of a year is longer than anybody
// waits, and can be added to any time.
std::string seconds(const std::string& text) {
  if (const auto value = read_decimal<double>(text); value >= 0.001 && value <= 1e7) return "";
  return "'" + text + "' is not a valid time: give seconds, from 0.001 to 10000000";
}

std::string read_reconnect(const std::string& text, Duration& window) {
  constexpr Duration forever = std::chrono::years(100);
  const auto given = text == "forever" ? forever : parse_time_option(text);
  if (!given) return "'" + text + "' is not allowed: give a duration such as 30s, forever, or 0";
  window = std::min(*given, forever);
  return "";
}

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string control_socket(const std::string& given) {
  try {
    return resolve_user_path(given, std::getenv("HOME"));
  } catch (const std::runtime_error& error) {
    throw Failure(fmt::format("control socket {}: {}", given, error.what()));
  }
}

}  // namespace

void GlobalOptions::declare(cli::Command program) {
  program
      .option("--control", control_,
              "Socket of the daemon (default CANOPY_CONTROL, or " + node::find_control_path() + ")")
      .value_name("SOCKET");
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
  program.flag("--json", json, "Print JSON, one object per line");
  program
      .option("--timeout", timeout_,
              "Timeout in seconds, or as 500ms or 2min (default 30; none for join)")
      .time_in(std::chrono::seconds(1))
      .check(seconds)
      .value_name("DURATION");
  program
      .option_read_by(
          "--reconnect",
          [this](const std::string& text) { return read_reconnect(text, reconnect); },
          "How long a running command waits for the daemon to restart (default 10s; 0 for never)")
      .value_name("DURATION|forever");
}

std::optional<Duration> GlobalOptions::timeout() const {
  if (timeout_ == 0) return std::nullopt;
  return Duration(static_cast<std::int64_t>(timeout_ * 1'000'000));
}

DaemonAddress GlobalOptions::daemon_address() const {
  std::string control = control_;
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
    return {control_socket(control.empty() ? node::find_control_path() : control)};
  }
  client::ServerAddress server = client::parse_server_url(url, url_ ? "--server" : "CANOPY_SERVER");
  if (!server.tls && !ca_file_.empty()) throw UsageError("--server-ca needs an https:// URL");
  server.ca_file = ca_file_.empty() ? variable_or_empty("CANOPY_SERVER_CA") : ca_file_;
  server.token = client::read_server_token(token_file_);
  server.token_file = token_file_;
  return {server.url, server, timeout().value_or(std::chrono::seconds(10))};
}

}  // namespace canopy::tools
