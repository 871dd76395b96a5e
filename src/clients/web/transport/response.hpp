// HTTP responses, and the JSON results that the HTTP API and the WebSocket protocol share.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include <boost/json/object.hpp>
#include <boost/system/error_code.hpp>

namespace canopy::web {

namespace json = boost::json;
using boost::system::error_code;

struct Result {
  json::object body;
  unsigned status = 200;

  bool ok() const noexcept { return status == 200; }
};
using ResultHandler = std::function<void(Result)>;

// Returns {"error": code, "message": message}. The message may quote any bytes.
Result failure(unsigned status, std::string_view code, std::string_view message);
// Translates a canopy::errc.
Result failure(error_code error);

struct Response {
  unsigned status = 200;
  std::string_view content_type;
  std::string body;
};

Response to_response(const Result& result);

// The status line and the headers that every response has, without the final empty line.
std::string response_head(unsigned status, std::string_view content_type);

}  // namespace canopy::web
