// An application that uses daemons through the library's real client, which reconnects, resumes,
// publishes again and hands work back by itself. ClientCluster owns it.
#pragma once

#include "sim/clients/client_cluster.hpp"
#include "sim/clients/client_subscriber.hpp"

namespace canopy::client {
class Client;
}

namespace canopy::sim {

class VirtualClient {
 public:
  VirtualClient(ClientCluster& cluster, std::size_t number, const ClientSetup& setup);
  ~VirtualClient();

  // Whether a daemon serves it now.
  bool is_online() const;
  // It has stopped, has been killed, or has found no daemon at its start.
  bool has_ended() const;
  // The latest that has served it.
  NodeIndex daemon() const { return daemon_; }
  // How often it has gone online.
  std::uint64_t connections() const;
  // That of stop(), once it is known.
  std::optional<boost::system::error_code> stop_outcome() const { return stop_outcome_; }

  // The others need a client that has been online, and has not ended.
  client::Client& library() { return *library_; }
  ClientSubscriber& subscribe(const std::string& name, const SubscriberSetup& setup = {});
  // As PeerCluster::send(). Each publish has an id, by which a log recognises a repetition.
  void send(const std::vector<std::string>& names, SendSetup setup = {});
  void stop();
  // Its process ends, which closes the connection.
  void kill();

  // Runs the handlers that are ready.
  void poll();

 private:
  friend class ClientSubscriber;

  ClientCluster& cluster_;
  const std::size_t number_;
  const ClientSetup setup_;
  NodeIndex daemon_;
  std::shared_ptr<VirtualLoop> loop_;
  std::unique_ptr<client::Client> library_;  // null once it has been killed
  std::vector<std::unique_ptr<ClientSubscriber>> subscribers_;
  std::optional<boost::system::error_code> stop_outcome_;
};

}  // namespace canopy::sim
