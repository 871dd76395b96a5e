#include "c_api/options.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "node/convert/access_text.hpp"

namespace canopy::c_api {
namespace {

constexpr std::size_t call_options_max = 4096;

}  // namespace

Options::Options(const char* const* given) {
  for (; given != nullptr && *given != nullptr; ++given) {
    if (rest_.size() == call_options_max)
      throw CallError(CANOPY_INVALID,
                      "a call takes at most 4,096 options, and then a null pointer");
    const std::string_view option = *given;
    const std::size_t sign = option.find('=');
    rest_.emplace_back(option.substr(0, sign),
                       sign == option.npos ? "true" : option.substr(sign + 1));
  }
}

void Options::refuse(std::string_view name, const std::string& problem) {
  throw CallError(CANOPY_INVALID, fmt::format("option {}: {}", name, problem));
}

bool Options::has(std::string_view name) const {
  return std::ranges::any_of(rest_, [&](const auto& option) { return option.first == name; });
}

std::vector<std::string> Options::all(std::string_view name) {
  std::vector<std::string> values;
  if (rest_.empty()) return values;
  known_.push_back(name);
  std::erase_if(rest_, [&](const auto& option) {
    if (option.first == name) values.push_back(option.second);
    return option.first == name;
  });
  return values;
}

std::optional<std::string> Options::text(std::string_view name) {
  std::vector<std::string> values = all(name);
  if (values.size() > 1) refuse(name, "give it once");
  return values.empty() ? std::nullopt : std::optional(std::move(values.front()));
}

bool Options::flag(std::string_view name) {
  bool value = false;
  read(name, value);
  return value;
}

std::optional<std::uint64_t> Options::size(std::string_view name) {
  return parsed(name, parse_byte_size, "a size such as 65536, 500MiB or 2GiB");
}

std::vector<std::string> Options::values(const clients::OptionSpec& option) {
  std::vector<std::string> given = all(option.name);
  if (given.size() > 1 && option.kind != clients::OptionSpec::list)
    refuse(option.name, "give it once");
  return given;
}

void Options::refuse(const std::string& message) const {
  throw CallError(CANOPY_INVALID, "option " + message);
}

Headers Options::headers() {
  Headers found;
  for (const std::string& header : all("header")) {
    const std::size_t sign = header.find('=');
    if (sign == 0 || sign == header.npos) refuse("header", "give KEY=VALUE");
    found.emplace_back(header.substr(0, sign), header.substr(sign + 1));
  }
  return found;
}

std::string Options::token() {
  auto given = text("token");
  const auto file = text("token-file");
  if (!file) return given.value_or("");
  if (given) refuse("token-file", "give either it or token");
  node::TokenText found = node::read_token(*file);
  if (!found.problem.empty()) refuse("token-file", found.problem);
  return std::move(found.token);
}

void Options::finish() const {
  if (!rest_.empty())
    throw CallError(CANOPY_INVALID, fmt::format("unknown option '{}': this call takes {}",
                                                rest_.front().first, fmt::join(known_, ", ")));
}

void Options::apply_to(OptionTable& table) const {
  OptionInputs inputs;
  inputs.flags = rest_;
  table.apply(inputs);
}

}  // namespace canopy::c_api
