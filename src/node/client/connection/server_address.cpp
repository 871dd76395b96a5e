#include "node/client/connection/server_address.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "base/text/url.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "node/client/connection/failure.hpp"

namespace canopy::client {
namespace {

constexpr std::size_t server_text_bytes_max = 4096;

bool is_one_word(std::string_view text) {
  return text.size() <= server_text_bytes_max &&
         std::ranges::all_of(text, [](char byte) { return byte > ' ' && byte <= '~'; });
}

}  // namespace

ServerAddress parse_server_url(std::string_view text, std::string_view source) {
  // The text is not quoted, because it may hold a password.
  const auto refusal = [source](std::string_view problem) {
    return UsageError(fmt::format("{}: {}", source, problem));
  };
  text = trim_blanks(text);
  ServerAddress server;
  server.url = text;
  const UrlParts parts = split_url(text);
  std::string scheme(parts.scheme);
  for (char& letter : scheme) letter = static_cast<char>(letter | 0x20);
  if (scheme != "http" && scheme != "https")
    throw refusal("expected the URL of a daemon's --http listener, such as https://HOST:7480");
  if (!is_one_word(text))
    throw refusal("the URL must be at most 4096 ASCII characters, without blanks");
  if (text.find_first_of("@?#") != std::string_view::npos)
    throw refusal(
        "the URL must have no user, query or fragment: give the token with --server-token-file or "
        "CANOPY_SERVER_TOKEN");
  server.tls = scheme == "https";
  server.authority = parts.authority;
  server.path = parts.path;
  while (server.path.ends_with('/')) server.path.pop_back();
  const bool has_port =
      !server.authority.ends_with(']') && server.authority.find(':') != std::string::npos;
  const std::string_view default_port = server.tls ? ":443" : ":80";
  const auto endpoint =
      parse_endpoint(server.authority + std::string(has_port ? "" : default_port));
  if (!endpoint || endpoint->host.empty() || endpoint->port == 0)
    throw refusal(fmt::format("'{}' is not HOST, HOST:PORT or [IPV6]:PORT", server.authority));
  server.endpoint = *endpoint;
  return server;
}

std::string read_server_token(const std::string& file) {
  const std::string source =
      file.empty() ? "CANOPY_SERVER_TOKEN" : fmt::format("--server-token-file {}", file);
  const char* const variable = std::getenv("CANOPY_SERVER_TOKEN");
  std::string text = variable == nullptr ? "" : variable;
  try {
    if (!file.empty())
      text = read_text_file(resolve_user_path(file, std::getenv("HOME")), server_text_bytes_max,
                            FileKind::any);
  } catch (const std::runtime_error& error) {
    throw UsageError(fmt::format("{}: {}", source, error.what()));
  }
  text = parse_server_token(std::move(text), source);
  if (text.empty() && !file.empty()) throw UsageError(source + ": the file is empty");
  return text;
}

std::string parse_server_token(std::string text, const std::string& source) {
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  text.erase(0, text.find_first_not_of(" \t\r\n"));
  if (!is_one_word(text))
    throw UsageError(source +
                     ": expected one token and nothing else: the first word of a line of the "
                     "daemon's --http-token-file");
  return text;
}

std::optional<std::string> replacement_token(const ServerAddress& server) {
  try {
    if (server.token_file.empty() || !std::filesystem::is_regular_file(
                                         resolve_user_path(server.token_file, std::getenv("HOME"))))
      return std::nullopt;
    std::string token = read_server_token(server.token_file);
    if (token == server.token) return std::nullopt;
    return token;
  } catch (const std::runtime_error&) {
    return std::nullopt;  // the daemon's refusal is the error to report
  }
}

}  // namespace canopy::client
