#include "clients/session/fields.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/base64.hpp"
#include "base/json_text.hpp"
#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "base/text/json_scan.hpp"

namespace canopy::clients {

Fields::Fields(json::value object, std::string path) : path_(std::move(path)) {
  if (!object.is_object())
    throw InvalidRequest((path_.empty() ? "the request" : "'" + path_ + "'") +
                         " must be a JSON object");
  object_ = std::move(object.get_object());
  known_.reserve(32);
}

Fields Fields::from_json(std::string_view text) {
  // The largest request is a batch of 1,000 messages with 64 headers each.
  constexpr JsonCountLimits limits{.elements_max = 1'000, .values_max = 250'000};
  if (const auto excess = find_json_excess(text, limits)) throw InvalidRequest(excess->message);
  try {
    return Fields(parse_json_text(text));
  } catch (const std::runtime_error& error) {
    throw InvalidRequest(error.what());
  }
}

Fields fields_or_none(std::string_view text) {
  try {
    return Fields::from_json(text);
  } catch (const InvalidRequest&) {
    return Fields(json::object());
  }
}

json::value* Fields::find(std::string_view name) {
  known_.push_back(name);
  json::value* value = object_.if_contains(name);
  return value && !value->is_null() ? value : nullptr;
}

std::optional<std::string> Fields::text(std::string_view name) {
  const json::value* value = find(name);
  if (!value) return std::nullopt;
  if (!value->is_string()) refuse(name, "must be a string");
  return std::string(value->get_string().data(), value->get_string().size());
}

std::optional<std::string> Fields::text_or_number(std::string_view name) {
  const json::value* value = find(name);
  if (value && value->is_int64()) return std::to_string(value->get_int64());
  return text(name);
}

std::string Fields::required_text(std::string_view name) {
  auto value = text(name);
  if (!value) refuse(name, "is required");
  return *std::move(value);
}

std::optional<std::string> Fields::bytes(std::string_view name, std::string_view base64_name) {
  auto plain = text(name);
  const auto encoded = text(base64_name);
  if (!encoded) return plain;
  if (plain) refuse(base64_name, fmt::format("cannot be combined with '{}'", name));
  auto decoded = from_base64(*encoded);
  if (!decoded) refuse(base64_name, "must be padded Base64 without line breaks");
  return decoded;
}

bool Fields::flag(std::string_view name) {
  const json::value* value = find(name);
  if (!value) return false;
  if (value->is_bool()) return value->get_bool();
  if (value->is_string())
    if (const auto parsed = OptionValue<bool>::parse(value->get_string())) return *parsed;
  refuse(name, "must be true or false");
}

std::optional<std::uint64_t> Fields::number(std::string_view name, std::uint64_t min,
                                            std::uint64_t max) {
  const json::value* value = find(name);
  if (!value) return std::nullopt;
  error_code error;
  const std::optional<std::uint64_t> parsed =
      value->is_string() ? OptionValue<std::uint64_t>::parse(value->get_string())
                         : value->to_number<std::uint64_t>(error);
  if (error || !parsed || *parsed < min || *parsed > max)
    refuse(name, fmt::format("must be an integer from {} to {}", min, max));
  return parsed;
}

std::size_t Fields::choice(std::string_view name, std::initializer_list<std::string_view> choices) {
  const auto value = text(name);
  if (!value) return 0;
  const auto* found = std::find(choices.begin(), choices.end(), *value);
  if (found == choices.end())
    refuse(name, fmt::format("must be one of: {}", fmt::join(choices, ", ")));
  return static_cast<std::size_t>(found - choices.begin());
}

void Fields::merge(const Fields& other) {
  const auto text_of = [](const json::value& value) {
    return value.is_string() ? std::string(value.get_string()) : json::serialize(value);
  };
  for (const auto& field : other.object_) {
    const auto [present, is_new] = object_.emplace(field.key(), field.value());
    if (!is_new && text_of(present->value()) != text_of(field.value()))
      refuse(field.key(), "is given twice");
  }
}

void Fields::refuse_unknown() const {
  for (const auto& field : object_) {
    const std::string_view name = field.key();
    if (std::ranges::find(known_, name) != known_.end()) continue;
    const std::set<std::string_view> names(known_.begin(), known_.end());
    refuse(name, names.empty()
                     ? "is unknown"
                     : fmt::format("is unknown; the fields here are: {}", fmt::join(names, ", ")));
  }
}

void Fields::refuse(std::string_view name, std::string_view problem) const {
  throw InvalidRequest(
      fmt::format("'{}' {}", path_of(printable_excerpt(name, max_name_size)), problem));
}

std::string Fields::path_of(std::string_view name) const {
  return (path_.empty() ? "" : path_ + ".") + std::string(name);
}

}  // namespace canopy::clients
