#include "clients/session/tokens.hpp"

#include <algorithm>
#include <stdexcept>

#include <fmt/format.h>

#include <canopy/access.hpp>
#include <canopy/pattern.hpp>

#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "io/log.hpp"
#include "node/diagnostics/shared_settings.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t token_file_bytes_max = std::size_t{1} << 20;
constexpr std::size_t token_warnings_max = 20;

// The characters that RFC 6750 allows, and others that the passwords of NATS clients often have.
bool is_bearer_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view("-._~+/=!$%&*?@^").find(c) != std::string_view::npos;
}

// "TOKEN=watch,publish" is a valid line, whose token ends in "=watch".
bool ends_in_right(std::string_view token) {
  const std::size_t equals = token.rfind('=');
  return equals != std::string_view::npos && right_named(token.substr(equals + 1)) != Rights::none;
}

bool ends_in_tail_wildcard(std::string_view pattern) {
  return pattern == ">" || pattern.ends_with(".>");
}

}  // namespace

std::string Client::fingerprint() const {
  if (!has_token) return {};
  return fmt::format("{:02x}", fmt::join(digest.begin(), digest.begin() + 4, ""));
}

bool Client::may(Rights wanted, const GroupName& group, bool is_pattern) const {
  if (may(wanted)) return true;
  return scoped && std::ranges::any_of(*scoped, [&](const ScopedRights& each) {
           return includes(each.rights, wanted) && each.pattern.creator == group.creator &&
                  pattern_matches(each.pattern.name, group.name) &&
                  (!is_pattern || !ends_in_tail_wildcard(group.name) ||
                   ends_in_tail_wildcard(each.pattern.name));
         });
}

bool Client::may_use_queue(Rights wanted, std::string_view name) const {
  if (may(Rights::admin)) return true;
  return queues && std::ranges::any_of(*queues, [&](const QueueRights& held) {
           const std::string_view pattern = held.pattern;
           return includes(held.rights, wanted) &&
                  (pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                          : name == pattern);
         });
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
  const auto warn = [&](std::string_view what) {
    if (tokens.warnings_.size() < token_warnings_max)
      tokens.warnings_.emplace_back(problem(what).what());
  };
  while (const auto line = lines.next()) {
    std::string_view rest = trim_blanks(*line);
    if (rest.empty() || rest.starts_with('#')) continue;
    const std::string_view token =
        trim_blanks(rest.substr(0, rest.find_first_of(token_file_separators)));
    if (token.size() < token_size_min || !std::ranges::all_of(token, is_bearer_character))
      throw problem(
          "expected TOKEN RIGHTS, where the token has at least 16 letters, digits or characters of "
          "-._~+/=!$%&*?@^ (canopy token prints one)");
    rest.remove_prefix(token.size());
    if (has_hash_in_pattern(rest)) throw problem(hash_is_no_wildcard);
    rest = rest.substr(0, rest.find('#'));
    ParsedRights parsed = parse_rights(rest);
    if (!parsed.problem.empty()) throw problem(parsed.problem);
    if (!parsed.warning.empty()) warn(parsed.warning);
    if (ends_in_right(token))
      warn(
          "the token ends in = and the name of a right: put a space between a token and its "
          "rights");
    Client client{sha256(token), parsed.rights};
    client.has_token = true;
    if (!parsed.scoped.empty())
      client.scoped = std::make_shared<const std::vector<ScopedRights>>(std::move(parsed.scoped));
    if (!parsed.queues.empty())
      client.queues = std::make_shared<const std::vector<QueueRights>>(std::move(parsed.queues));
    if (!tokens.clients_.emplace(client.digest, client).second)
      throw problem("this token is listed twice");
  }
  if (tokens.clients_.empty())
    tokens.warnings_.emplace_back("the file has no tokens, so every client is refused");
  return tokens;
}

Tokens Tokens::load(const std::string& path, std::string_view option) {
  try {
    Tokens tokens = parse(read_text_file(path, token_file_bytes_max));
    for (const std::string& warning : tokens.warnings_)
      log::warn("{} {}: {}", option, path, warning);
    return tokens;
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("{} {}: {}", option, path, error.what()));
  }
}

std::string Tokens::digest() const {
  std::vector<std::string> entries;
  for (const auto& token : clients_) {
    const auto add = [&](Rights rights, const std::string& scope) {
      entries.push_back(
          fmt::format("{:02x} {} {}", fmt::join(token.first, ""), static_cast<int>(rights), scope));
    };
    const Client& client = token.second;
    add(client.rights, "");
    for (std::size_t i = 0; client.scoped && i < client.scoped->size(); ++i)
      add((*client.scoped)[i].rights, (*client.scoped)[i].pattern.to_string({}));
    for (std::size_t i = 0; client.queues && i < client.queues->size(); ++i)
      add((*client.queues)[i].rights, (*client.queues)[i].pattern);
  }
  return node::list_digest(std::move(entries));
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
  const auto keeps_queue = [&now](const QueueRights& each) {
    return now.may_use_queue(each.rights, each.pattern);
  };
  if (client.queues && client.queues != now.queues &&
      !std::ranges::all_of(*client.queues, keeps_queue))
    return false;
  return !client.scoped || client.scoped == now.scoped ||
         std::ranges::all_of(*client.scoped, [&now](const ScopedRights& each) {
           return now.may(each.rights, each.pattern, true);
         });
}

}  // namespace canopy::clients
