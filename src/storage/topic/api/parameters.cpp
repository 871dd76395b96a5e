#include "storage/topic/api/parameters.hpp"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "base/process.hpp"
#include "base/text/wildcard.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

namespace {

const json::value& of_kind(const json::value& value, json::kind kind, std::string_view name) {
  if (value.kind() != kind)
    throw invalid(fmt::format("{} Reason: the value has the wrong type", name));
  return value;
}

std::string string_parameter(const json::value& value, std::string_view name) {
  return std::string(of_kind(value, json::kind::string, name).get_string());
}

}  // namespace

std::optional<std::string> Parameters::find(std::string_view name) const {
  const json::value* value = members_->if_contains(name);
  if (value == nullptr) return std::nullopt;
  return string_parameter(*value, name);
}

std::string Parameters::required(std::string_view name) const {
  if (auto value = find(name)) return std::move(*value);
  throw missing_member(queue::lowered(name.substr(0, 1)).append(name.substr(1)));
}

bool Parameters::flag(std::string_view name) const { return queue::lowered(text(name)) == "true"; }

// The query protocol writes an empty collection as an empty string.
const json::value* Parameters::collection(std::string_view name, json::kind kind) const {
  const json::value* value = members_->if_contains(name);
  return value == nullptr || *value == "" ? nullptr : &of_kind(*value, kind, name);
}

std::vector<std::string> Parameters::texts(std::string_view name) const {
  std::vector<std::string> result;
  if (const json::value* list = collection(name, json::kind::array))
    for (const json::value& item : list->get_array())
      result.push_back(string_parameter(item, name));
  return result;
}

std::vector<Parameters> Parameters::structures(std::string_view name) const {
  std::vector<Parameters> result;
  if (const json::value* list = collection(name, json::kind::array))
    for (const json::value& item : list->get_array())
      result.emplace_back(of_kind(item, json::kind::object, name).get_object());
  return result;
}

TextMap Parameters::text_map(std::string_view name) const {
  TextMap result;
  if (const json::value* map = collection(name, json::kind::object))
    for (const auto& entry : map->get_object())
      result.emplace(std::string(entry.key()), string_parameter(entry.value(), name));
  return result;
}

std::map<std::string, Parameters> Parameters::structure_map(std::string_view name) const {
  static const auto& no_members = immortal(json::object());
  std::map<std::string, Parameters> result;
  if (const json::value* map = collection(name, json::kind::object))
    for (const auto& entry : map->get_object())
      result.emplace(std::string(entry.key()),
                     entry.value().is_object() ? entry.value().get_object() : no_members);
  return result;
}

std::optional<json::value> parse_json(std::string_view text) {
  json::parse_options options;
  options.max_depth = 128;
  json::error_code error;
  json::value value = json::parse(text, error, {}, options);
  if (error) return std::nullopt;
  return value;
}

std::optional<json::object> parse_json_object(std::string_view text) {
  auto value = parse_json(text);
  if (!value || !value->is_object()) return std::nullopt;
  return std::move(value->get_object());
}

json::object to_json(const TextMap& map) {
  json::object object;
  for (const auto& [key, value] : map) object[key] = value;
  return object;
}

std::string value_or(const TextMap& map, const std::string& key, std::string_view fallback) {
  const auto found = map.find(key);
  return found == map.end() ? std::string(fallback) : found->second;
}

std::string boolean_attribute(std::string_view name, std::string_view value) {
  std::string lower = queue::lowered(value);
  if (lower != "true" && lower != "false")
    throw invalid(fmt::format("{}: Invalid value [{}]. Must be true or false.", name, value));
  return lower;
}

bool same_attribute(std::string_view a, std::string_view b) {
  if (a == b) return true;
  const auto document = parse_json_object(a);
  return document && document == parse_json_object(b);
}

}  // namespace canopy::topic
