// One connection of the --http listener while it speaks HTTP.
//
// The handler must eventually call respond() or take_connection(), once. The request is valid until
// then. Not thread-safe.
#pragma once

#include "clients/web/transport/response.hpp"
#include "io/http/http_protocol.hpp"

namespace canopy::clients::web {

using net::Connection;

class HttpSession final : public net::HttpProtocol,
                          public std::enable_shared_from_this<HttpSession> {
 public:
  using Handler = std::function<void(const std::shared_ptr<HttpSession>&)>;
  using ListsOrigin = std::function<bool(std::string_view)>;

  HttpSession(std::shared_ptr<Connection> connection, const net::HttpProtocolOptions& options,
              Handler handler, ListsOrigin lists_origin)
      : HttpProtocol(std::move(connection), options),
        handler_(std::move(handler)),
        lists_origin_(std::move(lists_origin)) {}

  // Reports the status of the next response.
  void observe(std::function<void(unsigned status)> observer) { observer_ = std::move(observer); }

  // Keeps the object that will respond alive, until the connection closes or it is replaced.
  void keep(std::shared_ptr<void> responder) { responder_ = std::move(responder); }

  void respond(const Response& response);
  void respond(const Result& result) { respond(to_response(result)); }

  // Writes the head of a response with status 200, whose body the caller streams.
  void begin_stream(std::string_view content_type);
  // Ends HTTP on this connection, which must be open, after a response with this status.
  void take_connection(unsigned status, std::shared_ptr<net::Protocol> successor);

 private:
  void on_request() override { handler_(shared_from_this()); }
  void on_refusal(unsigned status, const std::string& reason) override;
  void add_common_headers(unsigned status);

  const Handler handler_;
  const ListsOrigin lists_origin_;
  std::function<void(unsigned)> observer_;
  std::shared_ptr<void> responder_;
};

}  // namespace canopy::clients::web
