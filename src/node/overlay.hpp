// The overlay of a node: a peer::Peer with real sockets and the boot
// clock, and everything that lives on its thread beside it.
//
// One event loop's thread calls all of it, but for constructor and destructor,
// which run while the loop does not. The loop, the peer's mailbox and the
// hooks' owner must outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/system/error_code.hpp>

#include <canopy/inspect.hpp>
#include <canopy/options.hpp>

#include "base/peer.hpp"
#include "base/random.hpp"
#include "base/uuid.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "io/mailbox.hpp"
#include "io/operation.hpp"
#include "io/timer_queue.hpp"
#include "node/bootstrap/bootstrap.hpp"
#include "node/bootstrap/name_guard.hpp"
#include "node/bootstrap/neighbor_watch.hpp"
#include "node/census_taker.hpp"
#include "node/client/shared_queue.hpp"
#include "node/diagnostics/doctor.hpp"
#include "node/diagnostics/monitor.hpp"
#include "node/disk/cluster_record.hpp"
#include "node/disk/group_record.hpp"
#include "node/disk/name_file.hpp"
#include "node/disk/peer_record.hpp"
#include "node/health_queries.hpp"
#include "node/inspector.hpp"
#include "node/links/links.hpp"
#include "node/local_peer.hpp"
#include "node/peer_tls.hpp"
#include "node/subscriber_survey.hpp"
#include "node/traffic_survey.hpp"
#include "overlay/peer/peer.hpp"

namespace canopy::node {

struct OverlayHooks {
  // These put something on disk, if there is a data directory, then call `kept` on the
  // overlay's thread: the cluster's UUID, definitions of groups, peers to remember, a catalog.
  ClusterRecord::Keep keep_cluster;
  GroupRecord::Keep keep_groups;
  PeerRecord::Keep keep_peers;
  peer::CatalogStore::Write keep_catalog;
  std::function<void(std::function<boost::system::error_code(const NameFile&)> write,
                     std::function<void(boost::system::error_code)> kept)>
      keep_names;
  // The node ends of itself; why, in words for people.
  std::function<void(const std::string& text)> failed;
  // The node has taken settings from its seed.
  std::function<void(const NodeOptions&)> reconfigured;
  // Another peer has tried to connect to the advertised address.
  std::function<void(bool succeeded)> dialled;
};

class Overlay final : public LocalPeer,
                      private peer::Host,
                      private net::LinkEvents,
                      private BootstrapHost {
 public:
  // `hello` is what the peer says of itself; its descriptor lacks addresses.
  // Listens; throws StartError.
  Overlay(boost::asio::io_context& loop, const NodeOptions& options, wire::Hello hello,
          std::shared_ptr<Mailbox> mailbox, boost::asio::any_io_executor executor,
          OverlayHooks hooks);
  ~Overlay() { peer_.stop(); }
  Overlay(const Overlay&) = delete;
  Overlay& operator=(const Overlay&) = delete;

  // Call it before restore().
  void restore_names(const NameFile& file);
  // What the disk had of groups, before start().
  void restore(const std::vector<wire::GroupState>& states,
               std::vector<durable::CatalogCopy> catalogs);
  // The disk tells of an earlier life in the ring, and of peers from then; before start().
  void returned(const KnownPeers& peers);
  // While this is set, start() waits before it joins the ring.
  void hold_start(bool held);

  const PeerDescriptor& self() const { return peers_[self_]; }
  FoundingStep first_step() const noexcept { return bootstrap_.first_step(); }
  const Endpoint& bound() const noexcept { return bound_; }
  PeerTls& tls() noexcept { return tls_; }
  peer::NameSync& name_sync() noexcept { return peer_.name_sync(); }

  // Best-effort messages between gateways. The receiver is called on the overlay's thread.
  using GatewayReceiver = std::function<void(const PeerDescriptor& from, Buffer data)>;
  void set_gateway_receiver(GatewayReceiver receiver) { gateway_receiver_ = std::move(receiver); }
  void send_to_gateway(const PeerDescriptor& to, Buffer data) {
    if (state_ == NodeState::active) peer_.send_to_gateway(peers_.intern(to), std::move(data));
  }

  bool abandon_direct_paths() { return peer_.scribe().abandon_direct_paths(); }

  // Adds a gateway's facts to the assessment. Null removes them.
  void set_gateway_probe(std::shared_ptr<GatewayProbe> probe) {
    monitor_.set_gateway(std::move(probe));
  }
  // Tells the peers that link from now on that only this node knows of its stored queues.
  void announce_private_store();
  bool has_always_been_alone() const override { return bootstrap_.has_always_been_alone(); }
  // Ends the node with this error, as a failed start does.
  void give_up(boost::system::error_code error, const std::string& text) override;

  // --- The operations of the public interface ---
  void start(std::shared_ptr<Operation<>> done);
  void stop(std::shared_ptr<Operation<>> done);
  void wait(std::shared_ptr<Operation<>> done);
  // `facts` has what only the caller knows: those of the files and of the daemon.
  using Assessed = std::function<void(boost::system::error_code, Health)>;
  void assess(Effort effort, const NodeFacts& facts, const Assessed& done);
  void observe(const std::vector<Counter>& counters) { monitor_.observe(counters); }
  // Calls `done` once, with errc::unconfirmed. If this peer or a neighbour cannot save groups
  // because its disk is full, the error names it.
  void explain_unconfirmed(std::function<void(boost::system::error_code)> done);
  Doctor& doctor() noexcept { return doctor_; }
  // Whether a group that the ring does not know may be defined on peers that are away.
  bool may_lack_groups();
  Inspector& inspector() noexcept { return inspector_; }
  CensusTaker& census() noexcept { return census_; }
  SubscriberSurvey& subscribers() noexcept { return subscribers_; }
  TrafficSurvey& traffic() noexcept { return traffic_; }

 private:
  // LocalPeer
  peer::Peer& hosted() override { return peer_; }
  NodeStatus current_status() override;

  // peer::Host
  MonoTime now() const override { return step_time_ != never ? step_time_ : net::mono_now(); }
  Random& random() override { return random_; }
  PeerTable& peers() override { return peers_; }
  void send(PeerRef to, wire::Message message) override;
  std::size_t backlog(PeerRef to) override { return links_.queued_bytes(to); }
  wire::LinkStatus link_status(PeerRef to) override { return links_.status(to); }
  std::size_t group_backlog(PeerRef to, const Id& group) override {
    return links_.queued_bytes(to, group);
  }
  wire::LinkProgress link_progress(PeerRef to) override { return links_.progress(to); }
  void wake_at(MonoTime deadline) override;
  void after(Duration delay, std::function<void()> task) override;
  WallTime wall_now() const override { return net::wall_now(); }
  void info(const std::string& text) override { log::info("{}", text); }
  void warn(const std::string& text) override { handle_->warn(text); }
  std::shared_ptr<const peer::HostHandle> handle() override { return handle_; }
  std::shared_ptr<detail::SubscriptionState> make_queue(GroupName group,
                                                        const JoinOptions& options) override {
    return std::make_shared<SharedQueue>(executor_, std::move(group), options);
  }
  scribe::RingStanding ring_standing() override { return bootstrap_.standing(); }
  void activated() override;
  void gateway_data(PeerRef from, const Buffer& data) override {
    if (gateway_receiver_) gateway_receiver_(peers_[from], data);
  }
  void input_handled() override;
  void keep_state(const wire::GroupState& state) override { groups_kept_.keep(state); }
  void forget_state(const Id& group) override { groups_kept_.forget(group); }
  void keep_names(const std::vector<std::string>& chunks, bool replaces) override;
  void sync_names(const std::function<void(bool)>& done) override;
  bool forget_peer(const std::string& name) override;
  std::size_t founders_needed() const override {
    return options_.data_directory.empty() ? bootstrap_.founders_needed() : 0;
  }
  void names_written(boost::system::error_code error);
  void superseded(PeerRef by) override { name_guard_.superseded(by); }

  // net::LinkEvents
  void received(PeerRef from, wire::Message message) override;
  void connected(PeerRef peer, const wire::Hello& hello) override;
  void disconnected(PeerRef peer, net::Disconnect reason) override;
  void unreachable(PeerRef peer, std::string_view) override { peer_.unreachable(peer); }
  void rejected(const net::Rejection& rejection) override;
  std::optional<wire::HelloReject> screen(const wire::Hello& hello) override {
    return bootstrap_.screen(hello);
  }
  void check_requested(const wire::Hello& hello, const CheckReply& reply) override {
    doctor_.answer(hello, reply);
  }
  bool wanted(PeerRef peer) override;

  // BootstrapHost
  void after_input() override { peer_.after_input(); }

  PeerRef advertise();
  void seed_accepted(const wire::Hello& seed);
  void tick();
  void skip_timeouts();
  bool awaits_copies();
  void finish_start();

  void warn_of_undelivered();
  void departure_over(boost::system::error_code error);
  void stopped(boost::system::error_code error);

  Health current_health(NodeFacts facts);
  std::vector<Counter> counters(const net::LinkCounters& links) const;

  // The layers refer to these two, which change only in seed_accepted().
  NodeOptions options_;
  scribe::OverlayConfig config_;
  const OverlayHooks hooks_;
  std::shared_ptr<Mailbox> mailbox_;
  const std::shared_ptr<const peer::HostHandle> handle_;
  const boost::asio::any_io_executor executor_;

  GatewayReceiver gateway_receiver_;
  PeerTable peers_{PeerTable::daemon_capacity};
  Random random_;
  net::Links links_;
  const Endpoint bound_;
  const PeerRef self_;
  peer::Peer peer_{options_, config_, self_, *this, index_};
  const NodeState& state_ = peer_.state();
  Inspector inspector_;
  PeerTls tls_;
  Bootstrap bootstrap_;
  NameGuard name_guard_;
  NeighborWatch neighbors_;
  CensusTaker census_{context(), peer_.durable(), neighbors_.gone()};
  SubscriberSurvey subscribers_{context(), peer_.durable(), census_, peer_.memberships()};
  TrafficSurvey traffic_{context(), peer_.durable(), census_, peer_.memberships()};
  Doctor doctor_;
  HealthMonitor monitor_;
  GroupRecord groups_kept_;
  // What is due for the file of names, in a timer's time.
  enum class NameUpkeep : std::uint8_t { none, sync, rewrite };
  NameUpkeep name_upkeep_ = NameUpkeep::none;
  std::uint64_t name_failures_ = 0;

  MonoTime started_at_{};
  TimerQueue::Entry wake_timer_ = TimerQueue::none;
  std::shared_ptr<Operation<>> start_done_;
  bool start_held_ = false;
  std::vector<std::shared_ptr<Operation<>>> stop_done_;
  std::vector<std::shared_ptr<Operation<>>> wait_done_;
  boost::system::error_code ended_by_;  // once stopped; none: by stop()
  TimerQueue::Entry stop_timer_ = TimerQueue::none;
  bool flushing_ = false;  // said goodbye; the links write what is left
};

}  // namespace canopy::node
