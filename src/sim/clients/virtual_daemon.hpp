// The part of a daemon that serves clients, on a simulated peer: the real Node, sessions and
// control server. It ends with the peer's process.
#pragma once

#include "clients/control/control_server.hpp"
#include "node/local_peer.hpp"
#include "sim/clients/virtual_socket.hpp"

namespace canopy::sim {

class VirtualDaemon final : private node::LocalPeer {
 public:
  // `index` is that of the process. The loop must outlive the process.
  VirtualDaemon(VirtualLoop& loop, PeerProcess& process, std::shared_ptr<node::SharedIndex> index);
  // As in a crash, its clients get nothing further.
  ~VirtualDaemon();

  // A local client has the daemon's rights, and a remote one those of an admin token.
  void accept(const VirtualSocket::Ref& socket, bool is_local);
  // Winds down its clients' publishes and work, as canopyd does before its peer leaves the ring.
  void drain(std::function<void()> done);
  // The peer has left the ring. The clients get their last answers.
  void finish();

 private:
  peer::Peer& hosted() override;
  NodeStatus current_status() override;

  VirtualLoop& loop_;
  PeerProcess& process_;
  const std::shared_ptr<detail::NodeCore> core_;
  Node node_;
  clients::Hub hub_;
  std::optional<node::ControlServer> server_;
  std::vector<std::weak_ptr<VirtualSocket>> sockets_;
  MonoTime in_minority_since_ = never;  // as far as current_status() has seen
};

}  // namespace canopy::sim
