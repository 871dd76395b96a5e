#include "canopy/output/line_tally.hpp"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include <fmt/format.h>

#include "canopy/output/output.hpp"

namespace canopy::tools {

namespace {

constexpr std::size_t ranges_max = 16;

}  // namespace

std::string line_ranges(const LineSet& lines, std::size_t count_max) {
  std::string text = lines.size() == 1 ? "line " : "lines ";
  std::size_t count = 0;
  for (const auto& range : lines) {
    if (count == count_max) return text + " and more";
    text += fmt::format("{}{}", count++ == 0 ? "" : ", ", first(range));
    if (last(range) != first(range)) text += fmt::format("-{}", last(range));
  }
  return text;
}

void warn_of_duplicates(const LineSet& lines) {
  if (lines.empty()) return;
  complain(fmt::format("warning: sending the unconfirmed {} again, which may cause duplicates",
                       line_ranges(lines, ranges_max)));
}

const LineSet& LineTally::lose_answers() { return answers_lost_ = open_; }

void LineTally::sent(std::uint64_t line, std::uint64_t count) {
  sent_ = std::max(sent_, line + count - 1);
  refused_ -= line_range(line, count);
  open_ += line_range(line, count);
}

void LineTally::published(std::uint64_t line, std::uint64_t count) {
  published_ += count;
  open_ -= line_range(line, count);
}

void LineTally::refused(std::uint64_t line, std::uint64_t count) {
  const LineSet certain = LineSet(line_range(line, count)) - answers_lost_;
  open_ -= certain;
  refused_ += certain;
}

std::string LineTally::text(bool all) const {
  std::string text = fmt::format("{} of {} messages{} were published", published_, sent_,
                                 all ? "" : " that were read");
  if (!refused_.empty())
    text += fmt::format("; {} {} not", line_ranges(refused_, ranges_max),
                        refused_.size() == 1 ? "was" : "were");
  if (!open_.empty()) text += fmt::format("; {} may have been", line_ranges(open_, ranges_max));
  if (!all) text += fmt::format("; the input from line {} on was not read", sent_ + 1);
  return text;
}

}  // namespace canopy::tools
