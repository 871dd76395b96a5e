#include "sim/clients/client_cluster.hpp"

#include "io/log.hpp"
#include "sim/clients/virtual_client.hpp"
#include "sim/clients/virtual_daemon.hpp"

namespace canopy::sim {

struct ClientCluster::Host {
  std::shared_ptr<node::SharedIndex> index = std::make_shared<node::SharedIndex>();
  std::shared_ptr<VirtualLoop> loop;
  std::optional<VirtualDaemon> daemon;
};

// The history has what matters of the clients' warnings.
ClientCluster::ClientCluster(const SimulationConfig& config) : PeerCluster(config) {
  log::set_handler(log::write_to_standard_error, spdlog::level::err);
}

ClientCluster::~ClientCluster() {
  kill_all();
  clients_.clear();
}

VirtualClient& ClientCluster::add_client(const ClientSetup& setup) {
  return *clients_.emplace_back(std::make_unique<VirtualClient>(*this, clients_.size() + 1, setup));
}

void ClientCluster::connect(VirtualLoop& from, NodeIndex to, std::optional<Duration> silence_max,
                            const Connected& connected) {
  const Duration round_trip = 2 * VirtualSocket::delay(*this, from.host(), to);
  from.after(round_trip, [=, this, &from] {
    if (VirtualSocket::is_cut(*this, from.host(), to)) return;
    if (!process(to)) return connected(nullptr);
    Host& host = start_daemon(to);
    const auto [near, far] = VirtualSocket::pair(from, *host.loop);
    if (silence_max) near->watch(*silence_max);
    host.daemon->accept(far, !silence_max);
    connected(near);
  });
}

ClientCluster::Host& ClientCluster::start_daemon(NodeIndex node) {
  Host& host = *hosts_.at(node);
  if (host.daemon) return host;
  host.loop = std::make_shared<VirtualLoop>(*this, node);
  host.daemon.emplace(*host.loop, *process(node), host.index);
  daemons_.push_back(&host);
  return host;
}

std::shared_ptr<interest::Index> ClientCluster::make_index(NodeIndex node) {
  return (hosts_[node] = std::make_unique<Host>())->index;
}

// The departure may end the process, so it must not start within the daemon's handler.
void ClientCluster::prepare_departure(NodeIndex node, const std::function<void()>& depart) {
  Host& host = *hosts_.at(node);
  if (!host.daemon) return depart();
  host.daemon->drain([this, node, depart] {
    after({}, [this, node, depart] {
      if (is_stopping(node)) depart();
    });
  });
}

void ClientCluster::on_process_end(NodeIndex node) {
  const std::unique_ptr<Host> host = std::move(hosts_.extract(node).mapped());
  if (!host->daemon) return;
  std::erase(daemons_, host.get());
  ended_loops_.push_back(host->loop);
  if (is_stopping(node)) host->daemon->finish();
}

// Processes reach each other only through tasks, so one pass leaves no handler ready.
void ClientCluster::after_event() {
  ended_loops_.clear();
  for (Host* host : daemons_)
    if (simulation().state(host->loop->host()) == NodeState::running) host->loop->poll();
  for (const auto& client : clients_) client->poll();
}

}  // namespace canopy::sim
