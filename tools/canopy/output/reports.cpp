#include "canopy/output/reports.hpp"

#include <utility>

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

std::string_view missing_text(std::string_view reason) {
  if (reason == "storage_failed") return "cannot read all of its storage";
  if (reason == "not_in_ring") return "is not in the ring, and a durable group was created on it";
  return "did not answer";
}

}  // namespace

std::string listed_text(const json::value& row, std::string_view name) {
  const json::value* value = row.as_object().if_contains(name);
  return value != nullptr ? escaped(std::string(value->as_string())) : "-";
}

std::uint64_t listed_number(const json::value& row, std::string_view name) {
  return row.at(name).to_number<std::uint64_t>();
}

int report_missing(const json::object& list) {
  if (list.at("complete").as_bool()) return 0;
  std::string text = "the list is incomplete";
  std::string_view separator = ": ";
  for (const auto& peer : list.at("reasons").as_object())
    text += fmt::format("{}{} {}", std::exchange(separator, "; "), std::string_view(peer.key()),
                        missing_text(peer.value().as_string()));
  complain(text);
  return 1;
}

std::string elapsed_text(std::uint64_t milliseconds) {
  const std::uint64_t seconds = milliseconds / 1000;
  const std::uint64_t minutes = seconds / 60;
  const std::uint64_t hours = minutes / 60;
  if (hours >= 24) return fmt::format("{}d {}h", hours / 24, hours % 24);
  return hours > 0 ? fmt::format("{}h {}min", hours, minutes % 60)
                   : fmt::format("{}min {}s", minutes, seconds % 60);
}

std::string age_limit_text(std::uint64_t age_ms) {
  return age_ms == 0 ? "unlimited" : format_duration(std::chrono::milliseconds(age_ms));
}

std::string size_limit_text(std::uint64_t bytes) {
  return bytes == 0 ? "unlimited" : format_byte_size(bytes);
}

}  // namespace canopy::tools
