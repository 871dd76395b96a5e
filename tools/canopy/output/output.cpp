#include "canopy/output/output.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iostream>
#include <numeric>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "base/base64.hpp"
#include "base/text.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

// Removes the first character, and returns its columns. UTF-8 sorts like the code points.
std::size_t take_character(std::string_view& text) {
  constexpr std::pair<std::string_view, std::string_view> wide[] = {{"\u2e80", "\ua4cf"},
                                                                    {"\uac00", "\ud7a3"},
                                                                    {"\uff01", "\uff60"},
                                                                    {"\U0001f300", "\U0003fffd"}};
  const std::string_view first = text.substr(0, std::max<std::size_t>(utf8_size(text), 1));
  text.remove_prefix(first.size());
  const auto has_it = [&](const auto& range) {
    return range.first <= first && first <= range.second;
  };
  return first.size() > 2 && std::ranges::any_of(wide, has_it) ? 2 : 1;
}

void narrow_columns(std::vector<std::size_t>& widths, const std::vector<std::string>& headings,
                    std::size_t width_max) {
  for (std::size_t total = std::reduce(widths.begin(), widths.end()) + 2 * (widths.size() - 1);
       total > width_max; --total) {
    std::size_t* widest = nullptr;
    for (std::size_t i = 0; i < headings.size(); ++i)
      if (widths[i] > width_of(headings[i]) && (widest == nullptr || widths[i] >= *widest))
        widest = &widths[i];
    if (widest == nullptr) return;
    --*widest;
  }
}

}  // namespace

void print(std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(STDOUT_FILENO, text.data(), text.size());
    if (written >= 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EPIPE) {
      throw OutputClosed();
    } else if (errno != EINTR) {
      throw Failure(fmt::format("cannot write to standard output: {}", std::strerror(errno)));
    }
    if (!text.empty() && stop_overdue()) throw Failure("interrupted while the output was full");
  }
}

void print_line(std::string_view line) { print(std::string(line) + "\n"); }

void print_json(const boost::json::object& object) { print_line(boost::json::serialize(object)); }

void complain(std::string_view text) { std::cerr << fmt::format("canopy: {}\n", escaped(text)); }

void complain(const Failure& failure, bool json) {
  complain(failure.what());
  if (json) print_json(error_json(failure));
}

boost::json::object error_json(const Failure& failure) {
  boost::json::object error;
  if (failure.code() != 0) error["code"] = failure.code();
  if (!failure.queue_code().empty()) error["code"] = failure.queue_code();
  if (failure.cause() != 0) error["cause"] = to_string(static_cast<ErrorCause>(failure.cause()));
  put_bytes(error, "message", failure.what());
  boost::json::object object;
  object["error"] = std::move(error);
  return object;
}

std::string rounded_size(std::uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  auto size = static_cast<double>(bytes) / 1024;
  std::string_view units = "KMGTPE";
  for (; size >= 1024; size /= 1024) units.remove_prefix(1);
  return fmt::format("{:.1f} {}iB", size, units.front());
}

std::string counted(std::size_t count, std::string_view what) {
  return fmt::format("{} {}{}", count, what, count == 1 ? "" : "s");
}

std::size_t width_of(std::string_view text) {
  std::size_t width = 0;
  while (!text.empty()) width += take_character(text);
  return width;
}

std::string abbreviated(std::string_view text, std::size_t width) {
  std::size_t total = width_of(text);
  if (total <= width) return std::string(text);
  std::string_view rest = text;
  for (std::size_t taken = 0; taken + 1 < width / 2;) taken += take_character(rest);
  std::string head(text.substr(0, text.size() - rest.size()));
  while (total >= width && !rest.empty()) total -= take_character(rest);
  return head.append("…").append(rest);
}

std::string table(const std::vector<std::vector<std::string>>& rows, std::size_t width_max) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], width_of(row[i]));
  }
  if (!widths.empty()) narrow_columns(widths, rows.front(), width_max);
  std::string out;
  for (const auto& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string cell = abbreviated(row[i], widths[i]);
      line += cell + std::string(widths[i] - width_of(cell) + 2, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);
    out += line + "\n";
  }
  return out;
}

void put_bytes(boost::json::object& object, std::string_view key, std::string_view bytes) {
  if (is_utf8(bytes))
    object[key] = bytes;
  else
    object[std::string(key) + "_base64"] = to_base64(bytes);
}

}  // namespace canopy::tools
