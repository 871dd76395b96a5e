// What the publishers and subscribers of the HTTP listener share. Used on the node's executor only.
#pragma once

#include "clients/session/session.hpp"
#include "clients/web/pubsub/run_encoder.hpp"
#include "io/http/connection.hpp"

namespace canopy::clients::web {

inline constexpr auto heartbeat_interval = std::chrono::seconds(15);

struct StreamCounts {
  std::uint64_t event_streams = 0;  // open now
  std::uint64_t websockets = 0;     // open now
  std::uint64_t refused = 0;
  std::uint64_t published = 0;
  std::uint64_t delivered = 0;
};

struct WebContext {
  Hub& hub;
  const std::size_t request_bytes_max;
  Tokens tokens;
  StreamCounts counts = {};
  RunEncoder encoder{hub.cluster};
};

class ConnectionSink : public Sink {
 public:
  ConnectionSink(WebContext& context, std::shared_ptr<net::Connection> connection)
      : context_(context), connection_(std::move(connection)) {}

  bool is_open() const override { return connection_->is_open(); }
  bool congested() const override { return connection_->congested(); }
  void when_writable(std::function<void()> resume) override {
    connection_->when_writable(std::move(resume));
  }

 protected:
  WebContext& context_;
  const std::shared_ptr<net::Connection> connection_;
};

}  // namespace canopy::clients::web
