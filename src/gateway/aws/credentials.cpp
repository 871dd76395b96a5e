#include "gateway/aws/credentials.hpp"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "base/process.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "base/words.hpp"
#include "gateway/aws/profile_file.hpp"
#include "gateway/aws/queue_url.hpp"
#include "io/log.hpp"
#include "io/piped_file.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::gateway {

namespace {

constexpr std::size_t credentials_bytes_max = std::size_t{16} << 20;

[[noreturn]] void refuse(std::size_t line, std::string_view what) {
  throw std::runtime_error(credentials_problem(line, what));
}

struct Profile {
  std::string key_id;
  Credential credential;
};

const std::vector<std::string>& setting_names() {
  static const auto& names = immortal(std::vector<std::string>{
      "aws_access_key_id", "aws_secret_access_key", "account", "aws_account_id", "user"});
  return names;
}

// Returns the setting that an unknown name probably stands for, or an empty view.
std::string_view intended_setting(std::string_view name) {
  if (name == "account_id_endpoint_mode") return {};  // a setting of the AWS SDKs
  if (name.starts_with("account") || name == "aws_account") return "account";
  if (name.starts_with("user")) return "user";
  if (name.find("secret") != std::string_view::npos) return "aws_secret_access_key";
  if (name.find("access_key") != std::string_view::npos) return "aws_access_key_id";
  return nearest_word(name, setting_names());
}

bool has_stray_characters(std::string_view key) {
  return std::ranges::any_of(
      key, [](unsigned char c) { return c <= ' ' || c > '~' || c == '"' || c == '\''; });
}

// Returns false if the value is probably not what its author intended.
bool apply_setting(Profile& profile, const ProfileSetting& setting) {
  const std::string_view value = trim_blanks(setting.value);
  if (value.find('\n') != std::string_view::npos)
    refuse(setting.line, setting.name + " continues on an indented line: keep it on one line");
  if (value.empty() || (setting.name == "user" && value.find_first_of("#;") == 0))
    refuse(setting.line, setting.name + " is empty: give a value, or remove it");
  const std::string_view bare = without_inline_comment(value);
  if (setting.name == "aws_access_key_id") {
    profile.key_id = bare;
    return !has_stray_characters(bare);
  }
  // Secrets and user names are free text, so a '#' in them is kept, as the AWS CLI does.
  if (setting.name == "aws_secret_access_key") {
    profile.credential.secret = value;
    return !has_stray_characters(value);
  }
  if (setting.name == "user") {
    profile.credential.user = value;
    return value == bare && value.find_first_of("\"'") != 0;
  }
  if (!queue::is_account_id(bare)) refuse(setting.line, "an account is twelve digits");
  profile.credential.account = bare;
  return true;
}

// Warnings never quote the file, because a mistyped line may hold a secret.
Profile read_profile(const ProfileSection& section, std::vector<std::string>& warnings) {
  Profile profile;
  std::map<std::string, std::string> seen;
  for (const ProfileSetting& setting : section.settings) {
    const auto warn = [&](const std::string& text) {
      warnings.push_back(credentials_problem(setting.line, text));
    };
    if (std::ranges::count(setting_names(), setting.name) == 0) {
      if (const std::string_view intended = intended_setting(setting.name); !intended.empty())
        refuse(setting.line, fmt::format("this setting is unknown: did you mean {}?", intended));
      continue;
    }
    const auto [earlier, is_new] =
        seen.emplace(setting.name == "aws_account_id" ? "account" : setting.name, setting.value);
    if (!is_new && earlier->second != setting.value)
      refuse(setting.line, setting.name + " has another value above: is a [profile] line missing?");
    if (!apply_setting(profile, setting))
      warn("quotes, spaces, comments and non-ASCII characters count as part of " + setting.name);
  }
  return profile;
}

// As in the AWS CLI, a section named DEFAULT supplies the missing half of a key.
Profile default_profile(const std::vector<ProfileSection>& sections) {
  const auto found = std::ranges::find(sections, "DEFAULT", &ProfileSection::name);
  std::vector<std::string> ignored;
  return found == sections.end() ? Profile{} : read_profile(*found, ignored);
}

void keep(Profile profile, std::size_t line, Credentials& credentials) {
  if (profile.key_id.empty() || profile.credential.secret.empty())
    refuse(line, "a profile needs aws_access_key_id and aws_secret_access_key");
  Credential& given = profile.credential;
  if (const Credential* known = credentials.find(profile.key_id)) {
    if (given.user.empty()) given.user = known->user;
    const bool other_user = known->user != known->account && known->user != given.user;
    if (known->secret != given.secret || known->account != given.account || other_user)
      refuse(line, profile.key_id + " is there twice, with different secrets, accounts or users");
  }
  credentials.add(std::move(profile.key_id), std::move(given));
}

std::string environment_value(const char* name) {
  const char* value = std::getenv(name);
  return std::string(trim_blanks(value == nullptr ? "" : value));
}

}  // namespace

Credentials Credentials::parse(std::string_view text, std::string_view default_account) {
  Credentials credentials;
  const std::vector<ProfileSection> sections = parse_profile_file(text);
  const Profile defaults = default_profile(sections);
  for (const ProfileSection& section : sections) {
    Profile profile = read_profile(section, credentials.warnings_);
    const bool lacks_id = profile.key_id.empty();
    const bool lacks_secret = profile.credential.secret.empty();
    // Such a profile is a role, for example, or supplies half of the others' keys.
    if ((lacks_id && lacks_secret) || ((lacks_id || lacks_secret) && section.name == "DEFAULT")) {
      for (const ProfileSetting& setting : section.settings)
        if (setting.name == "user" || setting.name == "account")
          refuse(setting.line, setting.name + " applies to no key here: put it beside one");
      continue;
    }
    if (lacks_id) profile.key_id = defaults.key_id;
    if (lacks_secret) profile.credential.secret = defaults.credential.secret;
    if (profile.credential.account.empty()) profile.credential.account = default_account;
    keep(std::move(profile), section.line, credentials);
  }
  return credentials;
}

Credentials Credentials::load(const std::filesystem::path& file, std::string_view default_account) {
  std::string text;
  try {
    text = text_of_file(net::read_piped_file(file.string(), credentials_bytes_max));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(
        fmt::format("cannot read the credentials in {}: {}: give a file of keys as --credentials",
                    file.string(), error.what()));
  }
  try {
    Credentials credentials = parse(text, default_account);
    for (const std::string& warning : credentials.warnings_)
      log::warn("{}: {}", file.string(), warning);
    return credentials;
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(fmt::format("{}: {}", file.string(), error.what()));
  }
}

Credentials Credentials::from_environment(std::string_view default_account) {
  Credentials credentials;
  const std::string key_id = environment_value("AWS_ACCESS_KEY_ID");
  const std::string secret = environment_value("AWS_SECRET_ACCESS_KEY");
  if (key_id.empty() != secret.empty())
    log::warn("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set, so it is ignored");
  if (key_id.empty() || secret.empty()) return credentials;
  if (has_stray_characters(key_id + secret))
    log::warn("quotes and spaces count as part of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  const std::string account = environment_value("AWS_ACCOUNT_ID");
  if (!account.empty() && !queue::is_account_id(account))
    throw std::runtime_error("AWS_ACCOUNT_ID: an account is twelve digits");
  credentials.add(key_id, {secret, account.empty() ? std::string(default_account) : account, {}});
  return credentials;
}

void Credentials::add(std::string key_id, Credential credential) {
  if (credential.user.empty()) credential.user = credential.account;
  by_key_id_.insert_or_assign(std::move(key_id), std::move(credential));
}

const Credential* Credentials::find(std::string_view key_id) const noexcept {
  const auto found = by_key_id_.find(key_id);
  return found == by_key_id_.end() ? nullptr : &found->second;
}

}  // namespace canopy::gateway
