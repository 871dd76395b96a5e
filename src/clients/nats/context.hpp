// What the connections of the --nats listener share. Used on the node's executor only.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "base/text/counter_info.hpp"
#include "clients/nats/handshake.hpp"
#include "clients/nats/job_budget.hpp"
#include "clients/nats/long_outage.hpp"
#include "clients/nats/native_responders.hpp"
#include "clients/nats/nats_settings.hpp"
#include "clients/session/session.hpp"
#include "io/log_limit.hpp"

namespace canopy::clients::nats {

class ClientConnection;

#define CANOPY_NATS_COUNTERS(COUNTER)                                                              \
  COUNTER(published, {"nats.messages_published", "Messages from NATS clients."})                   \
  COUNTER(                                                                                         \
      publishes_failed,                                                                            \
      {"nats.publishes_failed", "Messages from NATS clients that were not acknowledged.",          \
       warns("loss", "messages from NATS clients could not be published",                          \
             "The log gives the reason. NATS clients are not always told of such a failure.")})    \
  COUNTER(delivered, {"nats.messages_delivered", "Messages to NATS clients."})                     \
  COUNTER(lost, {"nats.messages_lost",                                                             \
                 "Messages that subscriptions of NATS clients are known to have missed.",          \
                 warns("loss", "subscriptions of NATS clients missed messages",                    \
                       "Speed up slow clients, and look for failed peers in the log.")})           \
  COUNTER(unknown_losses,                                                                          \
          {"nats.unknown_losses",                                                                  \
           "Times that a NATS client may have missed messages of unknown number.",                 \
           warns("loss", "NATS clients may have missed messages", remedies::path)})                \
  COUNTER(no_responders,                                                                           \
          {"nats.no_responders", "Requests of NATS clients that no subscriber matched."})          \
  COUNTER(denied,                                                                                  \
          {"nats.denied", "Publishes and subscriptions that a NATS client had no right to."})      \
  COUNTER(unauthorized, {"nats.unauthorized", "NATS clients without a valid token."})              \
  COUNTER(subscriptions_refused,                                                                   \
          {"nats.subscriptions_refused", "Subscriptions refused by --limit-nats-subscriptions.",   \
           warns("limit", "subscriptions of NATS clients were refused",                            \
                 "Raise --limit-nats-subscriptions, or use more connections.")})                   \
  COUNTER(slow_clients, {"nats.slow_clients", "NATS clients disconnected for reading too slowly.", \
                         warns("loss", "NATS clients were disconnected for reading too slowly",    \
                               "Speed up the clients, or share their work in a queue group.")})

struct Counts {
  CANOPY_NATS_COUNTERS(CANOPY_COUNTER_FIELD)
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
  LongOutage long_outage = {};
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
