// The syntax of an AWS credentials file: [profile] sections with "name = value" or
// "name: value" settings. credentials.hpp gives the settings their meaning.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace canopy::gateway {

struct ProfileSetting {
  std::size_t line = 0;
  std::string name;  // in lower case
  std::string value;
};

struct ProfileSection {
  std::size_t line = 0;
  std::string name;
  std::vector<ProfileSetting> settings;  // in the file's order
};

// Throws std::runtime_error, naming the line. A value that continues on indented lines is
// joined with line feeds. An indented "name = value" is a setting of its own, unless it is
// nested below a setting that has no value on its first line.
std::vector<ProfileSection> parse_profile_file(std::string_view text);

// Removes a trailing comment, which starts with a blank and '#' or ';'.
std::string_view without_inline_comment(std::string_view value);

// Formats an error or a warning about a line of the file.
std::string credentials_problem(std::size_t line, std::string_view problem);

}  // namespace canopy::gateway
