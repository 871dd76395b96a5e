#include "node/convert/replay_text.hpp"

#include <algorithm>
#include <cmath>

#include <canopy/pattern.hpp>

#include "base/iso_time.hpp"
#include "base/options/option_value.hpp"
#include "io/clock.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy {

std::optional<std::chrono::milliseconds> node::parse_age(std::string_view text) {
  if (text == "0") return std::chrono::milliseconds(0);
  const auto age = parse_duration(text);
  if (!age || (age->count() != 0 && *age < std::chrono::milliseconds(1))) return std::nullopt;
  return std::chrono::duration_cast<std::chrono::milliseconds>(*age);
}

std::optional<ReplayStart> node::parse_purge_end(std::string_view text) {
  return text == "earliest" ? std::nullopt : ReplayStart::parse(text);
}

node::ConsumerLag node::consumer_lag(std::uint64_t position, std::uint64_t first,
                                     std::uint64_t last) {
  const std::uint64_t passed = std::max(position, first - 1);
  return {last - std::min(last, passed), passed - position};
}

std::optional<ReplayStart> ReplayStart::parse(std::string_view text) {
  const auto at_time = [](std::int64_t ms) {
    return ReplayStart{Kind::time, static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0))};
  };
  if (text == "earliest") return ReplayStart{};
  if (const auto position = OptionValue<std::uint64_t>::parse(text)) {
    if (*position == 0) return std::nullopt;
    return ReplayStart{Kind::position, *position};
  }
  if (const auto seconds = parse_iso_time(text)) return at_time(std::llround(*seconds * 1000));
  if (const auto age = node::parse_age(text))
    return at_time((net::wall_now().time_since_epoch() - *age).count());
  return std::nullopt;
}

}  // namespace canopy

std::string canopy::node::add_subjects(std::string_view list, std::vector<std::string>& subjects) {
  for (std::size_t start = 0; start <= list.size(); start += subjects.back().size() + 1) {
    subjects.emplace_back(list.substr(start, list.find(',', start) - start));
    if (const std::string_view error = pattern_error(subjects.back()); !error.empty())
      return std::string(error);
    if (subjects.back().front() == ' ') return "a pattern in the list begins with a space";
    if (subjects.back().find('@') != std::string::npos)
      return "a subject has the creator of its log: leave out the @";
    if (subjects.size() > wire::subjects_max)
      return "a log has at most " + std::to_string(wire::subjects_max) + " subjects";
  }
  return {};
}
