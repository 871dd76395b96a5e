// Typed access to a request's parameters, which are JSON in the shapes of the SNS API with every
// scalar as a string. A view: the value must outlive it. A wrong type throws Rejection.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/value.hpp>

namespace canopy::topic {

namespace json = boost::json;

using TextMap = std::map<std::string, std::string>;

class Parameters {
 public:
  explicit Parameters(const json::object& members) : members_(&members) {}

  std::optional<std::string> find(std::string_view name) const;
  // Returns an empty string for a missing parameter.
  std::string text(std::string_view name) const { return find(name).value_or(""); }
  std::string required(std::string_view name) const;
  bool flag(std::string_view name) const;

  // A missing collection is empty.
  std::vector<std::string> texts(std::string_view name) const;
  std::vector<Parameters> structures(std::string_view name) const;
  TextMap text_map(std::string_view name) const;
  std::map<std::string, Parameters> structure_map(std::string_view name) const;

 private:
  const json::value* collection(std::string_view name, json::kind kind) const;

  const json::object* members_;
};

// Returns nothing for invalid JSON, or for nesting deeper than 128 levels.
std::optional<json::value> parse_json(std::string_view text);
std::optional<json::object> parse_json_object(std::string_view text);

json::object to_json(const TextMap& map);

std::string value_or(const TextMap& map, const std::string& key, std::string_view fallback = {});

// Accepts "true" and "false" in any letter case, and returns them in lower case.
std::string boolean_attribute(std::string_view name, std::string_view value);

// Whether two attribute values are the same text or the same JSON object.
bool same_attribute(std::string_view a, std::string_view b);

}  // namespace canopy::topic
