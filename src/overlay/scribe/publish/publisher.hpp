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
// While this node holds a loan, publishes leave their queue for the members (../loan/README.md).
//
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include <canopy/error.hpp>

#include "base/fifo.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/loan/loans.hpp"
#include "overlay/scribe/publish/acked_positions.hpp"
#include "overlay/scribe/publish/link_transit.hpp"
#include "overlay/scribe/publish/outage_memory.hpp"
#include "overlay/scribe/publish/publish_chains.hpp"
#include "overlay/scribe/publish/publish_lines.hpp"
#include "overlay/scribe/publish/publish_table.hpp"
#include "overlay/scribe/publish/root_cache.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LazyRecovery;

class Publisher final : public loan::TreePublishes {
 public:
  // Takes a publish for a group whose root is this node.
  using LocalRoot = std::function<void(const wire::Publish&)>;

  Publisher(Environment& core, const GroupTable& table, LazyRecovery& recovery, Loans::Owner& loans,
            LocalRoot local_root);

  // Returns the id of the last message; zero if it cannot be sent, which `done` is told.
  wire::MessageId publish(const wire::GroupName& name, wire::AckMode ack, Buffer body,
                          PublishCompletion done, const PublishTerms& terms);
  // See Scribe::prefetch_publishes().
  void prefetch(std::span<const std::string_view, 4> names);
  void break_chain(std::uint64_t chain) { chains_.break_at(chain); }
  bool is_broken(std::uint64_t chain) const { return chains_.is_broken(chain); }
  bool is_peer_missing() { return outages_ && outages_->is_peer_missing(); }
  bool was_used_unlisted(const Id& group) const {
    return outages_ && outages_->was_used_unlisted(group);
  }
  // Why this cannot be published now; errc{} if it can.
  errc refusal(const wire::GroupName& name, const Buffer& body) const;

  // Sends the queued publishes that acknowledgements have made room for.
  void send_queued();
  // These end a wait for Events::ready_to_publish: of one group, or of all before a departure.
  void resume(const Id& group) override;
  void stop_waiting_for_host();
  std::uint64_t last_in_flight(const Id& group) const override;
  std::size_t backlog(const Id& group) const override;
  const wire::Publish* oldest_pending(const Id& group);
  wire::Position position_of(const Id& group, const recovery::KeptBatch& batch) const;

  // Acknowledged messages to an ordered group with positions beyond `end` (publisher_resend.cpp).
  std::uint64_t kept_beyond(const Id& group, const wire::Position& end) const;
  // `done` is called for each batch.
  void resend_beyond(const Id& group, const wire::Position& end,
                     const PublishCompletion& done = nullptr);
  bool is_resending() const { return resends_ && resends_->unfinished.use_count() > 1; }
  // Whether publishes are being stored, or wait for their turn.
  bool has_queued() const noexcept { return queued_bytes_ != 0; }

  void on_publish_ack(PeerRef from, const wire::PublishAck& ack);
  void on_held(const wire::PublishHeld& held);
  void on_root_address(const wire::RootAddress& address);
  void peer_failed(PeerRef peer);
  void peer_returned(PeerRef peer);
  // Routes what would go, or went, straight to this peer.
  void avoid(PeerRef peer);
  void shut_down();

  void tick();
  MonoTime next_deadline() const { return std::min(pending_.next_deadline(), expire_at_); }

 private:
  // One group's queue and window. It exists while either holds something.
  struct Lane {
    std::list<PendingPublish> queued;
    std::size_t bytes_in_flight = 0;
    std::size_t batches_in_flight = 0;
    // At this time the root was working on the publishes from `progress_from` on.
    MonoTime progress_at{};
    std::uint64_t progress_from = 0;
    LinkTransit transit;
    bool may_be_storable = false;  // it has taken a publish that is in no log
    bool waits_for_host = false;
    bool waits_for_loan = false;
    std::uint8_t loan_reviews = 0;
    bool waits_for_room = false;  // it is in lanes_without_room_
    bool group_is_missing = false;
    std::uint32_t parked = 0;  // of the batches in flight
  };

  void send_queued(const Id& group);
  void share_room();
  std::size_t batch_window(const Id& group);
  bool has_room(const Id& group, Lane& lane, std::size_t window);
  bool host_is_ready(const Id& group, Lane& lane);
  PendingPublish dequeue(Lane& lane, bool whole);
  void launch(Lane& lane, PendingPublish&& publish);
  void withdraw(wire::Publish& failed);
  void leave_window(PendingPublish& pending);
  void fail_queued(const Id& group, const wire::PublishAck& ack,
                   const std::function<bool(const PendingPublish&)>& selects);
  void expire_queued();
  PeerRef first_hop(const PendingPublish& pending) const;
  void note_transmission(Lane& lane, PendingPublish& pending);
  bool is_on_working_link(Lane& lane, PendingPublish& pending);
  void note_slow_link(const Lane& lane, PendingPublish& pending);
  bool postpone_retry(PendingPublish& pending);

  // In publisher_loans.cpp:
  void ask_for_loan(const PendingPublish& publish, const CachedRoot* cached);
  loan::Borrower::Loan* ready_loan(const wire::GroupName& name, wire::AckMode ack,
                                   std::size_t bytes, const PublishTerms& terms);
  loan::Borrower::Way send_on_loan(const Id& group, Lane& lane);
  void send_to_members(loan::Borrower::Loan& loan, loan::Outgoing&& message);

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
  bool park_if_group_is_missing(PendingPublish& pending, const wire::PublishAck& ack);
  bool wait_out_outage(PendingPublish& pending);

  // In publisher_resend.cpp:
  struct Resends {
    AckedPositions positions;
    AckedPositions stored_positions;                              // which are never resent
    std::shared_ptr<void> unfinished = std::make_shared<char>();  // each resend holds a reference
  };
  Resends& ensure_resends();
  void keep(wire::Publish& message);
  void note_position(const PendingPublish& pending, const wire::PublishAck& ack);
  void on_other_order(const PendingPublish& refused, const wire::Position& end);
  void name_position(wire::Publish& message) const;
  std::list<PendingPublish> recall_pending(const Id& group, const wire::Position& end);
  void queue_follower(Lane& lane, PendingPublish& resent);

  // In publisher_limits.cpp:
  bool back_off(PendingPublish& pending, const wire::PublishAck& ack);
  void leave_line(const Id& group, std::uint64_t sequence);
  void refuse_behind(const Id& group, std::uint64_t sequence, const wire::PublishAck& ack);

  bool is_local_root(const Id& group) const;
  bool needs_ack(const wire::Publish& message, const CachedRoot* cached) const;
  void send(const wire::Publish& publish, PeerRef root);
  void send_again(std::uint64_t sequence);
  void mark_overtaken(std::uint64_t sequence);
  void wait_on(PendingPublish& pending, const wire::PublishAck& ack);
  void fail_behind(const PendingPublish& failed, std::uint64_t sequence, errc error);
  bool is_over(const PendingPublish& pending, std::uint64_t sequence) const;
  void review(std::uint64_t sequence);
  void give_up(const PendingPublish& pending, std::uint64_t sequence);
  void finish(std::uint64_t sequence, const wire::PublishAck& ack);
  std::unique_ptr<PendingPublish> conclude(std::uint64_t sequence, const wire::PublishAck& ack);
  void tell(PendingPublish& pending, const wire::PublishAck& ack,
            boost::system::error_code error = {});
  std::uint32_t time_left(const PendingPublish& pending) const;

  Environment& core_;
  const GroupTable& table_;
  LazyRecovery& recovery_;
  Loans::Owner& loans_;
  LocalRoot local_root_;
  // Hashing a group's name would be a large part of a lone publish's latency.
  std::unique_ptr<std::pair<wire::GroupName, Id>> latest_group_;
  std::unique_ptr<OutageMemory> outages_;
  IdMap<Lane> lanes_;
  std::vector<Id> lanes_to_review_;
  Fifo<Id> lanes_without_room_;  // in the table of pending publishes
  std::size_t queued_bytes_ = 0;
  std::size_t bytes_in_flight_ = 0;  // of all lanes
  MonoTime expire_at_ = never;
  bool asks_host_ = true;
  PublishTable pending_;  // sent
  PublishLines lines_;
  PublishChains chains_;
  RootCache roots_known_;
  std::unique_ptr<Resends> resends_;  // from the first kept message with a position on
};

}  // namespace canopy::scribe
