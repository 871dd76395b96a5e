#include "clients/web/transport/http_session.hpp"

#include <utility>

#include <boost/asio/post.hpp>

#include "io/clock.hpp"

namespace canopy::web {
namespace {

constexpr auto request_timeout = std::chrono::seconds(30);
constexpr auto keep_alive_timeout = std::chrono::seconds(120);
constexpr std::size_t all_requests_bytes_max = std::size_t{256} << 20;
constexpr std::size_t small_request_bytes = std::size_t{16} << 10;  // exempt from that limit

}  // namespace

HttpSession::HttpSession(std::shared_ptr<Connection> connection, std::size_t body_bytes_max,
                         Traffic& traffic, Handler handler)
    : connection_(std::move(connection)),
      traffic_(traffic),
      handler_(std::move(handler)),
      parser_({.body_bytes_max = body_bytes_max, .body_option = "--limit-http-request"}),
      deadline_(net::mono_now() + request_timeout) {}

void HttpSession::on_input() {
  if (!connection_->is_open()) return;
  if (connection_->congested())
    return connection_->when_writable([self = shared_from_this()] { self->on_input(); });
  if (connection_->input().empty()) return connection_->read();
  switch (parser_.parse(connection_->input())) {
    case gateway::HttpParser::Status::more: return wait_for_more();
    case gateway::HttpParser::Status::complete:
      deadline_ = never;
      return handler_(shared_from_this());
    case gateway::HttpParser::Status::refused: break;
  }
  ++traffic_.malformed;
  const unsigned status = parser_.refusal().status;
  refuse(status, status == 413 || status == 431 ? "too_large" : "invalid_request",
         parser_.refusal().reason);
}

void HttpSession::wait_for_more() {
  if (traffic_.input_bytes > all_requests_bytes_max &&
      connection_->input().size() > small_request_bytes)
    return refuse(503, "overloaded", "the requests in progress exceed the limit of 256 MiB");
  if (!std::exchange(receiving_, true)) deadline_ = net::mono_now() + request_timeout;
  if (parser_.has_head() && parser_.expects_continue() && !std::exchange(continued_, true))
    connection_->write("HTTP/1.1 100 Continue\r\n\r\n");
  connection_->read();
}

void HttpSession::on_tick(MonoTime now) {
  if (now < deadline_ || connection_->unsent() != 0) return;
  if (!receiving_) return connection_->finish();
  refuse(408, "timed_out", "the request did not arrive within the limit of 30 seconds");
}

void HttpSession::refuse(unsigned status, std::string_view code, std::string_view reason) {
  refused_ = true;
  respond(failure(status, code, reason));
  connection_->consume(connection_->input().size());
}

void HttpSession::add_header(std::string_view name, std::string_view value) {
  headers_.append(name).append(": ").append(value).append("\r\n");
}

void HttpSession::write_head(unsigned status, std::string_view content_type) {
  connection_->write(response_head(status, content_type) + std::exchange(headers_, {}) + "\r\n");
}

void HttpSession::respond(const Response& response) {
  if (observer_) std::exchange(observer_, nullptr)(response.status);
  const bool keep_alive = !refused_ && parser_.keep_alive() && parser_.version() >= 11;
  add_header("Content-Length", std::to_string(response.body.size()));
  if (!keep_alive) add_header("Connection", "close");
  write_head(response.status, response.content_type);
  if (request().method != "HEAD") connection_->write(response.body);
  if (!keep_alive) return connection_->finish();
  boost::asio::post(connection_->executor(), [self = shared_from_this()] {
    self->connection_->consume(self->parser_.size());
    self->parser_.next();
    self->receiving_ = self->continued_ = false;
    self->deadline_ = net::mono_now() + keep_alive_timeout;
    self->on_input();
  });
}

void HttpSession::take_connection(unsigned status, std::shared_ptr<Protocol> successor) {
  if (observer_) std::exchange(observer_, nullptr)(status);
  connection_->consume(parser_.size());
  connection_->switch_to(std::move(successor));
}

}  // namespace canopy::web
