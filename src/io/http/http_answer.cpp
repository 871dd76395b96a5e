#include "io/http/http_answer.hpp"

#include <ctime>
#include <iomanip>
#include <sstream>
#include <string>

#include <boost/beast/http/status.hpp>
#include <fmt/chrono.h>

namespace canopy::gateway {

std::string_view reason_phrase(unsigned status) {
  namespace http = boost::beast::http;
  return http::obsolete_reason(http::int_to_status(status));
}

std::string format_http_date(std::int64_t seconds) {
  return fmt::format("{:%a, %d %b %Y %T} GMT", fmt::gmtime(std::time_t{seconds}));
}

std::optional<std::int64_t> parse_http_date(const std::string& text) {
  std::istringstream in(text);
  in.imbue(std::locale::classic());
  std::tm time{};
  std::string zone;
  in >> std::get_time(&time, "%a, %d %b %Y %H:%M:%S") >> zone;
  const bool utc = zone == "GMT" || zone == "UTC" || zone == "+0000" || zone == "-0000";
  if (in.fail() || !in.eof() || !utc) return std::nullopt;
  return ::timegm(&time);
}

}  // namespace canopy::gateway
