// The overlay of a node: Pastry and Scribe with real sockets and the boot
// clock, and everything that lives on their thread beside them.
//
// One event loop's thread calls all of it, but for constructor and destructor,
// which run while the loop does not. The loop, the peer's mailbox and the
// hooks' owner must outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/system/error_code.hpp>

#include <canopy/access.hpp>
#include <canopy/inspect.hpp>
#include <canopy/options.hpp>
#include <canopy/publish.hpp>
#include <canopy/request.hpp>
#include <canopy/subscription.hpp>

#include "base/peer.hpp"
#include "base/random.hpp"
#include "base/uuid.hpp"
#include "net/clock.hpp"
#include "net/links.hpp"
#include "net/log_limit.hpp"
#include "node/bootstrap/bootstrap.hpp"
#include "node/bootstrap/name_guard.hpp"
#include "node/bootstrap/neighbor_watch.hpp"
#include "node/diagnostics/doctor.hpp"
#include "node/disk/cluster_record.hpp"
#include "node/disk/group_record.hpp"
#include "node/disk/peer_record.hpp"
#include "node/inspector.hpp"
#include "node/peer_tls.hpp"
#include "node/publish_handlers.hpp"
#include "node/subscriptions/memberships.hpp"
#include "node/subscriptions/pattern_subscriptions.hpp"
#include "pattern/announcer.hpp"
#include "runtime/mailbox.hpp"
#include "runtime/operation.hpp"
#include "runtime/timer_queue.hpp"
#include "scribe/overlay_peer.hpp"
#include "wire/batch.hpp"
#include "wire/env.hpp"

namespace canopy::durable {
struct Peer;
}

namespace canopy::node {

struct OverlayHooks {
  // These put something on disk, if there is a data directory, then call `kept` on the
  // overlay's thread: the cluster's UUID, definitions of groups, peers to remember.
  ClusterRecord::Keep keep_cluster;
  GroupRecord::Keep keep_groups;
  PeerRecord::Keep keep_peers;
  // The node ends of itself; why, in words for people.
  std::function<void(const std::string& text)> failed;
};

class Overlay final : private wire::Env,
                      private scribe::Events,
                      private net::LinkEvents,
                      private PeerHost {
 public:
  // `hello` is what the peer says of itself; its descriptor lacks addresses.
  // Listens; throws StartError.
  Overlay(boost::asio::io_context& loop, const NodeOptions& options, wire::Hello hello,
          std::shared_ptr<Mailbox> mailbox, boost::asio::any_io_executor executor,
          OverlayHooks hooks);
  ~Overlay();
  Overlay(const Overlay&) = delete;
  Overlay& operator=(const Overlay&) = delete;

  // What the disk had of groups, before start().
  void restore(const std::vector<wire::GroupState>& states);
  // The disk tells of an earlier life in the ring, and of peers from then; before start().
  void returned(const KnownPeers& peers);

  const PeerDescriptor& self() const { return peers_[self_]; }
  FoundingStep first_step() const noexcept { return bootstrap_.first_step(); }
  const Endpoint& bound() const noexcept { return bound_; }
  PeerTls& tls() noexcept { return tls_; }
  TimerQueue& timers() noexcept { return timers_; }
  durable::Peer& durable_peer() noexcept { return *durable_; }

  // Best-effort messages between gateways. The receiver is called on the overlay's thread.
  using GatewayReceiver = std::function<void(const PeerDescriptor& from, Buffer data)>;
  void set_gateway_receiver(GatewayReceiver receiver) { gateway_receiver_ = std::move(receiver); }
  void send_to_gateway(const PeerDescriptor& to, Buffer data) {
    if (state_ == NodeState::active) send(peers_.intern(to), wire::GatewayData{std::move(data)});
  }

  // --- The operations of the public interface ---
  void start(std::shared_ptr<Operation<>> done);
  void stop(std::shared_ptr<Operation<>> done);
  void wait(std::shared_ptr<Operation<>> done);
  void create(const GroupName& group, GroupMode mode, const std::shared_ptr<Operation<>>& done);
  void create(const GroupName& group, const CreateOptions& options,
              const std::shared_ptr<Operation<CreateResult>>& done);
  void access(const GroupName& group, const std::shared_ptr<Operation<GroupDefinition>>& done);
  void set_access(const GroupName& group, std::uint64_t version, const AccessList& access,
                  const std::string& secret,
                  const std::shared_ptr<Operation<GroupDefinition>>& done);
  void delete_group(const GroupName& group, const std::string& secret,
                    const std::shared_ptr<Operation<>>& done);
  void join(const GroupName& group, const JoinOptions& options,
            std::shared_ptr<Operation<Subscription>> done);
  // `offset` is added to the offsets of the outcomes.
  void publish(const GroupName& group, wire::Batch batch, std::uint32_t offset,
               const PublishOptions& options, const BatchCompletion& done);
  // One of its publishes has failed before it came here.
  void break_chain(std::uint64_t chain);
  void anycast(const GroupName& group, const Payload& payload, const AnycastOptions& options,
               const std::shared_ptr<Operation<AnycastResult>>& done);
  // The request's id; zero if it cannot be sent.
  wire::MessageId request(const GroupName& group, const Payload& payload,
                          const RequestOptions& options,
                          const std::shared_ptr<Operation<RequestResult>>& done);
  void cancel_request(const wire::MessageId& id);
  void reply(const std::shared_ptr<detail::OpenRequest>& request, const Payload& payload,
             const ReplyOptions& options, const std::shared_ptr<Operation<>>& done);
  void commit(const GroupName& group, const std::string& consumer,
              const std::optional<StreamPosition>& position, const std::string& secret,
              const std::shared_ptr<Operation<>>& done);
  void history(const GroupName& group, const std::string& secret,
               const std::shared_ptr<Operation<GroupHistory>>& done);
  void status(const std::shared_ptr<Operation<NodeStatus>>& done);
  void diagnose(const FileFacts& files, Doctor::Done done);
  void ring(std::shared_ptr<Operation<Ring>> done);
  void route(const Key& key, std::shared_ptr<Operation<Route>> done);
  void tree(const GroupName& group, const std::string& secret,
            const std::shared_ptr<Operation<Tree>>& done);
  void member_count(const GroupName& group, const std::string& secret,
                    const std::shared_ptr<Operation<MemberCount>>& done);
  void groups(const std::shared_ptr<Operation<std::vector<GroupInfo>>>& done);

 private:
  // wire::Env
  MonoTime now() const override { return net::mono_now(); }
  Random& random() override { return random_; }
  PeerTable& peers() override { return peers_; }
  void send(PeerRef to, wire::Message message) override;
  std::size_t backlog(PeerRef to) override { return links_.queued_bytes(to); }
  wire::LinkStatus link_status(PeerRef to) override { return links_.status(to); }
  void wake_at(MonoTime deadline) override;

  // scribe::Events
  void multicast(const wire::Multicast& message) override;
  void gap(const Id& group, const scribe::Missed& missed) override;
  void lost(const Id& group, std::uint64_t count, LossCause cause) override;
  void replayed(const scribe::OrderItem& item) override { memberships_.replayed(item); }
  bool ready_to_publish(const Id& group, const wire::GroupName& name) override {
    return announcer_.ready_to_publish(group, name);
  }
  bool stores(const Id& group) override;
  bool store(const wire::Publish& publish, const Stored& done) override;
  void child_lagging(const wire::GroupName& group, PeerRef child, bool lagging) override;
  std::vector<SlowConsumer> slow_subscribers(const Id& group) override {
    return memberships_.slow_subscribers(group);
  }
  std::optional<std::uint32_t> anycast_backlog(const Id& group) override {
    return memberships_.anycast_backlog(group);
  }
  void presence(const Id& group, const scribe::Presence& presence) override;
  bool anycast(const wire::Anycast& message) override;
  void request_over(const wire::MessageId& id, boost::system::error_code reason) override;
  void detached(const Id& group, boost::system::error_code reason) override;
  void keep_state(const wire::GroupState& state) override { groups_kept_.keep(state); }
  void forget_state(const Id& group) override { groups_kept_.forget(group); }
  void root_state_lost(const wire::GroupName& group, const std::string& what) override;
  void join_stalled(std::string_view reason) override;
  void superseded(PeerRef by) override { name_guard_.superseded(by); }

  // net::LinkEvents
  void received(PeerRef from, wire::Message message) override;
  void connected(PeerRef peer, const wire::Hello& hello) override;
  void disconnected(PeerRef peer, net::Disconnect reason) override;
  void unreachable(PeerRef peer, std::string_view text) override;
  void rejected(const net::Rejection& rejection) override;
  std::optional<wire::HelloReject> screen(const wire::Hello& hello) override {
    return bootstrap_.screen(hello);
  }
  void check_requested(const wire::Hello& hello, const CheckReply& reply) override {
    doctor_.answer(hello, reply);
  }
  bool wanted(PeerRef peer) override;

  // PeerHost
  void after_input() override;
  void give_up(boost::system::error_code error, const std::string& text) override;

  PeerRef advertise();
  void tick();
  void become_active();
  void sweep_peers();

  void departure_over(boost::system::error_code error);
  void stopped(boost::system::error_code error);

  template <class... Results>
  bool refuse(const std::shared_ptr<Operation<Results...>>& done,
              const wire::GroupName* group) const;
  errc refusal(const wire::GroupName* group) const;
  wire::GroupName full_name(const GroupName& group) const;
  // Wraps the completion of a change to a group, so that patterns match it from then on.
  template <class Done>
  auto after_rematching(const wire::GroupName& name, Done done) {
    return [this, name, done](boost::system::error_code error, const auto&... results) {
      if (error) return done(error, results...);
      matcher_.group_changed(name, [done, error, results...] { done(error, results...); });
    };
  }
  // Wraps the completion of a change, so that a durable group's gateway learns of it first.
  scribe::StateCompletion after_storing(const scribe::StateCompletion& done);
  std::shared_ptr<durable::Peer> make_durable_peer();
  void create_group(const wire::GroupName& name, const CreateOptions& options,
                    const wire::AccessRef& access, const scribe::CreateCompletion& done);
  wire::ProofRef proof_to_join(const wire::GroupName& name, const std::string& secret);
  scribe::StateCompletion tells(const std::shared_ptr<Operation<GroupDefinition>>& done) const;
  std::vector<PeerInfo> infos(std::span<const PeerRef> peers) const;
  GroupInfo info_of(const scribe::GroupView& view) const;
  PublishResult result_of(const scribe::PublishOutcome& outcome, Ack ack) const;
  RequestResult result_of(const scribe::RequestOutcome& outcome) const;
  std::vector<Counter> counters(const net::LinkCounters& links) const;

  boost::asio::io_context& loop_;
  const NodeOptions options_;
  const scribe::OverlayConfig config_;
  const OverlayHooks hooks_;
  std::shared_ptr<Mailbox> mailbox_;

  GatewayReceiver gateway_receiver_;
  PeerTable peers_;
  Random random_;
  TimerQueue timers_;
  net::Links links_;
  const Endpoint bound_;
  const PeerRef self_;
  scribe::OverlayPeer peer_;
  const std::shared_ptr<durable::Peer> durable_ = make_durable_peer();
  Memberships memberships_;
  pattern::Announcer announcer_{config_.scribe, peer_.scribe(), *this};
  pattern::Matcher matcher_{config_.scribe, peer_.scribe(), *this};
  PatternSubscriptions patterns_{peer_.scribe(), matcher_, memberships_, mailbox_};
  Inspector inspector_;
  PeerTls tls_;
  Doctor doctor_;
  Bootstrap bootstrap_;
  NameGuard name_guard_;
  NeighborWatch neighbors_;
  GroupRecord groups_kept_;

  NodeState state_ = NodeState::created;
  MonoTime started_at_{};
  TimerQueue::Entry wake_timer_ = TimerQueue::none;
  std::shared_ptr<Operation<>> start_done_;
  std::vector<std::shared_ptr<Operation<>>> stop_done_;
  std::vector<std::shared_ptr<Operation<>>> wait_done_;
  boost::system::error_code ended_by_;  // once stopped; none: by stop()
  TimerQueue::Entry stop_timer_ = TimerQueue::none;
  net::LogLimit lagging_log_;
  bool flushing_ = false;  // said goodbye; the links write what is left
  std::size_t peers_after_sweep_ = 512;
};

}  // namespace canopy::node
