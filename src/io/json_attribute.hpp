// The attributes of queues, topics and subscriptions whose values are JSON, such as Policy and
// FilterPolicy, as users give them to `canopy` or in the daemon's options.
#pragma once

#include <string>
#include <string_view>

namespace canopy {

// Returns the JSON text that an argument stands for: the content of the file for file://PATH, as in
// the AWS CLI, or else the argument. Blocks on the file system, and throws std::runtime_error.
std::string read_json_argument(std::string_view argument);

// Applies read_json_argument() if the attribute takes JSON. Its errors name the attribute.
std::string read_attribute_value(std::string_view name, std::string_view value);

// Amazon's error messages give no position. If the attribute takes JSON and the value is malformed,
// this returns a sentence to append to them, with a leading space. Otherwise it returns nothing.
std::string explain_attribute(std::string_view name, std::string_view value);

template <class Map>
std::string explain_attributes(const Map& attributes) {
  std::string sentences;
  for (const auto& [name, value] : attributes) sentences += explain_attribute(name, value);
  return sentences;
}

}  // namespace canopy
