#include "clients/session/tokens.hpp"

#include <algorithm>
#include <stdexcept>

#include <fmt/format.h>

#include <canopy/access.hpp>

#include "base/text/wildcard.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "clients/session/fields.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t token_file_bytes_max = std::size_t{1} << 20;

// The characters that RFC 6750 allows.
bool is_bearer_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view("-._~+/=").find(c) != std::string_view::npos;
}

std::string_view take_word(std::string_view& line) {
  const std::string_view word = line.substr(0, line.find_first_of(" \t,"));
  line.remove_prefix(std::min(word.size() + 1, line.size()));
  return trim_blanks(word);
}

std::optional<Rights> parse_rights(std::string_view text) {
  unsigned rights = 0;
  while (!text.empty()) {
    const std::string_view word = take_word(text);
    if (word.empty()) continue;
    const auto* found = std::ranges::find_if(
        right_names, [word](const auto& right) { return queue::lowered(word) == right.first; });
    if (found == std::end(right_names)) return std::nullopt;
    rights |= static_cast<unsigned>(found->second);
  }
  return rights == 0 ? std::nullopt : std::optional(static_cast<Rights>(rights));
}

}  // namespace

void Client::require(Rights wanted) const {
  for (const auto& [name, right] : right_names)
    if (right == wanted && !may(right))
      throw InvalidRequest(fmt::format("this needs a token with the {} right",
                                       right == Rights::subscribe ? "subscribe or the read" : name),
                           403, "forbidden");
}

Tokens Tokens::anonymous() {
  Tokens tokens;
  tokens.anonymous_ = true;
  return tokens;
}

Tokens Tokens::parse(std::string_view text) {
  Tokens tokens;
  TextLines lines(text);
  const auto problem = [&lines](std::string_view what) {
    return std::runtime_error(fmt::format("line {}: {}", lines.number(), what));
  };
  while (const auto line = lines.next()) {
    std::string_view rest = trim_blanks(*line);
    if (rest.empty() || rest.starts_with('#')) continue;
    const std::string_view token = take_word(rest);
    if (token.size() < token_size_min || !std::ranges::all_of(token, is_bearer_character))
      throw problem(
          "expected TOKEN RIGHTS, where the token has at least 16 letters, digits or characters of "
          "-._~+/= (canopy token prints one)");
    const auto rights = parse_rights(rest.substr(0, rest.find('#')));
    if (!rights)
      throw problem("the token must be followed by its rights: subscribe, read, publish or admin");
    if (!tokens.rights_.emplace(sha256(token), *rights).second)
      throw problem("this token is listed twice");
  }
  return tokens;
}

Tokens Tokens::load(const std::string& path) {
  try {
    return parse(read_text_file(path, token_file_bytes_max));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("--http-token-file {}: {}", path, error.what()));
  }
}

Client Tokens::find(const Sha256& digest) const {
  if (anonymous_) return {digest, Rights::admin};
  const auto found = rights_.find(digest);
  return {digest, found == rights_.end() ? Rights::none : found->second};
}

Client Tokens::identify(std::string_view token) const { return find(sha256(token)); }

Result Tokens::refusal(std::string_view token) const {
  if (rights_.empty())
    return failure(401, "unauthorized",
                   "this daemon has no API tokens: list some in --http-token-file, or start it "
                   "with --http-allow-anonymous");
  return failure(401, "unauthorized",
                 token.empty() ? "a token is required: send the header Authorization: Bearer TOKEN"
                               : "the token is not listed in this daemon's --http-token-file");
}

bool Tokens::still_grants(const Client& client) const {
  return find(client.digest).may(client.rights);
}

}  // namespace canopy::clients
