#include "gateway/aws/profile_file.hpp"

#include <stdexcept>

#include <boost/algorithm/string/case_conv.hpp>
#include <fmt/format.h>

#include "base/text_reader.hpp"

namespace canopy::gateway {
namespace {

ProfileSection parse_section_header(std::size_t number, std::string_view line) {
  const std::size_t end = line.rfind(']');
  if (end == std::string_view::npos)
    throw std::runtime_error(credentials_problem(number, "a profile's name ends with ']'"));
  return {number, std::string(line.substr(1, end - 1)), {}};
}

// Whether a line that is indented more than the setting above belongs to that setting.
bool continues_setting(const ProfileSetting& setting, std::string_view line) {
  return setting.value.empty() || setting.value.starts_with('\n') ||
         line.find_first_of("=:") == std::string_view::npos;
}

}  // namespace

std::vector<ProfileSection> parse_profile_file(std::string_view text) {
  std::vector<ProfileSection> sections;
  ProfileSetting* previous = nullptr;
  std::size_t previous_indent = 0;
  TextLines lines(text);
  while (const auto whole = lines.next()) {
    const std::string_view line = trim_blanks(*whole);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    const std::size_t indent = whole->find_first_not_of(" \t");
    if (line[0] == '[') {
      sections.push_back(parse_section_header(lines.number(), line));
      previous = nullptr;
    } else if (previous != nullptr && indent > previous_indent &&
               continues_setting(*previous, line)) {
      previous->value.append("\n").append(line);
    } else {
      const std::size_t separator = line.find_first_of("=:");
      if (separator == std::string_view::npos || sections.empty())
        throw std::runtime_error(
            credentials_problem(lines.number(), "expected [profile], or key = value below one"));
      const std::string name(trim_blanks(line.substr(0, separator)));
      previous = &sections.back().settings.emplace_back(
          ProfileSetting{lines.number(), boost::to_lower_copy(name, std::locale::classic()),
                         std::string(trim_blanks(line.substr(separator + 1)))});
      previous_indent = indent;
    }
  }
  return sections;
}

std::string_view without_inline_comment(std::string_view value) {
  for (const std::string_view start : {" #", " ;", "\t#", "\t;"})
    value = value.substr(0, value.find(start));
  return trim_blanks(value);
}

std::string credentials_problem(std::size_t line, std::string_view problem) {
  return fmt::format("credentials, line {}: {}", line, problem);
}

}  // namespace canopy::gateway
