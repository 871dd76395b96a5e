#include "node/convert/access_text.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/base64.hpp"
#include "base/list_text.hpp"
#include "base/text.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "io/entropy.hpp"
#include "io/piped_file.hpp"

namespace canopy {

namespace {

constexpr std::size_t token_bytes_max = 1024;

std::optional<TokenId> token_id_from(std::string_view hex) {
  TokenId id{};
  const auto bytes = from_hex(std::string(hex));
  if (!bytes || bytes->size() != id.size()) return std::nullopt;
  std::ranges::copy(*bytes, id.begin());
  return id;
}

struct TokenKeys {
  TokenId key;
  TokenId verbatim_key;  // see TokenText::verbatim
};

// One that an entry names, or what is wrong with it.
using Entry = std::variant<std::string, Key, TokenKeys>;

Entry token_entry(std::string_view source) {
  const node::TokenText read = source.starts_with('@')
                                   ? node::token_of_variable(std::string(source.substr(1)))
                                   : node::read_token(std::string(source));
  if (!read.problem.empty()) return read.problem;
  return TokenKeys{token_id(read.token), token_id(read.verbatim)};
}

Entry parse_entry(std::string_view text) {
  const auto rest_of = [&](std::string_view prefix) {
    return text.starts_with(prefix) ? std::optional(text.substr(prefix.size())) : std::nullopt;
  };
  if (const auto name = rest_of("peer:"); name && is_valid_name(*name)) return Key::of(*name);
  if (const auto hex = rest_of("id:"); hex && hex->size() == 40) {
    if (const auto key = Key::from_hex(*hex)) return *key;
  }
  if (const auto hex = rest_of("key:")) {
    if (const auto id = token_id_from(*hex)) return TokenKeys{*id, *id};
  }
  if (const auto source = rest_of("token:"); source && !source->empty()) {
    return token_entry(*source);
  }
  return fmt::format(
      "'{}' is not a valid principal: give anyone, nobody, peer:NAME, id:HEX (40 digits), key:HEX "
      "(64 digits), token:FILE or token:@VARIABLE",
      text);
}

template <class T>
void add(std::vector<T>& to, const T& value) {
  if (std::ranges::find(to, value) == to.end()) to.push_back(value);
}

std::string add_entry(Grant& grant, std::string_view text, bool also_verbatim) {
  if (text == "anyone" || text == "nobody") {
    grant = {text == "anyone", {}, {}};
    return {};
  }
  const Entry entry = parse_entry(text);
  if (const auto* problem = std::get_if<std::string>(&entry)) return *problem;
  grant.everybody = false;
  if (const auto* peer = std::get_if<Key>(&entry)) add(grant.peers, *peer);
  if (const auto* token = std::get_if<TokenKeys>(&entry)) {
    add(grant.tokens, token->key);
    if (also_verbatim) add(grant.tokens, token->verbatim_key);
  }
  return {};
}

std::string remove_entry(Grant& grant, std::string_view text) {
  if (text == "anyone") return add_to(grant, "nobody");
  const Entry entry = parse_entry(text);
  if (const auto* problem = std::get_if<std::string>(&entry)) return *problem;
  if (grant.everybody) {
    return fmt::format("this right is open to anyone: to exclude {}, first list who is allowed",
                       text);
  }
  std::size_t removed = 0;
  if (const auto* peer = std::get_if<Key>(&entry)) removed = std::erase(grant.peers, *peer);
  if (const auto* token = std::get_if<TokenKeys>(&entry))
    removed = std::erase_if(grant.tokens, [token](const TokenId& key) {
      return key == token->key || key == token->verbatim_key;
    });
  return removed > 0 ? "" : fmt::format("{} is not in the list", text);
}

// Leaves the grant as it is unless every entry of the list can be applied.
template <class Change>
std::string change_each(Grant& grant, std::string_view list, Change change) {
  const std::vector<std::string_view> entries = split_principals(list);
  Grant changed = grant;
  for (const std::string_view entry : entries) {
    if (entries.size() > 1 && (entry == "anyone" || entry == "nobody"))
      return fmt::format("'{}' cannot be part of a list", entry);
    if (std::string problem = change(changed, entry); !problem.empty()) return problem;
  }
  grant = std::move(changed);
  return {};
}

std::string add_entries(Grant& grant, std::string_view list, bool also_verbatim) {
  return change_each(grant, list, [also_verbatim](Grant& changed, std::string_view entry) {
    return add_entry(changed, entry, also_verbatim);
  });
}

}  // namespace

std::string make_token() {
  std::string bytes;
  for (int word = 0; word < 4; ++word) {
    const std::uint64_t random = node::system_entropy();
    bytes.append(reinterpret_cast<const char*>(&random), sizeof random);
  }
  std::string text = to_base64(bytes);
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  std::erase(text, '=');
  return text;
}

TokenId token_id(std::string_view token) { return SigningKey(sha256(token)).public_key(); }

std::string add_to(Grant& grant, std::string_view text) {
  return add_entries(grant, text, /*also_verbatim=*/false);
}

std::string remove_from(Grant& grant, std::string_view text) {
  return change_each(grant, text, remove_entry);
}

std::string to_text(const Grant& grant) {
  if (grant.everybody) return "anyone";
  std::string text;
  const auto append = [&](const std::string& entry) { text += (text.empty() ? "" : ", ") + entry; };
  for (const Key& peer : grant.peers) append("id:" + peer.to_hex());
  for (const TokenId& token : grant.tokens) append("key:" + to_hex(view_of(token)));
  return text.empty() ? "nobody" : text;
}

}  // namespace canopy

namespace canopy::node {

namespace {

constexpr std::string_view blanks = " \t\r\n";

// Blanks and line ends around it are none of it, whoever has written them.
TokenText checked(std::string_view text, const std::string& where) {
  const std::size_t first = std::min(text.find_first_not_of(blanks), text.size());
  text.remove_prefix(first);
  const std::string verbatim(text.substr(0, text.find_last_not_of(blanks) + 1));
  const std::string token(trim_blanks(verbatim));
  if (token.find_first_of("\r\n") != std::string::npos) {
    if (const std::string problem = encoding_problem(token); !problem.empty())
      return {{}, fmt::format("{}: {}", where, problem)};
    return {{}, fmt::format("{} holds more than one line: a token must be a single line", where)};
  }
  if (token.size() >= token_size_min) return {token, {}, verbatim};
  return {{},
          fmt::format("{} holds no token of at least {} bytes: generate one with `canopy token`",
                      where, token_size_min)};
}

}  // namespace

std::string add_creator(Grant& grant, std::string_view text) {
  return add_entries(grant, text, /*also_verbatim=*/true);
}

TokenText read_token(const std::string& path) {
  try {
    const std::string resolved = resolve_user_path(path, std::getenv("HOME"));
    return checked(net::read_piped_file(resolved, token_bytes_max), path);
  } catch (const std::runtime_error& error) {
    return {{}, fmt::format("cannot read the token in {}: {}", path, error.what())};
  }
}

TokenText token_of_variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  if (value == nullptr) return {{}, fmt::format("the variable {} is not set", name)};
  return checked(value, "the variable " + name);
}

}  // namespace canopy::node
