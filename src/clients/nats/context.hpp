// What the connections of the --nats listener share. Used on the node's executor only.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "clients/nats/handshake.hpp"
#include "clients/nats/job_budget.hpp"
#include "clients/nats/native_responders.hpp"
#include "clients/nats/nats_settings.hpp"
#include "clients/session/session.hpp"
#include "io/log_limit.hpp"

namespace canopy::clients::nats {

class ClientConnection;

// The metric table describes them.
struct Counts {
  std::uint64_t published = 0;
  std::uint64_t publishes_failed = 0;
  std::uint64_t delivered = 0;
  std::uint64_t lost = 0;
  std::uint64_t unknown_losses = 0;
  std::uint64_t no_responders = 0;
  std::uint64_t denied = 0;
  std::uint64_t unauthorized = 0;
  std::uint64_t subscriptions_refused = 0;
  std::uint64_t slow_clients = 0;
};

struct Context {
  Hub& hub;
  const Settings settings;
  Tokens tokens;
  std::string instance = {};  // names this run of this daemon
  ServerInfo info = {};
  bool ready = false;                                       // the node can publish and subscribe
  std::map<std::uint64_t, ClientConnection*> clients = {};  // by id, until they are closed
  std::map<std::uint64_t, std::shared_ptr<ClientConnection>> closed_but_publishing = {};
  // Disconnected in a shutdown, with the time. Their queue subscriptions still collect work.
  std::deque<std::pair<MonoTime, std::shared_ptr<ClientConnection>>> holding_work = {};
  std::size_t unacknowledged_bytes = 0;                   // of all clients' publishes
  std::vector<std::function<void()>> awaiting_room = {};  // called when that has fallen
  JobBudget jobs = {};
  NativeResponders native_responders = {};
  Counts counts = {};
  net::LogLimit log_limit = {};

  // Reused for each delivery.
  std::string address = {};
  std::string output = {};
  std::string header_block = {};
  Headers headers = {};
};

}  // namespace canopy::clients::nats
