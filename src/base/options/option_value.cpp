#include "base/options/option_value.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <utility>

#include "base/number.hpp"

namespace canopy {

namespace {

struct Unit {
  std::string_view name;
  std::uint64_t size;
};

// Ascending, so that the largest unit that divides a value comes last.
constexpr std::array<Unit, 5> duration_units{
    {{"us", 1}, {"ms", 1'000}, {"s", 1'000'000}, {"min", 60'000'000}, {"h", 3'600'000'000}}};
constexpr Unit day_unit{"d", 86'400'000'000};  // accepted, but never printed
constexpr std::array<Unit, 4> size_units{
    {{"", 1}, {"KiB", 1U << 10}, {"MiB", 1U << 20}, {"GiB", 1U << 30}}};

// Splits "20min" into "20" and "min".
std::pair<std::string_view, std::string_view> split_unit(std::string_view text) {
  const std::size_t end = std::min(text.find_first_not_of("0123456789."), text.size());
  return {text.substr(0, end), text.substr(end)};
}

template <std::size_t N>
std::string format_with_unit(std::uint64_t value, const std::array<Unit, N>& units) {
  const Unit* best = &units[0];
  for (const Unit& unit : units)
    if (value != 0 && value % unit.size == 0) best = &unit;
  return std::to_string(value / best->size) + std::string(best->name);
}

std::optional<std::uint16_t> parse_port(std::string_view text) {
  return OptionValue<std::uint16_t>::parse(text);
}

}  // namespace

std::optional<Duration> parse_duration(std::string_view text) {
  const auto [digits, name] = split_unit(text);
  // A long double represents every count of microseconds exactly.
  const auto number = read_decimal<long double>(digits);
  const Unit* unit =
      name == day_unit.name ? &day_unit : std::ranges::find(duration_units, name, &Unit::name);
  if (!number || unit == duration_units.end()) return std::nullopt;
  const long double count = std::round(*number * static_cast<long double>(unit->size));
  if (count > static_cast<long double>(Duration::max().count())) return std::nullopt;
  return Duration(static_cast<std::int64_t>(count));
}

std::string format_duration(Duration span) {
  if (span.count() == 0) return "0s";
  return format_with_unit(static_cast<std::uint64_t>(span.count()), duration_units);
}

std::optional<std::uint64_t> parse_byte_size(std::string_view text) {
  const auto [digits, name] = split_unit(text);
  const auto number = read_decimal<std::uint64_t>(digits);
  const Unit* unit = std::ranges::find(size_units, name, &Unit::name);
  if (!number || unit == size_units.end() ||
      *number > std::numeric_limits<std::uint64_t>::max() / unit->size)
    return std::nullopt;
  return *number * unit->size;
}

std::string format_byte_size(std::uint64_t bytes) { return format_with_unit(bytes, size_units); }

std::optional<Endpoint> parse_endpoint(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  std::string_view host = text.substr(0, colon);
  if (host.starts_with('[')) {
    if (!host.ends_with(']')) return std::nullopt;
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return std::nullopt;  // an IPv6 address needs brackets
  }
  auto port = parse_port(text.substr(colon + 1));
  if (host.empty() || !port) return std::nullopt;
  return Endpoint{std::string(host), *port};
}

std::string format_endpoint(const Endpoint& endpoint) {
  const bool v6 = endpoint.host.find(':') != std::string::npos;
  return (v6 ? "[" + endpoint.host + "]" : endpoint.host) + ":" + std::to_string(endpoint.port);
}

std::optional<bool> OptionValue<bool>::parse(std::string_view text) {
  for (std::string_view yes : {"true", "yes", "on", "1"})
    if (text == yes) return true;
  for (std::string_view no : {"false", "no", "off", "0"})
    if (text == no) return false;
  return std::nullopt;
}

std::optional<std::chrono::seconds> OptionValue<std::chrono::seconds>::parse(
    std::string_view text) {
  const auto span = parse_duration(text);
  if (!span || *span % std::chrono::seconds(1) != Duration()) return std::nullopt;
  return std::chrono::duration_cast<std::chrono::seconds>(*span);
}

std::string OptionValue<std::chrono::seconds>::format(std::chrono::seconds value) {
  constexpr auto max = std::chrono::floor<std::chrono::seconds>(Duration::max());
  return format_duration(std::clamp(value, -max, max));
}

}  // namespace canopy
