#include "io/http/http_protocol.hpp"

#include <algorithm>
#include <ctime>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "base/text_reader.hpp"
#include "io/clock.hpp"
#include "io/http/http_answer.hpp"
#include "io/http/http_text.hpp"

namespace canopy::net {

namespace {

constexpr std::size_t small_request_bytes = std::size_t{16} << 10;
constexpr std::size_t transfer_bytes_per_second_min = std::size_t{16} << 10;
// May arrive while a released request is being answered.
constexpr std::size_t pipelined_bytes_max = std::size_t{64} << 10;

const std::string& current_http_date() {
  thread_local std::time_t second = 0;
  thread_local std::string date;
  if (const std::time_t now = std::time(nullptr); std::exchange(second, now) != now)
    date = gateway::format_http_date(now);
  return date;
}

}  // namespace

HttpProtocol::HttpProtocol(std::shared_ptr<Connection> connection,
                           const HttpProtocolOptions& options)
    : connection_(std::move(connection)),
      options_(options),
      parser_(options.limits, connection_->is_secure()) {
  enter(Stage::idle, options_.first_idle_max);
}

void HttpProtocol::enter(Stage stage, Duration time_max, std::size_t bytes) {
  stage_ = stage;
  deadline_ = mono_now() + time_max + std::chrono::seconds(bytes / transfer_bytes_per_second_min);
}

void HttpProtocol::on_input() {
  const std::string_view input = connection_->input();
  if (stage_ >= Stage::handling) {
    if (!holds_request_ && input.size() < pipelined_bytes_max) connection_->read();
    return;
  }
  if (input.empty()) return connection_->read();
  const auto status = parser_.parse(input);
  version_ = parser_.version();
  if (status == gateway::HttpParser::Status::more) return wait_for_more();
  if (status == gateway::HttpParser::Status::refused) {
    ++connection_->traffic().malformed;
    return refuse(parser_.refusal().status, parser_.refusal().reason);
  }
  ++connection_->traffic().requests;
  stage_ = Stage::handling;
  deadline_ = never;
  holds_request_ = true;
  head_only_ = request().method == "HEAD";
  keep_alive_ = keep_alive_ && parser_.keep_alive();
  on_request();
}

void HttpProtocol::wait_for_more() {
  if (stage_ == Stage::idle) enter(Stage::head, options_.head_max);
  if (stage_ == Stage::head && parser_.has_head()) {
    enter(Stage::body, options_.transfer_max, parser_.wanted());
    if (parser_.expects_continue()) connection_->write("HTTP/1.1 100 Continue\r\n\r\n");
  }
  const std::size_t held = connection_->input().size();
  const std::size_t size = std::max(parser_.wanted(), held);
  const std::size_t next = std::min(size - held, small_request_bytes);
  if (size <= small_request_bytes ||
      connection_->traffic().input_bytes + next <= options_.arriving_bytes_max)
    return connection_->read();
  ++connection_->traffic().shed;
  refuse(503, "too many requests are arriving: try again");
}

void HttpProtocol::on_tick(MonoTime now) {
  if (now < deadline_) return;
  ++connection_->traffic().timed_out;
  if (stage_ == Stage::idle) return connection_->hang_up();
  if (stage_ != Stage::responding) return refuse(408, "the request did not arrive in time");
  ++connection_->traffic().stalled;
  connection_->close();
}

std::string_view HttpProtocol::refused_origin() const {
  constexpr std::string_view name = "origin:";
  const std::string_view input = connection_->input();
  for (const auto part : std::views::split(input.substr(0, input.find("\r\n\r\n")), '\n')) {
    const std::string_view line(part);
    if (gateway::equal_ignoring_case(line.substr(0, name.size()), name))
      return trim_blanks(line.substr(name.size(), line.find('\r') - name.size()));
  }
  return {};
}

void HttpProtocol::refuse(unsigned status, const std::string& reason) {
  keep_alive_ = head_only_ = false;
  on_refusal(status, reason);
  connection_->consume(connection_->input().size());
}

void HttpProtocol::consume_request() {
  if (!std::exchange(holds_request_, false)) return;
  connection_->consume(parser_.size());
  parser_.next();
}

void HttpProtocol::release_request() {
  consume_request();
  on_input();
}

void HttpProtocol::add_header(std::string_view name, std::string_view value) {
  headers_.append(name).append(": ").append(value).append("\r\n");
}

void HttpProtocol::write_head(unsigned status, std::string_view content_type) {
  if (!content_type.empty()) add_header("Content-Type", content_type);
  add_header("Date", current_http_date());
  fmt::memory_buffer head;
  fmt::format_to(fmt::appender(head), "HTTP/1.1 {} {}\r\n{}\r\n", status,
                 gateway::reason_phrase(status), headers_);
  headers_.clear();
  connection_->write(std::string_view(head.data(), head.size()));
}

void HttpProtocol::respond(unsigned status, std::string_view content_type, std::string_view body) {
  enter(Stage::responding, options_.transfer_max, body.size());
  add_header("Content-Length", fmt::format_int(body.size()).c_str());
  if (!keep_alive_ || version_ < 11) add_header("Connection", keep_alive_ ? "keep-alive" : "close");
  write_head(status, content_type);
  if (!head_only_) connection_->write(body);
  if (!keep_alive_) connection_->finish();
}

void HttpProtocol::on_sent() {
  if (stage_ != Stage::responding || !connection_->is_open()) return;
  if (!keep_alive_) return connection_->finish();
  consume_request();
  enter(Stage::idle, options_.idle_max);
  on_input();
}

void HttpProtocol::switch_to(std::shared_ptr<Protocol> successor) {
  consume_request();
  connection_->switch_to(std::move(successor));
}

bool HttpProtocol::finish_request() {
  keep_alive_ = false;
  return stage_ != Stage::idle;
}

}  // namespace canopy::net
