#include "canopy/daemon/filter_check.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <canopy/pattern.hpp>

#include "canopy/output/output.hpp"
#include "overlay/durable/consumer_filter.hpp"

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

std::optional<GroupHistory> history_if_quick(const Context& context, const GroupName& name,
                                             const std::string& token) {
  constexpr Duration wait_max = std::chrono::seconds(2);
  const Context hurried{context.client, false,
                        std::min(context.timeout.value_or(wait_max), wait_max)};
  try {
    return hurried.ask<GroupHistory>(perform, detail::HistoryQuery{name, token});
  } catch (const Failure&) {
    return std::nullopt;  // the command itself reports what matters
  }
}

}  // namespace

void warn_of_changed_filter(Context& context, const std::string& group,
                            const JoinOptions& command) {
  if (command.consumer.empty()) return;
  const auto history = history_if_quick(context, parse_group(group), command.token);
  if (!history || !history->consumers.contains(command.consumer)) return;
  std::optional<std::string> stored;
  if (history->consumer_filters.contains(command.consumer))
    stored = history->consumer_filters.at(command.consumer);
  if (!stored && !command.filter.empty()) {
    complain(
        fmt::format("warning: the consumer '{}' of {} has no stored filter yet, and now skips what "
                    "'{}' does not match",
                    command.consumer, group, command.filter));
  } else if (stored && durable::filter_covers(command.filter, *stored) &&
             !durable::filter_covers(*stored, command.filter)) {
    complain(
        fmt::format("warning: the consumer '{}' of {} has the filter '{}', but this run also takes "
                    "other messages",
                    command.consumer, group, *stored));
  }
}

void warn_of_idle_filter(Context& context, const std::string& group, const std::string& token,
                         const std::string& filter) {
  const GroupName name = parse_group(group);
  if (filter.empty() || pattern_matches(filter, name.name)) return;
  const auto history = history_if_quick(context, name, token);
  if (!history) return;
  const auto& subjects = history->subjects;
  for (const std::string& subject : subjects)
    if (patterns_overlap(subject, filter)) return;
  complain(fmt::format("warning: the filter '{}' matches no message of {}, which {}", filter, group,
                       subjects.empty()
                           ? "has no --subjects"
                           : fmt::format("has the subjects {}", fmt::join(subjects, ", "))));
}

}  // namespace canopy::tools
