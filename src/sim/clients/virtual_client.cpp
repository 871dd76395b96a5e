#include "sim/clients/virtual_client.hpp"

#include <boost/asio/post.hpp>

#include "node/client/client.hpp"
#include "sim/clients/virtual_loop.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {
namespace {

// A daemon's address is the number of its node.
NodeIndex node_at(const client::DaemonAddress& address) {
  return static_cast<NodeIndex>(std::stoul(address.name));
}

std::vector<client::DaemonAddress> daemons_of(ClientCluster& cluster, VirtualLoop& loop,
                                              const ClientSetup& setup) {
  const auto connect = [&cluster, &loop](const client::DaemonAddress& address,
                                         const ClientCluster::Connected& connected) {
    const auto silence_max = address.server.transform(
        [](const client::ServerAddress& server) { return server.silence_timeout; });
    cluster.connect(loop, node_at(address), silence_max, connected);
  };
  if (setup.servers.empty()) return {{.name = std::to_string(setup.host), .connect = connect}};
  std::vector<client::DaemonAddress> daemons;
  daemons.reserve(setup.servers.size());
  for (const NodeIndex server : setup.servers)
    daemons.push_back(
        {.name = std::to_string(server), .server = client::ServerAddress(), .connect = connect});
  return daemons;
}

// A subscription may outlive the loop.
std::shared_ptr<const peer::HostHandle> host_on(VirtualLoop& loop) {
  const auto post = [weak = loop.weak_from_this()](std::function<void()>&& task) {
    if (const auto running = weak.lock()) boost::asio::post(running->context(), std::move(task));
  };
  return std::make_shared<peer::HostHandle>(peer::HostHandle{post, {}});
}

}  // namespace

VirtualClient::VirtualClient(ClientCluster& cluster, std::size_t number, const ClientSetup& setup)
    : cluster_(cluster),
      number_(number),
      setup_(setup),
      daemon_(setup.servers.empty() ? setup.host : setup.servers.front()),
      loop_(std::make_shared<VirtualLoop>(cluster, setup.host)) {
  // It hears of each new connection.
  const auto connected = [this](std::size_t /*payload_limit*/) {
    daemon_ = node_at(library_->uplink().connection().address());
  };
  library_ = std::make_unique<client::Client>(
      loop_->context(), loop_->make_timer(), NodeOptions{.name = "client"},
      daemons_of(cluster, *loop_, setup), host_on(*loop_), loop_->context().get_executor(),
      client::Client::Hooks{.limit_payload = connected});
  library_->start(promise_to<>([](boost::system::error_code) {}));
}

VirtualClient::~VirtualClient() { kill(); }

bool VirtualClient::is_online() const {
  return library_ && library_->state() == canopy::NodeState::active;
}

bool VirtualClient::has_ended() const {
  return !library_ || library_->state() > canopy::NodeState::active;
}

std::uint64_t VirtualClient::connections() const { return library_->uplink().connections(); }

ClientSubscriber& VirtualClient::subscribe(const std::string& name, const SubscriberSetup& setup) {
  return *subscribers_.emplace_back(std::make_unique<ClientSubscriber>(*this, name, setup));
}

void VirtualClient::send(const std::vector<std::string>& names, SendSetup setup) {
  setup.client = number_;
  const auto node = [this] { return daemon_; };
  if (setup.kind >= SendKind::request) {
    for (const std::string& name : names) {
      const auto [group, payload, options, done] = cluster_.record_request(node, name, setup);
      library_->request(group, payload, options, std::make_shared<wire::MessageId>(), done);
    }
    return;
  }
  const std::size_t first = cluster_.history().sent.size();
  const auto [group, options, batch, named, done] = cluster_.record_batch(node, names, setup);
  client::Publication terms{.group = group, .options = options, .done = done, .named = named};
  terms.to_one = setup.kind == SendKind::to_one;
  terms.wait_for_member = terms.to_one && setup.waits;
  for (std::size_t index = 0; index < names.size() && !terms.to_one; ++index)
    terms.ids.push_back(std::to_string(first + index));
  library_->publish(std::move(terms), batch);
}

void VirtualClient::stop() {
  if (!library_) return;
  cluster_.note_client_end(number_);
  for (const auto& subscriber : subscribers_) subscriber->note_stop();
  library_->stop(promise_to<>([this](boost::system::error_code error) { stop_outcome_ = error; }));
}

// Closing the client sends nothing, and the loop never runs again.
void VirtualClient::kill() {
  if (!library_) return;
  cluster_.note_client_end(number_);
  cluster_.note_client_crash();
  for (const auto& subscriber : subscribers_) subscriber->note_crash();
  library_.reset();
}

void VirtualClient::poll() {
  if (!library_ || !loop_->poll() || library_->uplink().is_online()) return;
  for (const auto& subscriber : subscribers_) subscriber->note_absence();
}

}  // namespace canopy::sim
