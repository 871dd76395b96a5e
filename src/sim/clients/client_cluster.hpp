// A cluster whose peers are daemons, with applications that use them through the library's client.
// A peer gets its daemon when the first client connects.
#pragma once

#include "sim/cluster/peer_cluster.hpp"

namespace canopy::net {
class Channel;
}

namespace canopy::sim {

class VirtualClient;
class VirtualLoop;

struct ClientSetup {
  NodeIndex host = no_node;  // a cut affects the client as it does this peer, if there is one
  // The daemons to try, as with --server. Without any, it uses the control socket of its host.
  std::vector<NodeIndex> servers = {};
};

class ClientCluster final : public PeerCluster {
 public:
  explicit ClientCluster(const SimulationConfig& config);
  ~ClientCluster() override;

  // The client starts to connect. It lives as long as the cluster.
  VirtualClient& add_client(const ClientSetup& setup);

  // --- For VirtualClient ---

  void note_client_end(std::size_t client) { history_.clients_ended.emplace(client, now()); }
  void note_client_crash() { history_.client_crashes.push_back(now()); }
  // Calls `connected` on the client's loop, with null if the daemon is not running. While the hosts
  // are cut off from each other, there is no answer. With a `silence_max`, the client is remote.
  using Connected = std::function<void(std::shared_ptr<net::Channel>)>;
  void connect(VirtualLoop& from, NodeIndex to, std::optional<Duration> silence_max,
               const Connected& connected);

 private:
  struct Host;

  std::shared_ptr<interest::Index> make_index(NodeIndex node) override;
  void prepare_departure(NodeIndex node, const std::function<void()>& depart) override;
  void on_process_end(NodeIndex node) override;
  void after_event() override;

  Host& start_daemon(NodeIndex node);

  std::map<NodeIndex, std::unique_ptr<Host>> hosts_;  // of the running peers
  std::vector<Host*> daemons_;                        // those that have one
  // A peer that is being destroyed still completes operations into its loop.
  std::vector<std::shared_ptr<VirtualLoop>> ended_loops_;
  std::vector<std::unique_ptr<VirtualClient>> clients_;
};

}  // namespace canopy::sim
