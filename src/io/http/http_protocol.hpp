// HTTP/1.1 on one connection: parses a request, lets a subclass answer it, and continues with the
// next one once the response has been sent. Bounded in time and memory. Not thread-safe.
#pragma once

#include "io/http/connection.hpp"
#include "io/http/http_parser.hpp"

namespace canopy::net {

struct HttpProtocolOptions {
  gateway::HttpLimits limits;
  // Of the requests that are still arriving on all connections. Small ones are exempt.
  std::size_t arriving_bytes_max = std::size_t{256} << 20;
  std::chrono::seconds first_idle_max{90};  // before the first request
  std::chrono::seconds idle_max{90};        // between requests
  std::chrono::seconds head_max{10};
  // A body may take this long in either direction, and a second more for each 16 KiB.
  std::chrono::seconds transfer_max{30};
};

class HttpProtocol : public Protocol {
 public:
  // The options must outlive the connection.
  HttpProtocol(std::shared_ptr<Connection> connection, const HttpProtocolOptions& options);

  // Valid from on_request() until the response has been sent or the request is released.
  const gateway::Request& request() const noexcept { return parser_.request(); }
  bool supports_chunks() const noexcept { return version_ >= 11; }
  const std::shared_ptr<Connection>& connection() const noexcept { return connection_; }

  // Adds a header to the next response. The value must not contain a line break.
  void add_header(std::string_view name, std::string_view value);

 protected:
  // Must lead to one call of respond() or switch_to(), at once or later.
  virtual void on_request() = 0;
  // Must respond or end the connection. The status is 408 after a timeout, 503 if there is no room,
  // and otherwise the parser's.
  virtual void on_refusal(unsigned status, const std::string& reason) = 0;

  // During on_refusal(): the Origin header, if it is among the bytes that have arrived.
  std::string_view refused_origin() const;
  // Frees the request and keeps reading, so that a client that disconnects is noticed.
  void release_request();
  void add_header_lines(std::string_view lines) { headers_ += lines; }
  void respond(unsigned status, std::string_view content_type, std::string_view body);
  // Writes the head of a response whose body the caller streams.
  void write_head(unsigned status, std::string_view content_type);
  // Ends HTTP on this connection, which must be open.
  void switch_to(std::shared_ptr<Protocol> successor);
  // Ends the connection after the current request. Returns false if there is none.
  bool finish_request();

  void on_sent() override;
  bool on_end_of_input() override { return stage_ >= Stage::handling; }

 private:
  enum class Stage : std::uint8_t { idle, head, body, handling, responding };

  void on_input() override;
  void on_tick(MonoTime now) override;
  void wait_for_more();
  void refuse(unsigned status, const std::string& reason);
  void enter(Stage stage, Duration time_max, std::size_t bytes = 0);
  void consume_request();

  const std::shared_ptr<Connection> connection_;
  const HttpProtocolOptions& options_;
  gateway::HttpParser parser_;
  std::string headers_;
  Stage stage_ = Stage::idle;
  MonoTime deadline_ = never;
  int version_ = 11;
  bool holds_request_ = false;
  bool head_only_ = false;
  bool keep_alive_ = true;
};

}  // namespace canopy::net
