#include "storage/postgres/login.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <sys/stat.h>
#include <system_error>
#include <vector>

#include <fmt/format.h>
#include <libpq-fe.h>
#include <poll.h>
#include <unistd.h>

#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "io/clock.hpp"
#include "io/descriptors.hpp"

namespace canopy::postgres {

namespace {

constexpr int login_check_ms = 100;
constexpr long login_seconds_max = 60;
constexpr int server_version_min = 150000;

Handle start_login(const Settings& settings) {
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  for (const auto& [keyword, value] : settings) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  return {PQconnectStartParams(keywords.data(), values.data(), 0), PQfinish};
}

// Includes libpq's defaults.
std::string setting_of(PGconn* connection, std::string_view keyword) {
  std::string value;
  PQconninfoOption* options = PQconninfo(connection);
  for (const auto* option = options; option != nullptr && option->keyword != nullptr; ++option)
    if (option->keyword == keyword && option->val != nullptr) value = option->val;
  PQconninfoFree(options);
  return value;
}

// libpq skips an unusable password file, mostly without a word.
std::string why_no_password(const std::string& file) {
  if (file.empty()) return "there is no home directory with a .pgpass: set passfile in the URL";
  const std::string start = "the password file " + file;
  struct stat status {};
  if (::stat(file.c_str(), &status) != 0 || ::access(file.c_str(), R_OK) != 0) {
    const std::error_code error(errno, std::generic_category());
    if (error == std::errc::no_such_file_or_directory) return start + " does not exist";
    return fmt::format("{} cannot be read by user {}: {}", start, ::geteuid(), error.message());
  }
  if (!S_ISREG(status.st_mode)) return start + " is not a regular file";
  if ((status.st_mode & (S_IRWXG | S_IRWXO)) != 0)
    return start + " is ignored, because others have access to it: give it mode 0600";
  try {
    constexpr std::size_t bytes_max = std::size_t{1} << 20;
    const std::string text = read_file(file, bytes_max);
    if (const auto problem = encoding_problem(text); !problem.empty())
      return fmt::format("{} cannot be used: {}", start, problem);
    if (without_byte_order_mark(text).size() != text.size())
      return start + " starts with a byte order mark, which hides its first line: remove it";
  } catch (const std::runtime_error& error) {
    return fmt::format("{} cannot be examined: {}", start, error.what());
  }
  return start + " has no line for this host, port, database and user";
}

// libpq shows the SQLSTATE of a failed login only in its verbose text, as in "FATAL:  28P01: ...",
// followed by a line with the place in the server's source. Removes both, and returns the code.
std::string take_sqlstate(std::string& message) {
  constexpr std::size_t code_size = 5;
  std::string code;
  for (auto at = message.find(":  "); at != std::string::npos; at = message.find(":  ", at + 1)) {
    const std::size_t start = at + 3;
    const std::size_t end =
        message.find_first_not_of("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ", start);
    if (end != start + code_size || message.compare(end, 2, ": ") != 0) continue;
    code = message.substr(start, code_size);
    message.erase(start, code_size + 2);
  }
  for (std::size_t at = 0; (at = message.find("\nLOCATION:", at)) != std::string::npos;)
    message.erase(at, message.find('\n', at + 1) - at);
  return code;
}

// Unknown failures count as temporary, because waiting with a logged cause does the least harm.
bool is_wrong_setup(const std::string& code, const std::string& message) {
  const auto is_class = [&](const char* prefix) { return code.starts_with(prefix); };
  const auto is_mentioned = [&](const char* text) {
    return message.find(text) != std::string::npos;
  };
  // The texts are those of libpq and of poolers, which have no codes of their own.
  return std::ranges::any_of(std::array{"0A", "22", "28", "3D", "42"}, is_class) ||
         std::ranges::any_of(
             std::array{"authentication failed", "no such database", "certificate", "private key",
                        "does not support SSL", "invalid ", "could not match", "could not parse",
                        "channel binding", "definition of service", "service file"},
             is_mentioned);
}

[[noreturn]] void throw_refusal(PGconn* connection) {
  std::string message = PQerrorMessage(connection);
  const std::string code = take_sqlstate(message);
  message = on_one_line(message);
  if (PQconnectionNeedsPassword(connection) != 0)
    throw SetupError(message + ": " + why_no_password(setting_of(connection, "passfile")));
  if (is_wrong_setup(code, message)) throw SetupError(message);
  throw NotConnected(message);
}

std::chrono::seconds login_time_max(PGconn* connection) {
  const long seconds = std::strtol(setting_of(connection, "connect_timeout").c_str(), nullptr, 10);
  return std::chrono::seconds(seconds > 0 ? std::clamp(seconds, 2L, login_seconds_max)
                                          : login_seconds_max);
}

}  // namespace

std::string on_one_line(std::string_view message) {
  std::string line;
  for (const char c : message.substr(0, message.find_last_not_of(" \n") + 1)) {
    if (c == '\n')
      line += "; ";
    else if (static_cast<unsigned char>(c) >= ' ')
      line += c;
  }
  return line;
}

Handle log_in(const Settings& settings, const std::atomic<bool>& closed) {
  Handle handle = start_login(settings);
  PGconn* connection = handle.get();
  if (PQstatus(connection) == CONNECTION_BAD) throw_refusal(connection);
  PQsetErrorVerbosity(connection, PQERRORS_VERBOSE);
  const MonoTime deadline = net::mono_now() + login_time_max(connection);
  for (auto step = PGRES_POLLING_WRITING; step != PGRES_POLLING_OK;) {
    if (step == PGRES_POLLING_FAILED) throw_refusal(connection);
    if (closed) throw NotConnected("the gateway is shutting down");
    pollfd socket{net::keep_from_children(PQsocket(connection)),
                  static_cast<short>(step == PGRES_POLLING_READING ? POLLIN : POLLOUT), 0};
    if (::poll(&socket, 1, login_check_ms) > 0)
      step = PQconnectPoll(connection);
    else if (net::mono_now() >= deadline)
      throw NotConnected(
          fmt::format("connection to server at \"{}\", port {} failed: timeout expired",
                      PQhost(connection), PQport(connection)));
  }
  PQsetErrorVerbosity(connection, PQERRORS_DEFAULT);
  if (PQsetnonblocking(connection, 1) != 0) throw_refusal(connection);
  if (const int version = PQserverVersion(connection); version < server_version_min)
    throw SetupError(
        fmt::format("the server runs PostgreSQL {}, but 15 or later is required", version / 10000));
  return handle;
}

Settings with_default_hosts(Settings settings) {
  if (settings.contains("host") || settings.contains("hostaddr")) return settings;
  // libpq resolves its defaults before it validates them, so this opens no socket.
  Settings invalid = settings;
  invalid["sslmode"] = "invalid";
  const Handle handle = start_login(invalid);
  for (const char* keyword : {"host", "hostaddr", "port"})
    settings[keyword] = setting_of(handle.get(), keyword);
  return settings;
}

}  // namespace canopy::postgres
