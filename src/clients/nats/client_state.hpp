// What the parts of one NATS client's connection share. Used on the node's executor only.
#pragma once

#include "clients/nats/subscriber_set.hpp"

namespace canopy::clients::nats {

struct ClientState {
  Context& context;
  const std::shared_ptr<net::Connection> connection;
  SubscriberSet::Owner& owner;
  std::weak_ptr<void> lifetime = {};  // of the owner, once the connection is open
  const std::uint64_t id = ++context.hub.last_client_id;
  ConnectOptions options = {};
  Session session{context.hub,
                  context.tokens.identify(""),
                  {.subscriptions_max = SIZE_MAX, .freshness = Freshness::recent, .in_order = true},
                  ClientProtocol::nats};
  SubscriberSet subscribers{context, *connection, session, options, owner, id};

  // A pointer to a part of the owner, which keeps all of it alive.
  template <class Part>
  std::shared_ptr<Part> share(Part* part) const {
    return {std::shared_ptr<void>(lifetime), part};
  }

  void write(std::string_view text) const { connection->write(text); }
  void acknowledge() const;
  void send_error(std::string_view text) const;
  void deny(std::string_view action, std::string_view subject, std::string_view queue = {}) const;
  // Counts and logs a failed publish.
  void note_failure(error_code error, const PublishResult& result = {});
};

}  // namespace canopy::clients::nats
