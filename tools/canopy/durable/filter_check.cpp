#include "canopy/durable/filter_check.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <canopy/pattern.hpp>

#include "canopy/output.hpp"

namespace canopy::tools {
namespace {

// Whether some name matches both patterns.
bool patterns_overlap(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty()) {
    const std::string_view first_a = a.substr(0, a.find('.'));
    const std::string_view first_b = b.substr(0, b.find('.'));
    if (first_a == ">" || first_b == ">") return true;
    if (first_a != first_b && first_a != "*" && first_b != "*") return false;
    a.remove_prefix(std::min(a.size(), first_a.size() + 1));
    b.remove_prefix(std::min(b.size(), first_b.size() + 1));
  }
  return a.empty() && b.empty();
}

}  // namespace

void warn_of_idle_filter(Context& context, const std::string& group, const std::string& token,
                         const std::string& filter) {
  const wire::GroupName name = parse_group(group);
  if (filter.empty() || pattern_matches(filter, name.name)) return;
  const auto answer = std::make_shared<std::optional<control::Answer>>();
  context.client.start(
      control::group_request(&control::Request::mutable_history, name, token),
      [answer](const control::AnswerEnvelope& given, bool /*more*/) { *answer = given.header; });
  context.client.run([&] { return answer->has_value(); },
                     std::chrono::steady_clock::now() + std::chrono::seconds(2));
  if (!answer->has_value() || !(*answer)->has_history()) return;
  const auto& subjects = (*answer)->history().subjects();
  for (const std::string& subject : subjects)
    if (patterns_overlap(subject, filter)) return;
  complain(fmt::format("warning: the filter '{}' matches no message of {}, which {}", filter, group,
                       subjects.empty()
                           ? "has no --subjects"
                           : fmt::format("has the subjects {}", fmt::join(subjects, ", "))));
}

}  // namespace canopy::tools
