// A whole peer on a virtual node: the simulator's counterpart of node::Overlay.
#pragma once

#include <map>
#include <set>

#include "overlay/peer/peer.hpp"
#include "sim/engine/virtual_node.hpp"

namespace canopy::sim {

class MemoryLogs;

// `done` runs within the peer's call, so it must not call the peer.
template <class... Results, class Done>
std::shared_ptr<Promise<Results...>> promise_to(Done done) {
  struct Callback final : Promise<Results...> {
    explicit Callback(Done given) : call(std::move(given)) {}
    void finish(boost::system::error_code error, Results... results) override {
      call(error, std::move(results)...);
    }
    Done call;
  };
  return std::make_shared<Callback>(std::move(done));
}

// The wall clock of every simulated host.
WallTime wall_time_at(MonoTime now);

// What a daemon keeps in its data directory, apart from the groups' states.
struct PeerDisk {
  std::vector<std::string> names;
  // The lasting neighbours that the peer has had, until they are replaced or forgotten.
  std::set<Id> neighbours;
  // The peers that are not running. Their hosts count as answering without them.
  std::set<Id> ended;
};

class PeerProcess final : public Process, public peer::Host {
 public:
  // `ended` is called when the process ends, while peer() can still be inspected. The disk must
  // outlive the process.
  PeerProcess(VirtualNode& node, PeerRef self, const scribe::OverlayConfig& config,
              NodeOptions options, PeerDisk& disk, const std::shared_ptr<interest::Index>& index,
              std::function<void()> ended);
  ~PeerProcess() override;

  peer::Peer& peer() { return peer_; }
  const NodeOptions& options() const { return options_; }
  // From now on, what subscriptions post to the peer goes there.
  void redirect_posts(std::function<void(std::function<void()>&&)> post) {
    handle_->post_always = std::move(post);
  }
  // Makes this peer a gateway. The logs must outlive it.
  void store_logs(MemoryLogs& logs);

  // Process
  scribe::OverlayPeer& overlay() override { return peer_.overlay(); }
  void receive(PeerRef from, wire::Message&& message) override {
    peer_.receive(from, std::move(message));
  }
  void tick() override;
  void unreachable(PeerRef other) override { peer_.unreachable(other); }
  void depart() override;
  bool departed() override;

  // peer::Host
  MonoTime now() const override { return node_.now(); }
  WallTime wall_now() const override { return wall_time_at(now()); }
  Random& random() override { return node_.random(); }
  PeerTable& peers() override { return node_.peers(); }
  void send(PeerRef to, wire::Message message) override;
  std::size_t backlog(PeerRef to) override { return node_.backlog(to); }
  std::size_t group_backlog(PeerRef to, const Id& group) override {
    return node_.group_backlog(to, group);
  }
  wire::LinkStatus link_status(PeerRef to) override { return node_.link_status(to); }
  wire::LinkProgress link_progress(PeerRef to) override { return node_.link_progress(to); }
  void wake_at(MonoTime deadline) override;
  void after(Duration delay, std::function<void()> task) override;
  std::shared_ptr<const peer::HostHandle> handle() override { return handle_; }
  std::shared_ptr<detail::SubscriptionState> make_queue(GroupName group,
                                                        const JoinOptions& options) override;
  void keep_names(const std::vector<std::string>& chunks, bool replaces) override;
  scribe::RingStanding ring_standing() override;
  void keep_state(const wire::GroupState& state) override;
  void forget_state(const Id& group) override;

 private:
  void maintain(const MemoryLogs& logs);

  VirtualNode& node_;
  const NodeOptions options_;
  PeerDisk& disk_;
  const std::function<void()> ended_;
  const std::shared_ptr<peer::HostHandle> handle_;
  bool alive_ = true;
  bool has_met_majority_ = false;
  MonoTime tick_at_ = never;
  std::multimap<MonoTime, std::function<void()>> tasks_;
  peer::Peer peer_;
};

}  // namespace canopy::sim
