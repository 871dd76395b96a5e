// HTTP/1.1 on one connection: parses one request at a time and writes its response.
//
// The handler must eventually call respond() or take_connection(), once. The request is valid until
// then. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "clients/web/transport/response.hpp"
#include "io/http/connection.hpp"
#include "io/http/http_parser.hpp"

namespace canopy::web {

class HttpSession final : public Protocol, public std::enable_shared_from_this<HttpSession> {
 public:
  using Handler = std::function<void(const std::shared_ptr<HttpSession>&)>;

  HttpSession(std::shared_ptr<Connection> connection, std::size_t body_bytes_max, Traffic& traffic,
              Handler handler);

  const gateway::Request& request() const noexcept { return parser_.request(); }
  bool supports_chunks() const noexcept { return parser_.version() >= 11; }
  const std::shared_ptr<Connection>& connection() const noexcept { return connection_; }

  // Adds a header to the next response. The value must not contain a line break.
  void add_header(std::string_view name, std::string_view value);
  // Reports the status of the next response.
  void observe(std::function<void(unsigned status)> observer) { observer_ = std::move(observer); }

  // Keeps the object that will respond alive, until the connection closes or it is replaced.
  void keep(std::shared_ptr<void> responder) { responder_ = std::move(responder); }

  void respond(const Response& response);
  void respond(const Result& result) { respond(to_response(result)); }

  // Writes the head of a response whose body the caller streams.
  void write_head(unsigned status, std::string_view content_type);
  // Ends HTTP on this connection, which must be open, after a response with this status.
  void take_connection(unsigned status, std::shared_ptr<Protocol> successor);

 private:
  void on_input() override;
  void on_tick(MonoTime now) override;
  void wait_for_more();
  void refuse(unsigned status, std::string_view code, std::string_view reason);

  const std::shared_ptr<Connection> connection_;
  Traffic& traffic_;
  const Handler handler_;
  gateway::HttpParser parser_;
  std::string headers_;
  std::function<void(unsigned)> observer_;
  std::shared_ptr<void> responder_;
  MonoTime deadline_;
  bool receiving_ = false;  // a part of a request has arrived
  bool continued_ = false;
  bool refused_ = false;
};

}  // namespace canopy::web
