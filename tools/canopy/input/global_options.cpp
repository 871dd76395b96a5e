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

// A comma elsewhere is part of a URL's path.
std::vector<std::string> split_urls(const std::string& list) {
  std::vector<std::string> urls;
  std::size_t begin = 0;
  for (std::size_t comma = list.find(','); comma != std::string::npos;
       comma = list.find(',', comma + 1)) {
    const std::size_t next = std::min(list.find_first_not_of(' ', comma + 1), list.size());
    const std::string_view rest = std::string_view(list).substr(next);
    if (!rest.starts_with("http://") && !rest.starts_with("https://")) continue;
    urls.push_back(list.substr(begin, comma - begin));
    begin = next;
  }
  urls.push_back(list.substr(begin));
  return urls;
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
      .option("--server", url_,
              "URLs of remote daemons' --http listeners, tried in turn (default CANOPY_SERVER)")
      .value_name("URL[,URL...]");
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
              "Timeout in seconds, or as 500ms or 2min (default 30; none for waiting commands)")
      .time_in(std::chrono::seconds(1))
      .check(seconds)
      .value_name("DURATION");
  program
      .option_read_by(
          "--reconnect",
          [this](const std::string& text) { return read_reconnect(text, reconnect); },
          "How long a running command waits for the daemon to restart (default 20s; 0 for never)")
      .value_name("DURATION|forever");
}

std::optional<Duration> GlobalOptions::timeout() const {
  if (timeout_ == 0) return std::nullopt;
  return Duration(static_cast<std::int64_t>(timeout_ * 1'000'000));
}

std::vector<DaemonAddress> GlobalOptions::daemon_addresses() const {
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
    return {DaemonAddress{control_socket(control.empty() ? node::find_control_path() : control),
                          std::nullopt, timeout().value_or(std::chrono::seconds(30))}};
  }
  std::vector<client::ServerAddress> servers;
  for (const std::string& one : split_urls(url))
    servers.push_back(client::parse_server_url(one, url_ ? "--server" : "CANOPY_SERVER"));
  if (!ca_file_.empty() && std::ranges::none_of(servers, &client::ServerAddress::tls))
    throw UsageError("--server-ca needs an https:// URL");
  const std::string token = client::read_server_token(token_file_);
  std::vector<DaemonAddress> daemons;
  for (client::ServerAddress& server : servers) {
    server.ca_file = ca_file_.empty() ? variable_or_empty("CANOPY_SERVER_CA") : ca_file_;
    server.token = token;
    server.token_file = token_file_;
    daemons.push_back({server.url, server, timeout().value_or(std::chrono::seconds(10))});
  }
  return daemons;
}

}  // namespace canopy::tools
