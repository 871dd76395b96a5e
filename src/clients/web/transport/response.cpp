#include "clients/web/transport/response.hpp"

#include <ctime>

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>

#include "io/http/http_answer.hpp"
#include "io/http/http_text.hpp"

namespace canopy::web {
namespace {

constexpr std::size_t error_message_bytes_max = 1000;

struct ErrorMapping {
  errc error;
  unsigned status;
  std::string_view code;
};

constexpr ErrorMapping error_mappings[] = {
    {errc::bad_name, 400, "invalid_request"},    {errc::unsupported, 400, "unsupported"},
    {errc::no_such_group, 404, "no_such_group"}, {errc::name_conflict, 409, "name_conflict"},
    {errc::mode_conflict, 409, "mode_conflict"}, {errc::bad_position, 400, "bad_position"},
    {errc::no_storage, 503, "no_storage"},       {errc::not_awaited, 410, "not_awaited"},
    {errc::too_large, 413, "too_large"},         {errc::limit, 429, "limit"},
    {errc::no_member, 503, "no_member"},         {errc::not_active, 503, "not_active"},
    {errc::shutting_down, 503, "shutting_down"}, {errc::queue_full, 503, "overloaded"},
    {errc::lost_root, 504, "lost_root"},         {errc::lost_member, 504, "lost_member"},
    {errc::timed_out, 504, "timed_out"},
};

}  // namespace

Result failure(unsigned status, std::string_view code, std::string_view message) {
  Result result{{}, status};
  result.body["error"] = code;
  result.body["message"] = gateway::printable_excerpt(message, error_message_bytes_max);
  return result;
}

Result failure(error_code error) {
  if (error == errc::denied)
    return failure(403, "denied",
                   "the group's access list does not allow this client: give a listed token in the "
                   "Canopy-Group-Token header or as group_token");
  for (const ErrorMapping& mapping : error_mappings)
    if (error == mapping.error) return failure(mapping.status, mapping.code, error.message());
  return failure(503, "unavailable", error.message());
}

Response to_response(const Result& result) {
  return {result.status, "application/json", json::serialize(result.body) + '\n'};
}

std::string response_head(unsigned status, std::string_view content_type) {
  std::string head = fmt::format(
      "HTTP/1.1 {} {}\r\nDate: {}\r\nContent-Type: {}\r\n"
      "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n",
      status, gateway::reason_phrase(status), gateway::format_http_date(std::time(nullptr)),
      content_type);
  if (status == 401) head += "WWW-Authenticate: Bearer realm=\"canopy\"\r\n";
  if (status == 429 || status == 503) head += "Retry-After: 1\r\n";
  return head;
}

}  // namespace canopy::web
