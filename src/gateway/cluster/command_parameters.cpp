#include "gateway/cluster/command_parameters.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "storage/postgres/url.hpp"

namespace canopy::routing {

namespace json = boost::json;

std::string text_member(const json::object& parameters, const char* name, bool required) {
  constexpr std::size_t bytes_max = 4096;
  const json::value* value = parameters.if_contains(name);
  if (value == nullptr && !required) return {};
  const json::string* text = value != nullptr ? value->if_string() : nullptr;
  if (text == nullptr || text->size() > bytes_max ||
      std::ranges::any_of(*text, [](unsigned char c) { return c < ' '; }))
    throw CommandFailed(fmt::format(
        "'{}' must be a string of at most {} bytes, without control characters.", name, bytes_max));
  return std::string(*text);
}

std::uint32_t number_member(const json::object& parameters, const char* name, std::uint32_t max,
                            std::optional<std::uint32_t> otherwise) {
  const json::value* value = parameters.if_contains(name);
  if (value == nullptr && otherwise) return *otherwise;
  if (value == nullptr || !value->is_int64() || value->get_int64() < 0 || value->get_int64() > max)
    throw CommandFailed(fmt::format("'{}' must be an integer from 0 to {}.", name, max));
  return static_cast<std::uint32_t>(value->get_int64());
}

bool flag_member(const json::object& parameters, const char* name) {
  const json::value* value = parameters.if_contains(name);
  if (value != nullptr && !value->is_bool())
    throw CommandFailed(fmt::format("'{}' must be true or false.", name));
  return value != nullptr && value->get_bool();
}

std::string url_member(const json::object& parameters) {
  std::string url = text_member(parameters, "url");
  if (const auto problem = postgres::problem_with_url(url))
    throw CommandFailed("Invalid URL: " + *problem + '.');
  if (const postgres::Settings settings = postgres::parse_url(url);
      settings.contains("password") || settings.contains("sslpassword"))
    throw CommandFailed(
        "A pool's URL is stored, so it must not contain a password. Put it in each gateway's "
        "~/.pgpass or PGPASSFILE.");
  return url;
}

Outcome or_failure(const std::function<Outcome()>& run) {
  try {
    return run();
  } catch (const CommandFailed& failure) {
    return queue::Error{failure.code, failure.what()};
  } catch (const std::exception& error) {
    return queue::Error{ErrorCode::service_unavailable, error.what()};
  }
}

}  // namespace canopy::routing
