#include "clients/session/tokens.hpp"

#include <algorithm>
#include <stdexcept>

#include <fmt/format.h>

#include <canopy/access.hpp>
#include <canopy/pattern.hpp>

#include "base/text/wildcard.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "clients/session/fields.hpp"
#include "overlay/node/daemon_names.hpp"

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

// Adds RIGHT or RIGHT:PATTERN for each word. Returns what is wrong, or an empty text.
std::string parse_rights(std::string_view text, Client& client) {
  constexpr const char* expected =
      "the token must be followed by its rights: subscribe, read, publish or admin, each alone or "
      "as RIGHT:PATTERN";
  std::vector<ScopedRights> scoped;
  while (!text.empty()) {
    const std::string_view word = take_word(text);
    if (word.empty()) continue;
    const std::string name = queue::lowered(word.substr(0, word.find(':')));
    const auto* found = std::ranges::find_if(
        right_names, [&name](const auto& right) { return name == right.first; });
    if (found == std::end(right_names)) return expected;
    if (name.size() == word.size()) {
      // Otherwise a damaged line end would give this token the next one's rights.
      if (!scoped.empty() && *(word.data() - 1) != ',')
        return "after a right with a pattern, separate the rights by commas alone";
      client.rights = static_cast<Rights>(static_cast<unsigned>(client.rights) |
                                          static_cast<unsigned>(found->second));
      continue;
    }
    scoped.push_back({found->second, GroupName::parse(word.substr(name.size() + 1))});
    if (const auto problem = pattern_error(scoped.back().pattern.name); !problem.empty())
      return std::string(problem);
  }
  if (!scoped.empty()) client.scoped = std::make_shared<const decltype(scoped)>(std::move(scoped));
  return client.is_known() ? "" : expected;
}

bool ends_in_tail_wildcard(std::string_view pattern) {
  return pattern == ">" || pattern.ends_with(".>");
}

// A group's id is the hash of its name and creator without a separator.
bool is_daemon_group(const GroupName& group) {
  return !group.creator.empty() && (group.name + group.creator).ends_with(node::daemon_creator);
}

std::string_view name_in_refusal(Rights wanted) {
  if (wanted == Rights::subscribe) return "subscribe or the read";
  for (const auto& [name, right] : right_names)
    if (right == wanted) return name;
  return {};
}

}  // namespace

bool Client::may(Rights wanted, const GroupName& group, bool is_pattern) const {
  if (!is_local && is_daemon_group(group)) return false;
  if (may(wanted)) return true;
  return scoped && std::ranges::any_of(*scoped, [&](const ScopedRights& each) {
           return includes(each.rights, wanted) && each.pattern.creator == group.creator &&
                  pattern_matches(each.pattern.name, group.name) &&
                  (!is_pattern || !ends_in_tail_wildcard(group.name) ||
                   ends_in_tail_wildcard(each.pattern.name));
         });
}

// Such a client sees no other requests, so it cannot learn the random part of another's inbox.
bool Client::may_subscribe(const GroupName& group, bool is_pattern) const {
  if (may(Rights::subscribe, group, is_pattern)) return true;
  if (scoped || !may(Rights::publish, group) || !group.name.starts_with(inbox_prefix)) return false;
  const std::string_view rest = std::string_view(group.name).substr(inbox_prefix.size());
  return !looks_like_pattern(rest.substr(0, rest.find('.')));
}

void Client::require(Rights wanted) const {
  if (may(wanted)) return;
  throw InvalidRequest(
      fmt::format("this needs a token with the {} right{}", name_in_refusal(wanted),
                  scoped ? ", not limited to a pattern" : ""),
      403, "forbidden");
}

void Client::require(Rights wanted, const GroupName& group, bool is_pattern) const {
  if (may(wanted, group, is_pattern)) return;
  if (is_daemon_group(group))
    throw InvalidRequest("this creator is reserved for the daemons", 403, "forbidden");
  throw InvalidRequest(
      fmt::format("this needs a token with the {} right{}", name_in_refusal(wanted),
                  scoped ? fmt::format(" for '{}'", group.to_string()) : ""),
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
    Client client{sha256(token)};
    if (const auto wrong = parse_rights(rest.substr(0, rest.find('#')), client); !wrong.empty())
      throw problem(wrong);
    if (!tokens.clients_.emplace(client.digest, client).second)
      throw problem("this token is listed twice");
  }
  return tokens;
}

Tokens Tokens::load(const std::string& path, std::string_view option) {
  try {
    return parse(read_text_file(path, token_file_bytes_max));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("{} {}: {}", option, path, error.what()));
  }
}

Client Tokens::find(const Sha256& digest) const {
  if (anonymous_) return {digest, Rights::admin};
  const auto found = clients_.find(digest);
  return found == clients_.end() ? Client{digest} : found->second;
}

Client Tokens::identify(std::string_view token) const { return find(sha256(token)); }

Result Tokens::refusal(std::string_view token) const {
  if (clients_.empty())
    return failure(401, "unauthorized",
                   "this daemon has no API tokens: list some in --http-token-file, or start it "
                   "with --http-allow-anonymous");
  return failure(401, "unauthorized",
                 token.empty() ? "a token is required: send the header Authorization: Bearer TOKEN"
                               : "the token is not listed in this daemon's --http-token-file");
}

bool Tokens::still_grants(const Client& client) const {
  const Client now = find(client.digest);
  if (!now.may(client.rights)) return false;
  return !client.scoped || client.scoped == now.scoped ||
         std::ranges::all_of(*client.scoped, [&now](const ScopedRights& each) {
           return now.may(each.rights, each.pattern, true);
         });
}

}  // namespace canopy::clients
