// One whole peer: Pastry, Scribe, patterns, durable groups and subscriptions. It routes events
// between these layers. The daemon and the simulator both run it, each with its own Host.
//
// Deterministic, and not thread-safe. The constructor's references must outlive it.
#pragma once

#include "overlay/durable/parts.hpp"
#include "overlay/peer/catalogs/catalog_replicas.hpp"
#include "overlay/peer/group_admin.hpp"
#include "overlay/peer/messaging.hpp"
#include "overlay/peer/relaying_env.hpp"

namespace canopy::peer {

class Peer final : private scribe::Events {
 public:
  Peer(const NodeOptions& options, const scribe::OverlayConfig& config, PeerRef self, Host& host,
       const std::shared_ptr<interest::Index>& index = std::make_shared<interest::Index>());
  ~Peer() { stop(); }

  // After this call, the host lets Pastry found or join a ring.
  void start() noexcept { state_ = NodeState::joining; }
  // Refuses further operations. An active peer hands back its subscribers' work, calls `leaving`,
  // and leaves the ring. It needs its inputs until overlay().departed().
  void depart(const std::function<void()>& leaving);
  // Ends every subscription.
  void stop();
  const NodeState& state() const noexcept { return state_; }

  // --- Inputs ---
  void receive(PeerRef from, wire::Message&& message);
  void tick();
  void unreachable(PeerRef other);
  // Runs the completions and events that have come due.
  void after_input();

  // --- Operations ---
  node::Messaging& messaging() noexcept { return messaging_; }
  node::GroupAdmin& admin() noexcept { return admin_; }
  const node::OperationContext& context() const noexcept { return context_; }
  void send_to_gateway(PeerRef to, Buffer data) {
    relaying_.send(to, wire::GatewayData{std::move(data)});
  }
  // Makes the next operation see a change of Host::ring_standing(), which is otherwise cached.
  void expire_ring_standing() noexcept { standing_expires_ = MonoTime::min(); }

  // --- Layers ---
  scribe::OverlayPeer& overlay() noexcept { return overlay_; }
  pastry::Pastry& pastry() noexcept { return overlay_.pastry(); }
  scribe::Scribe& scribe() noexcept { return overlay_.scribe(); }
  delivery::Parts& interest() noexcept { return interest_; }
  durable::Parts& durable() noexcept { return durable_; }
  NameSync& name_sync() noexcept { return name_sync_; }
  CatalogReplicas& catalogs() noexcept { return catalogs_; }
  node::Memberships& memberships() noexcept { return memberships_; }

  std::size_t subscriptions() const noexcept {
    return memberships_.subscriptions() + patterns_.size() + queue_members_.size();
  }
  // Reports the counters of all layers.
  void add_counters(const CounterSink& add) const;

 private:
  // scribe::Events
  void multicast(const wire::Multicast& message) override;
  bool defers_ack(const wire::Multicast& message) override { return interest_.defers_ack(message); }
  void prefetch(const Upcoming& groups) override { memberships_.prefetch(groups); }
  void gap(const Id& group, const scribe::Missed& missed) override {
    memberships_.gap(group, missed);
  }
  void lost(const Id& group, std::uint64_t count, LossCause cause) override;
  void passed_over(const Id& group, const scribe::recovery::Mark& end) override {
    memberships_.cursors().pass_over(group, end);
  }
  void replayed(const scribe::OrderItem& item) override { memberships_.replayed(item); }
  void surveyed(const Id& group, const scribe::recovery::SurveyReply& reply) override {
    memberships_.cursors().surveyed(group, reply);
  }
  void fetched(const Id& group, const scribe::recovery::Page& page, MonoTime made_at) override {
    memberships_.cursors().fetched(group, page, made_at);
  }
  void root_state_changed(const Id& group) override { interest_.root_state_changed(group); }
  bool is_log_subject(const wire::GroupName& name) override {
    return interest_.is_log_subject(name);
  }
  void interest_data(PeerRef from, const wire::InterestData& data) override {
    interest_.on_data(from, data);
  }
  void gateway_data(PeerRef from, const wire::GatewayData& data) override;
  bool allows_direct_paths() override { return interest_.index().uses_routes(); }
  scribe::PathCarrier* carrier() override { return &interest_.carrier(); }
  bool expects_direct_paths() override { return true; }
  void request_end_of_turn() override;
  PeerRef log_gateway(const Id& group) override { return durable_.client.gateway_of(group); }
  bool stores(const Id& group, const wire::GroupName& name) override {
    return durable_.appender.knows(group) || interest_.names().is_durable(group, name);
  }
  bool store(const wire::Publish& publish, wire::LogLabels&& labels, const Stored& done) override {
    durable_.appender.append(publish, std::move(labels), done);
    return true;
  }
  void child_lagging(const wire::GroupName& group, PeerRef child, bool lagging) override;
  void root_is_slow(const wire::GroupName& group, PeerRef root) override;
  std::vector<SlowConsumer> slow_subscribers(const Id& group) override {
    return memberships_.flow().slow_subscribers(group);
  }
  std::uint64_t routed_messages(const Id& group) override {
    return memberships_.routed_messages(group);
  }
  scribe::AnycastRoom anycast_room(const Id& group, bool wants_reply, bool notify) override {
    return memberships_.takers().anycast_room(group, wants_reply, notify);
  }
  std::optional<std::uint32_t> anycast_batch(const wire::AnycastOffer& batch,
                                             std::uint32_t count) override {
    return memberships_.takers().anycast_batch(batch, count);
  }
  void presence(const Id& group, const scribe::Presence& presence) override;
  bool anycast(const wire::Anycast& message) override {
    return memberships_.takers().anycast(message);
  }
  bool hold_request(const wire::Anycast& request) override {
    return memberships_.takers().hold_request(request);
  }
  bool take_back_request(const wire::MessageId& id) override {
    return memberships_.requests().take_back(id);
  }
  void request_over(const wire::MessageId& id, boost::system::error_code reason) override {
    memberships_.requests().over(id, reason);
  }
  scribe::TokenKey rights_changed(const Id& group, const wire::Grant& before,
                                  const wire::Grant& now) override;
  void detached(const Id& group, boost::system::error_code reason) override;
  void root_state_lost(const wire::GroupName& group, const std::string& what) override;
  void join_stalled(std::string_view reason) override;
  void keep_state(const wire::GroupState& state) override { host_.keep_state(state); }
  void forget_state(const Id& group) override { host_.forget_state(group); }
  void superseded(PeerRef by) override { host_.superseded(by); }

  // scribe::NameMemory
  bool knows_created_names() override {
    return interest_.is_loaded() && !name_sync_.is_catching_up();
  }
  scribe::NameHistory history_of(const wire::GroupState& state) override {
    return interest_.names().history_of(state);
  }
  scribe::Validity validity_of(const wire::GroupState& state) override;
  bool is_closed(const wire::GroupName& name);
  bool is_recorded(const wire::GroupState& state) override {
    return interest_.names().is_recorded(state);
  }
  void record(const wire::GroupState& state, const std::function<void()>& done) override {
    interest_.names().record(state, done);
  }
  MonoTime sealed_at(const Id& group) override { return interest_.names().sealed_at(group); }
  scribe::RingStanding ring_standing() override;

  delivery::Parts::OnMissed on_missed();

  // These are the steps of a departure after the work has been handed back, in their order. Each
  // polls until its condition holds or its deadline has passed, and does nothing after stop().
  void interrupt_subscribers(const std::function<void()>& then, MonoTime deadline);
  void serve_resumers(const std::function<void()>& then, MonoTime until, MonoTime deadline);
  MonoTime resumers_expected_until(MonoTime stopping_since);
  struct RouteBacklog {
    std::size_t copies = 0;      // The kept copies at the latest check.
    MonoTime stalls_at = never;  // Their number must have fallen by then.
  };
  void serve_backlogs(const std::function<void()>& then, MonoTime deadline, RouteBacklog routes);
  void leave_when_drained(const std::function<void()>& leaving, MonoTime deadline);

  Host& host_;
  NodeState state_ = NodeState::created;
  scribe::RingStanding standing_;  // the host's latest answer, cached until the time below
  MonoTime standing_expires_ = MonoTime::min();
  // Each layer refers to earlier ones, so their order matters.
  scribe::OverlayPeer overlay_;
  RelayingEnv relaying_{host_, pastry()};
  const node::OperationContext context_;
  durable::Parts durable_;
  delivery::Parts interest_;
  CatalogReplicas catalogs_{overlay_, host_, durable_.transport, state_};
  node::Memberships memberships_{scribe(),  interest_, durable_.client,
                                 catalogs_, host_,     context_.options};
  node::PatternSubscriptions patterns_{scribe(), interest_, memberships_};
  node::QueueMembers queue_members_{interest_, memberships_};
  node::OfflineHold offline_{context_};
  NameSync name_sync_{context_, interest_, durable_, [this] { offline_.set_current(); }};
  Confirmer confirmer_{name_sync_, interest_.names()};
  node::GroupAdmin admin_{context_, interest_, durable_.client, offline_, confirmer_};
  node::Messaging messaging_{context_,       memberships_, patterns_,
                             queue_members_, interest_,    offline_};
  LogRate lagging_log_;
  MonoTime slow_root_logged_at_ = MonoTime::min();
};

}  // namespace canopy::peer
