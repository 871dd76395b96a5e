#include "base/iso_time.hpp"

#include <chrono>

namespace canopy {

namespace {

// Consumes a text from the front and remembers whether anything was malformed.
class TimeScanner {
 public:
  explicit TimeScanner(std::string_view text) : rest_(text) {}

  bool skip(char c) {
    if (!rest_.starts_with(c)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  void expect(char c) { valid_ = skip(c) && valid_; }

  unsigned number(unsigned digits, unsigned max) {
    unsigned value = 0;
    for (; digits > 0 && at_digit(); --digits) {
      value = value * 10 + static_cast<unsigned>(rest_.front() - '0');
      rest_.remove_prefix(1);
    }
    valid_ = valid_ && digits == 0 && value <= max;
    return value;
  }

  bool at_digit() const { return !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9'; }
  bool finished() const { return valid_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool valid_ = true;
};

double scan_hours_and_minutes(TimeScanner& in) {
  const unsigned hours = in.number(2, 23);
  in.skip(':');
  return hours * 3'600.0 + in.number(2, 59) * 60.0;
}

double scan_utc_time_of_day(TimeScanner& in) {
  double seconds = scan_hours_and_minutes(in);
  if (in.skip(':')) seconds += in.number(2, 60);
  if (in.skip('.')) {
    double unit = 1;
    while (in.at_digit()) {
      unit /= 10;
      seconds += unit * in.number(1, 9);
    }
  }
  if (in.skip('+')) return seconds - scan_hours_and_minutes(in);
  if (in.skip('-')) return seconds + scan_hours_and_minutes(in);
  in.skip('Z');
  return seconds;
}

}  // namespace

std::optional<double> parse_iso_time(std::string_view text) {
  TimeScanner in(text);
  const std::chrono::year year(static_cast<int>(in.number(4, 9'999)));
  in.expect('-');
  const std::chrono::month month(in.number(2, 12));
  const std::chrono::day day(in.skip('-') ? in.number(2, 31) : 1);
  const double seconds = in.skip('T') ? scan_utc_time_of_day(in) : 0;
  const std::chrono::year_month_day date(year, month, day);
  if (!in.finished() || !date.ok()) return std::nullopt;
  return std::chrono::duration<double>(std::chrono::sys_days(date).time_since_epoch()).count() +
         seconds;
}

}  // namespace canopy
