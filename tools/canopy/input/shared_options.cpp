#include "canopy/input/shared_options.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>

#include <canopy/access.hpp>

#include "base/list_text.hpp"
#include "base/options/option_value.hpp"
#include "base/text_reader.hpp"
#include "base/user_file.hpp"
#include "canopy/output/output.hpp"
#include "common/whole_number.hpp"
#include "node/convert/access_text.hpp"

namespace canopy::tools {

namespace {

constexpr const char* token_variable = "CANOPY_TOKEN";

// A key's size is one byte of the content, a value's two (overlay/wire/content.hpp).
constexpr std::size_t header_key_bytes_max = 0xff;
constexpr std::size_t header_value_bytes_max = 0xffff;

void check_headers(const std::string& command, const wire::Headers& headers) {
  if (headers.size() > wire::max_content_headers)
    throw UsageError(fmt::format("{}: {} headers are too many: the limit is {}", command,
                                 headers.size(), wire::max_content_headers));
  std::size_t bytes = 0;
  for (const auto& [key, value] : headers) {
    if (key.size() > header_key_bytes_max)
      throw UsageError(fmt::format("{}: a header's key of {} bytes is too long: the limit is {}",
                                   command, key.size(), header_key_bytes_max));
    bytes += key.size() + value.size();
    if (value.size() > header_value_bytes_max || bytes > wire::max_content_header_bytes)
      throw UsageError(fmt::format(
          "{}: the headers are too long: the limit is {} bytes per value and {} bytes in total",
          command, header_value_bytes_max, wire::max_content_header_bytes));
  }
}

// Declares the options of a shared table as a command's flags, and holds what they were given.
class TableFlags final : public clients::CallSource {
 public:
  TableFlags(const char* name, clients::GroupCall call) : name_(name), call_(call) {}

  void add_to(Command& command) {
    for (const Spec* option : clients::options_of(call_, dialect())) {
      const std::string flag = clients::spelled(option->name, dialect());
      const auto keep = [this, option](const std::string& text) {
        values_[option] = {text};
        return std::string();
      };
      if (option->kind == Spec::flag)
        command.flag(flag, flags_[option], option->help);
      else if (option->kind == Spec::list)
        command.option(flag, values_[option], option->help)
            .repeatable()
            .value_name(option->value_name);
      else
        command.option_read_by(flag, keep, option->help).value_name(option->value_name);
    }
  }

 private:
  using Spec = clients::OptionSpec;

  clients::Dialect dialect() const override { return clients::in_command; }
  bool is_set(const Spec& flag) override { return flags_[&flag]; }
  std::vector<std::string> values(const Spec& option) override { return values_[&option]; }
  void refuse(const std::string& message) const override {
    throw UsageError(name_ + ": " + message);
  }

  const std::string name_;
  const clients::GroupCall call_;
  std::map<const Spec*, bool> flags_;
  std::map<const Spec*, std::vector<std::string>> values_;
};

bool needs_verbatim_token(Context& context, const std::string& group, RequiredGrant grant,
                          const std::string& verbatim) {
  try {
    const auto found =
        context.ask<GroupDefinition>(client::access_with, group_of(context, group), verbatim);
    if (!found.access) return false;
    const std::vector<TokenId>& keys = (*found.access.*grant).tokens;
    return std::ranges::count(keys, token_id(verbatim)) > 0 &&
           std::ranges::count(keys, token_id(trim_blanks(verbatim))) == 0;
  } catch (const Failure&) {
    return false;  // the command itself reports a missing or unreachable group
  }
}

}  // namespace

void add_group(Command& command, std::string& group) {
  command.option("group", group, "NAME or NAME@CREATOR").required().value_name("GROUP");
  command.check([&group] { parse_group(group); });
}

void add_token(Command& command, GroupCommand& given, RequiredGrant grant) {
  add_token_file(command, given.token_file);
  command.check([&given] { given.token = presented_token(given.token_file); });
  command.prepare([&given, grant](Context& context) {
    select_token_form(context, {given.group}, grant, given.token);
  });
}

void add_token_file(Command& command, std::string& file) {
  command
      .option("--token-file", file, "File with a group token (default: the token in CANOPY_TOKEN)")
      .value_name("FILE");
}

std::string presented_token(const std::string& file) {
  const char* const value = std::getenv(token_variable);
  if (file.empty() && (value == nullptr || *value == '\0')) return {};
  node::TokenText read =
      file.empty() ? node::token_of_variable(token_variable) : node::read_token(file);
  if (!read.problem.empty()) throw UsageError(read.problem);
  return std::move(read.verbatim);  // select_token_form() trims it
}

client::TokenSource token_source(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(resolve_user_path(file, std::getenv("HOME")), ignored))
    return {};
  return [file] {
    node::TokenText read = node::read_token(file);
    return read.problem.empty() ? std::optional(std::move(read.token)) : std::nullopt;
  };
}

void select_token_form(Context& context, const std::vector<std::string>& groups,
                       RequiredGrant grant, std::string& token) {
  const std::string trimmed(trim_blanks(token));
  if (trimmed == token) return;
  for (const std::string& group : groups)
    if (needs_verbatim_token(context, group, grant, token)) return;
  token = trimmed;
}

wire::Headers parse_headers(const std::string& command, const std::vector<std::string>& words) {
  wire::Headers headers;
  for (const std::string& word : words) {
    const std::size_t end = std::min(word.find('='), word.find(": "));
    if (end == 0 || end == std::string::npos)
      throw UsageError(
          fmt::format("{}: --header '{}' is not KEY=VALUE or 'KEY: VALUE'", command, word));
    const std::string key = word.substr(0, end);
    if (word[end] == ':') {
      headers.emplace_back(key, trim_blanks(std::string_view(word).substr(end + 1)));
      continue;
    }
    if (key.find(':') != std::string::npos)
      throw UsageError(fmt::format(
          "{}: the key of --header '{}' could end at the colon or at the equals sign: write it as "
          "'KEY: VALUE', with a space",
          command, word));
    if (!pair_warning(word).empty())
      throw UsageError(fmt::format(
          "{}: --header '{}' could be one header or several: repeat the option, or write one as "
          "'KEY: VALUE'",
          command, word));
    headers.emplace_back(key, word.substr(end + 1));
  }
  check_headers(command, headers);
  return headers;
}

void add_table_options(Command& command, const char* name, clients::GroupCall call,
                       const std::function<void(clients::CallSource&)>& read) {
  const auto flags = std::make_shared<TableFlags>(name, call);
  flags->add_to(command);
  command.check([flags, read] { read(*flags); });
}

void add_count(Command& command, const char* name, std::uint64_t& count, const char* help) {
  command.option(name, count, help).check(counting_number).value_name("N");
}

std::optional<Duration> parse_time_option(const std::string& text) {
  const std::optional<Duration> given = parse_duration(text);
  return given ? given : parse_duration(text + "s");
}

}  // namespace canopy::tools
