#include "node/secret_file.hpp"

#include <algorithm>
#include <set>
#include <stdexcept>

#include <fmt/format.h>

#include "base/text_reader.hpp"
#include "base/user_file.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t secret_file_bytes_max = 16 << 10;
constexpr std::size_t secrets_max = 8;
// Anyone who can connect gets a certificate, and can test guesses against it without being noticed.
constexpr std::size_t secret_size_min = 32;
constexpr std::size_t distinct_characters_min = 8;

std::string_view without_comment(std::string_view line) {
  if (line.starts_with('#')) return {};
  return trim_blanks(line.substr(0, std::min(line.find(" #"), line.find("\t#"))));
}

// Returns null for a good secret.
const char* problem_with_secret(std::string_view secret) {
  if (!std::ranges::all_of(secret, [](char c) { return c > ' ' && c <= '~'; }))
    return "a secret must be one word of printable ASCII characters";
  // Another host's copy would probably lack these, and so have another secret.
  if (secret.find_first_of("\"'") == 0 && secret.ends_with(secret.front()))
    return "write the secret without quotes";
  if (secret.find('=') < secret.find_last_not_of('='))
    return "write the secret alone, without NAME= before it";
  if (secret.size() < secret_size_min)
    return "the secret is short enough to guess: it needs at least 32 characters";
  if (std::set(secret.begin(), secret.end()).size() < distinct_characters_min)
    return "the secret is easy to guess, because it has so few different characters";
  return nullptr;
}

}  // namespace

std::vector<std::string> parse_secrets(std::string_view text) {
  std::vector<std::string> secrets;
  TextLines lines(text);
  while (const auto line = lines.next()) {
    const std::string_view secret = without_comment(trim_blanks(*line));
    if (secret.empty() || std::ranges::count(secrets, secret) != 0) continue;
    if (const char* problem = problem_with_secret(secret))
      throw std::runtime_error(
          fmt::format("line {}: {}. `canopy secret` prints a good one", lines.number(), problem));
    secrets.emplace_back(secret);
  }
  if (secrets.empty()) throw std::runtime_error("it has no secret. `canopy secret` prints one");
  if (secrets.size() > secrets_max)
    throw std::runtime_error(fmt::format("it has more than {} secrets", secrets_max));
  return secrets;
}

std::vector<std::string> read_secrets(const std::string& path) {
  return parse_secrets(read_text_file(path, secret_file_bytes_max));
}

}  // namespace canopy::node
