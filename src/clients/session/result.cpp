#include "clients/session/result.hpp"

#include <boost/json/value.hpp>

#include <canopy/error.hpp>

#include "base/text/excerpt.hpp"

namespace canopy::clients {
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
    {errc::timed_out, 504, "timed_out"},         {errc::conflict, 409, "conflict"},
    {errc::no_such_queue, 404, "no_such_queue"}, {errc::no_such_bridge, 404, "no_such_bridge"},
};

}  // namespace

Result failure(unsigned status, std::string_view code, std::string_view message) {
  Result result{{}, status};
  result.body["error"] = code;
  result.body["message"] = printable_excerpt(message, error_message_bytes_max);
  return result;
}

namespace {

Result describe_error(error_code error) {
  if (error == errc::denied)
    return failure(403, "denied",
                   "the group's access list does not allow this client: give a listed token in the "
                   "Canopy-Group-Token header or as group_token");
  for (const ErrorMapping& mapping : error_mappings)
    if (error == mapping.error) return failure(mapping.status, mapping.code, error.message());
  return failure(503, "unavailable", error.message());
}

}  // namespace

Result failure(error_code error) {
  Result result = describe_error(error);
  result.error = error;
  if (error_cause(error) != ErrorCause::none) result.body["cause"] = to_string(error_cause(error));
  return result;
}

ResultHandler with_manage_remedy(ResultHandler done) {
  return [done = std::move(done)](Result result) {
    if (result.error == errc::denied)
      result.body["message"].as_string().append(
          ". To manage groups that were created elsewhere, name this daemon or a token in "
          "--group-operators on every daemon");
    done(std::move(result));
  };
}

}  // namespace canopy::clients
