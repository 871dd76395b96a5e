#include "sim/clients/virtual_daemon.hpp"

#include "clients/control/control_session.hpp"
#include "clients/session/work_recall.hpp"
#include "node/node_core.hpp"
#include "overlay/peer/common/values.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {
namespace {

// As at the --http listener.
constexpr Duration client_silence_max = std::chrono::seconds(45);

PeerInfo self_of(PeerProcess& process) {
  return node::to_peer_info(process.peers()[process.peer().pastry().self()]);
}

}  // namespace

VirtualDaemon::VirtualDaemon(VirtualLoop& loop, PeerProcess& process,
                             std::shared_ptr<node::SharedIndex> index)
    : LocalPeer(loop.make_timer(), std::move(index)),
      loop_(loop),
      process_(process),
      core_(std::make_shared<detail::NodeCore>(loop.context(), static_cast<LocalPeer&>(*this),
                                               self_of(process), process.options())),
      node_(loop.context().get_executor(), core_),
      hub_{node_, timers_, process.options().cluster, process.options().payload_bytes_max},
      server_(std::in_place, loop.context(), hub_, [] {}) {
  // In a daemon, these keep their order among the node's operations.
  process.redirect_posts(std::bind_front(&node::Mailbox::post_always, &core_->mailbox()));
}

VirtualDaemon::~VirtualDaemon() {
  for (const auto& weak : sockets_)
    if (const auto socket = weak.lock()) socket->close();
}

peer::Peer& VirtualDaemon::hosted() { return process_.peer(); }

NodeStatus VirtualDaemon::current_status() {
  const scribe::RingStanding standing = process_.ring_standing();
  NodeStatus status;
  status.self = node_.self();
  status.cluster = hub_.cluster;
  status.state = hosted().state();
  const bool awaits_copies =
      !hosted().scribe().has_caught_up() || hosted().name_sync().is_catching_up();
  if (status.state == canopy::NodeState::active && awaits_copies)
    status.state = canopy::NodeState::joining;
  status.rights_may_be_stale = standing.rights_may_be_stale();
  const MonoTime now = timers_.now();
  in_minority_since_ = status.rights_may_be_stale ? std::min(in_minority_since_, now) : never;
  if (status.rights_may_be_stale)
    status.stale_for = std::chrono::floor<std::chrono::milliseconds>(now - in_minority_since_);
  return status;
}

void VirtualDaemon::accept(const VirtualSocket::Ref& socket, bool is_local) {
  std::erase_if(sockets_, [](const auto& weak) { return weak.expired(); });
  sockets_.push_back(socket);
  const std::weak_ptr session =
      server_->serve(socket, {.rights = clients::Rights::admin, .is_local = is_local});
  if (is_local) return;
  socket->watch(client_silence_max, [session] {
    if (const auto open = session.lock()) open->tick();
  });
}

void VirtualDaemon::drain(std::function<void()> done) {
  const Duration time_max = process_.options().departure_time_max;
  server_->drain(time_max, [this, time_max, done = std::move(done)] {
    clients::recall_work(hub_, time_max, done);
  });
}

void VirtualDaemon::finish() {
  hosted().stop();
  loop_.poll();
  server_.reset();
}

}  // namespace canopy::sim
