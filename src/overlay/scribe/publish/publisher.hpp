// Sends this node's publishes to the roots of their groups.
//
// Each group has a queue and a window of unacknowledged bytes. A root without credit delays its
// acknowledgements, which closes the window, and says that it holds the messages, which restarts
// their timeouts. Batches are sent only to a root that has announced a window; until then, they
// are sent as single messages.
//
// A publish goes straight to the cached root, or is routed. It is retried by routing, under the
// same id, until it is acknowledged or times out. With AckMode::none the publisher still asks for
// an acknowledgement under load, and once per heartbeat interval to notice a dead root. With
// AckMode::members the root answers twice (tracking.hpp), and is polled in between in case another
// root has taken over.
//
// Each publish names the previous unacknowledged one (`after`), which lets the root of an ordered
// group keep the publisher's order. Messages over a root's rate limit wait in PublishLines. If one
// of those times out, the ones behind it fail with it.
//
// A publish to a durable group is stored first. If the gateway has kept its body, the first
// transmission goes through that gateway, without the body (state/kept_bodies.hpp).
//
// While this node has a direct path, publishes leave their queue for the members
// (../direct/README.md).
//
// The state lives in the parts at the end of the class, none of which sends anything. The
// Publisher moves publishes between them, through the stages in pending_publish.hpp. If this node
// is the root, an acknowledgement can arrive within the call that sends a publish. Completions
// always run later, as upcalls. A part of a Scribe node. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include <canopy/error.hpp>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/publish/direct_outlet.hpp"
#include "overlay/scribe/publish/outage_memory.hpp"
#include "overlay/scribe/publish/publish_chains.hpp"
#include "overlay/scribe/publish/publish_lanes.hpp"
#include "overlay/scribe/publish/publish_lines.hpp"
#include "overlay/scribe/publish/publish_table.hpp"
#include "overlay/scribe/publish/resends.hpp"
#include "overlay/scribe/publish/root_cache.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LazyRecovery;

class Publisher final : public direct::TreePublishes {
 public:
  // Takes a publish for a group whose root is this node.
  using LocalRoot = std::function<void(const wire::Publish&)>;

  Publisher(Environment& core, const GroupTable& table, LazyRecovery& recovery,
            DirectPaths::Owner& direct, LocalRoot local_root);

  // Returns the id of the last message. If the publish is refused, the id is zero, and `done` gets
  // the reason.
  wire::MessageId publish(const wire::GroupName& name, wire::AckMode ack, Buffer body,
                          PublishCompletion done, const PublishTerms& terms);
  // See Scribe::prefetch_publishes().
  void prefetch(std::span<const std::string_view, 4> names) { outlet().prefetch(names); }
  void break_chain(std::uint64_t chain) { chains_.break_at(chain); }
  bool is_broken(std::uint64_t chain) const { return chains_.is_broken(chain); }
  // OutageMemory describes these two.
  bool is_peer_missing() { return outages_ && outages_->is_peer_missing(); }
  bool was_used_unlisted(const Id& group) const {
    return outages_ && outages_->was_used_unlisted(group);
  }
  // Returns the reason why the body cannot be published now, or errc{} if it can.
  errc refusal(const wire::GroupName& name, const Buffer& body) const;

  // Sends the queued publishes that acknowledgements have made room for.
  void send_queued();
  // Ends the group's wait for PublishTerms::may_leave, or for its direct path.
  void resume(const Id& group) override;
  // Called before a departure. From then on, publishes leave without asking the host.
  void stop_waiting_for_host();
  std::uint64_t last_in_flight(const Id& group) const override;
  std::size_t backlog(const Id& group) const override;
  // Returns the oldest sent publish that lacks the root's first answer, or null.
  const wire::Publish* oldest_pending(const Id& group);
  // See recovery::Host::answered_index().
  std::uint64_t answered_index(const Id& group, wire::Chain end);
  // Returns the position of the batch's last message in an order or a log, if it is known.
  wire::Position position_of(const Id& group, const recovery::KeptBatch& batch) const;

  // These two count and resend the kept messages to an ordered group that were acknowledged with
  // positions beyond `end`. `done` is called for each resent batch.
  std::uint64_t kept_beyond(const Id& group, const wire::Position& end) const;
  void resend_beyond(const Id& group, const wire::Position& end,
                     const PublishCompletion& done = nullptr);
  // See recovery::Host::acknowledged_until().
  std::optional<wire::Position> acknowledged_until(const Id& group);
  bool is_resending() const { return resends_ && resends_->is_resending(); }
  // Whether publishes are being stored, or wait for their turn.
  bool has_queued() const noexcept { return lanes_.queued_bytes() != 0; }

  void on_publish_ack(PeerRef from, const wire::PublishAck& ack);
  void on_held(const wire::PublishHeld& held);
  void on_root_address(const wire::RootAddress& address);
  void peer_failed(PeerRef peer);
  void peer_returned(PeerRef peer);
  // Forgets the peer as a root, and routes the publishes that went straight to it again.
  void avoid(PeerRef peer);
  void shut_down();

  void tick();
  MonoTime next_deadline() const { return std::min(pending_.next_deadline(), review_queues_at_); }

 private:
  using Lane = PublishLanes::Lane;

  DirectOutlet outlet() const { return {core_, table_, recovery_, paths_}; }

  // In publisher.cpp: accepting publishes, answers, retries and outcomes.
  const Id& id_of(const wire::GroupName& name);
  bool is_local_root(const Id& group) const;
  void send(const wire::Publish& publish, PeerRef root);
  std::uint32_t time_left(const PendingPublish& pending) const;
  void note_root(const PendingPublish& pending, const wire::PublishAck& ack);
  void note_progress(const PendingPublish& pending, const wire::PublishAck& ack);
  void mark_overtaken(std::uint64_t sequence);
  void await_members(PendingPublish& pending, const wire::PublishAck& ack);
  void review(std::uint64_t sequence);
  bool is_expired(const PendingPublish& pending, std::uint64_t sequence) const;
  bool postpone_retry(PendingPublish& pending);
  Duration retry_interval_of(const PendingPublish& pending) const;
  PeerRef first_hop(const PendingPublish& pending) const;
  void note_transmission(Lane& lane, PendingPublish& pending);
  bool is_on_working_link(Lane& lane, PendingPublish& pending);
  void note_slow_link(const Lane& lane, PendingPublish& pending);
  void send_again(std::uint64_t sequence);
  void give_up(const PendingPublish& pending, std::uint64_t sequence);
  void finish(std::uint64_t sequence, const wire::PublishAck& ack);
  std::unique_ptr<PendingPublish> conclude(std::uint64_t sequence, const wire::PublishAck& ack);
  void withdraw(wire::Publish& failed);
  void fail_behind(const PendingPublish& failed, std::uint64_t sequence, errc error);
  void fail_queued(const Id& group, const wire::PublishAck& ack,
                   const std::function<bool(const PendingPublish&)>& selects);
  void complete(PendingPublish& pending, const PublishOutcome& outcome);

  // In publisher_queue.cpp: when a publish leaves its queue.
  void send_queued(const Id& group);
  DirectOutlet::Way send_on_path(const Id& group, Lane& lane);
  void expire_front(Lane& lane);
  void review_queues();
  bool host_is_ready(Lane& lane);
  std::size_t batch_window(const Id& group);
  bool has_room(const Id& group, Lane& lane, std::size_t window);
  bool could_overtake(const PendingPublish& next, PeerRef root);
  bool needs_ack(const wire::Publish& message, const CachedRoot* cached) const;
  void launch(Lane& lane, PendingPublish&& publish);

  // In publisher_logs.cpp:
  void store(PendingPublish publish);
  void stored(PendingPublish& publish, boost::system::error_code error, const StoredRun& run);
  void store_all(const Id& group);
  PeerRef log_gateway_of(const PendingPublish& publish);
  void send_through(PeerRef log_gateway, const wire::Publish& publish, PeerRef root);
  void bypass_log_gateway(PendingPublish& pending);

  // In publisher_outages.cpp:
  OutageMemory& outages();
  void allow_for_outage(PendingPublish& publish, const PublishTerms& terms);
  void extend_timeout(PendingPublish& publish) const;
  bool outage_may_explain(const Id& group, const wire::PublishAck& ack);
  bool park_if_group_is_missing(PendingPublish& pending, const wire::PublishAck& ack);
  bool wait_out_outage(PendingPublish& pending);

  // In publisher_resend.cpp:
  Resends& ensure_resends();
  void keep(wire::Publish& message);
  void note_position(const PendingPublish& pending, const wire::PublishAck& ack);
  void on_other_order(const PendingPublish& refused, const wire::Position& end);
  void name_position(wire::Publish& message) const;
  std::list<PendingPublish> recall_pending(const Id& group, const wire::Chain& recovered);

  // In publisher_limits.cpp:
  bool back_off(PendingPublish& pending, const wire::PublishAck& ack);
  void leave_line(const Id& group, std::uint64_t sequence);
  void refuse_behind(const Id& group, std::uint64_t sequence, const wire::PublishAck& ack);

  Environment& core_;
  const GroupTable& table_;
  LazyRecovery& recovery_;
  DirectPaths::Owner& paths_;
  LocalRoot local_root_;
  std::unique_ptr<std::pair<wire::GroupName, Id>> latest_group_;  // The cache of id_of().
  MonoTime review_queues_at_ = never;
  bool asks_host_ = true;

  std::unique_ptr<OutageMemory> outages_;  // It is created on first use.
  PublishLanes lanes_;                     // It has the publishes that have not been sent.
  PublishTable pending_;                   // It has those that have been sent.
  PublishLines lines_;                     // It orders those of them that a rate limit delays.
  PublishChains chains_;
  RootCache roots_known_;
  std::unique_ptr<Resends> resends_;  // It is created when a kept message first gets a position.
};

}  // namespace canopy::scribe
