#include "clients/web/transport/http_session.hpp"

#include <utility>

namespace canopy::clients::web {

void HttpSession::on_refusal(unsigned status, const std::string& reason) {
  const char* code = "invalid_request";
  if (status == 408) code = "timed_out";
  if (status == 413 || status == 431) code = "too_large";
  if (status == 503) code = "overloaded";
  if (const std::string_view origin = refused_origin(); lists_origin_(origin))
    add_header("Access-Control-Allow-Origin", origin);
  respond(failure(status, code, reason));
}

void HttpSession::add_common_headers(unsigned status) {
  add_header_lines("Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
  if (status == 401) add_header("WWW-Authenticate", "Bearer realm=\"canopy\"");
}

void HttpSession::respond(const Response& response) {
  if (observer_) std::exchange(observer_, nullptr)(response.status);
  add_common_headers(response.status);
  if ((response.status == 429 || response.status == 503) && !response.permanent)
    add_header("Retry-After", "1");
  HttpProtocol::respond(response.status, response.content_type, response.body);
}

void HttpSession::begin_stream(std::string_view content_type) {
  add_common_headers(200);
  write_head(200, content_type);
}

void HttpSession::take_connection(unsigned status, std::shared_ptr<net::Protocol> successor) {
  if (observer_) std::exchange(observer_, nullptr)(status);
  switch_to(std::move(successor));
}

}  // namespace canopy::clients::web
