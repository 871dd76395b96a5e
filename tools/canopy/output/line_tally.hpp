// What has become of the lines of an input, each a message. Lines count from 1.
#pragma once

#include <cstdint>
#include <string>

#include <boost/icl/interval_set.hpp>

namespace canopy::tools {

using LineSet = boost::icl::interval_set<std::uint64_t>;

inline LineSet::interval_type line_range(std::uint64_t line, std::uint64_t count) {
  return LineSet::interval_type::right_open(line, line + count);
}

// Warns that these lines, if there are any, may be delivered twice.
void warn_of_duplicates(const LineSet& lines);

// Returns "line 3" or "lines 3-7, 9", with at most `count_max` ranges.
std::string line_ranges(const LineSet& lines, std::size_t count_max);

class LineTally {
 public:
  // Each applies to `count` lines from `line` on.
  void sent(std::uint64_t line, std::uint64_t count = 1);
  void published(std::uint64_t line, std::uint64_t count = 1);
  void refused(std::uint64_t line, std::uint64_t count = 1);  // for certain
  // Returns the lines whose outcome is unknown. They stay unknown if another attempt is refused.
  const LineSet& lose_answers();
  // The same for some lines.
  void lose_answers(std::uint64_t line, std::uint64_t count) {
    answers_lost_ += line_range(line, count);
  }
  // The lines that still lack their outcome after that.
  LineSet unconfirmed() const { return answers_lost_ & open_; }

  std::uint64_t sent() const noexcept { return sent_; }
  std::uint64_t published() const noexcept { return published_; }

  // "2 of 9 messages were published; lines 3-7 were not; lines 8-9 may have been". If these
  // are not all, it says so.
  std::string text(bool all) const;

 private:
  std::uint64_t sent_ = 0;  // different ones
  std::uint64_t published_ = 0;
  LineSet open_;
  LineSet refused_;
  LineSet answers_lost_;
};

}  // namespace canopy::tools
