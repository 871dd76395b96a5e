// What all clients of a daemon share, whatever their protocol. Used on the node's executor only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include <boost/json/object.hpp>

#include <canopy/node.hpp>

#include "base/certificate_term.hpp"
#include "clients/session/group_access.hpp"
#include "clients/session/queues.hpp"
#include "clients/session/transfer_board.hpp"

namespace canopy::node {
class ControlServer;
}

namespace canopy::clients {

// A listener's account of its connected clients.
class ClientDirectory {
 public:
  virtual ~ClientDirectory() = default;
  virtual boost::json::object describe(std::size_t clients_max) const = 0;
  virtual std::vector<Counter> counters() = 0;
};

class Session;
using ListedSessions = std::map<std::uint64_t, const Session*>;  // by the client's id

struct Hub {
  Node& node;
  node::TimerQueue& timers;  // on the node's executor, and the sessions' only clock
  const std::string cluster;
  const std::size_t payload_bytes_max;
  std::shared_ptr<Queues> queues = {};     // null without a gateway, and once it closes
  ClientDirectory* nats = nullptr;         // null without --nats
  node::ControlServer* control = nullptr;  // null once it closes
  // The terms of the listeners' certificates, by the name of their option.
  std::map<std::string, std::function<CertificateTerm()>> certificates = {};
  // The counters of the control socket and of --http, by the name of their option.
  std::map<std::string, std::function<std::vector<Counter>()>> counters = {};
  std::vector<std::string> reload_problems = {};              // of the last reload
  std::function<std::set<std::string>()> changed_files = {};  // that await a reload
  // Warnings about how the daemon is set up. Their checks are not in node::check_names, so the
  // metrics leave them out and they raise no alert.
  std::function<std::vector<Finding>()> setup_findings = {};
  bool stopping = false;
  GroupAccess access{node, timers};
  TransferBoard transfers = {};
  // The repeated actions that admin_log.hpp has already logged.
  struct RecentActions {
    std::set<std::string> keys;
    MonoTime expires;
  } recent_actions = {};
  std::uint64_t last_client_id = 0;  // of all protocols
  // See Session::list_as(). It is shared, because a session may be destroyed after the hub.
  const std::shared_ptr<ListedSessions> sessions = std::make_shared<ListedSessions>();
};

}  // namespace canopy::clients
