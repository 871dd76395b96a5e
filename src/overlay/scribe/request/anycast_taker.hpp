// A member's side of anycasts and requests: it invites origins, and takes what they offer.
//
// It remembers what it has taken, so a repeated offer or search is acknowledged and not delivered
// again. An origin that finds no room and is willing to wait becomes a waiter. When there is room,
// the origins whose messages have waited longest are called, and one place is kept for each until
// it answers. Senders that do not wait are served if there is room.
// The room of a fast responder includes the requests that can be held for it (held_requests.hpp).
//
// A part of a Scribe node. Takes no memory before it is used. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/fifo.hpp"
#include "overlay/scribe/common/duplicate_window.hpp"
#include "overlay/scribe/request/held_requests.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class AnycastTaker {
 public:
  // Receives the messages that this node sends to itself.
  using LocalOrigin = std::function<void(wire::Message message)>;

  AnycastTaker(Environment& core, GroupTable& table, Replier& replier, LocalOrigin local)
      : core_(core), table_(table), replier_(replier), local_(std::move(local)) {}

  // --- For a search that has reached this member ---
  // If the message is a held request, this first releases the held requests of its group.
  bool has_taken(const wire::MessageId& id);
  // These two return false if there is no room.
  bool invite(const wire::Anycast& search);
  bool take(const wire::Anycast& message);
  // The search goes on. Its origin becomes a waiter if it is patient and there is no room for it.
  void note_waiting(const wire::Anycast& search);
  void tell(PeerRef origin, wire::Message message);

  void on(PeerRef from, const wire::AnycastOffer& offer);
  void on(PeerRef from, const wire::AnycastWithdrawal& withdrawal);
  // Call it before the Replier gets the answer. `reply_bytes` is empty if the request is declined.
  void answering(const wire::MessageId& request, std::optional<std::size_t> reply_bytes);
  // The group's subscribers may have more room.
  void resume(const Id& group);
  // The peer has failed or cannot be reached, so its waiters are removed.
  void peer_failed(PeerRef peer);

  void shut_down();
  void tick();
  MonoTime next_deadline() const {
    return state_ ? std::min(state_->timers.next(), state_->held.next_deadline()) : never;
  }

 private:
  using Service = std::pair<Id, bool>;  // The group, and whether a reply is wanted.

  // A line of an origin (anycast_line.hpp) that waits for room.
  struct Waiter {
    PeerRef origin;
    std::uint64_t line = 0;
    std::uint64_t sequence = 0;  // The sequence number of its oldest message.
    MonoTime since{};            // When that message began to wait, by this node's clock.
    MonoTime expires{};
    std::uint64_t refused_series = 0;  // Offers up to this series are refused, to keep the order.
    bool metered = false;              // See wire::AnycastSender.
    bool called = false;               // It has been invited, and has not answered yet.
  };
  struct State {
    explicit State(AnycastTaker& taker);
    HeldRequests held;
    DuplicateWindow taken;
    // The line and serial number of the latest copy of each repeated offer, by its first message.
    std::map<wire::MessageId, std::pair<std::uint64_t, std::uint64_t>> repeated;
    Fifo<wire::MessageId> repeated_order;
    std::map<Service, std::vector<Waiter>> waiting;  // Each is oldest first, and never empty.
    std::size_t waiters = 0;                         // The total over all services.
    DeadlineSet<Service> timers;  // No waiter of the service expires before its deadline.
  };

  State& ensure();
  Group* served_group(const Id& id);
  AnycastRoom room_of(const Service& service, bool notify);
  bool note_copy(const wire::AnycastOffer& offer);
  bool answer_repeated(const wire::AnycastOffer& offer, std::uint32_t& count,
                       wire::AnycastReceipt& receipt);
  bool judge(PeerRef from, const wire::AnycastOffer& offer, wire::AnycastReceipt& receipt);
  std::uint32_t take(PeerRef from, const wire::AnycastOffer& offer, std::uint32_t count);
  bool hand_to_subscriber(const wire::Anycast& message);

  std::uint32_t room_to_hold(const Service& service, const AnycastRoom& room, const Waiter& waiter,
                             std::uint32_t windows = 1) const;
  void note_taken(const wire::MessageId& last, std::uint32_t count);
  void release_if_held(const wire::MessageId& id);
  void release(const Id& group);

  Waiter waiter_for(const Service& service, PeerRef origin, std::uint64_t line,
                    std::uint64_t sequence, std::uint64_t waited_us, std::uint32_t within_ms);
  Waiter waiter_for(const wire::Anycast& search);
  Waiter* find(const Service& service, PeerRef origin, std::uint64_t line);
  std::uint32_t room_for(const Service& service, const Waiter& waiter, std::uint32_t room) const;
  bool add_waiter(const Service& service, const Waiter& waiter);
  template <class Predicate>
  void remove_waiters(const Service& service, Predicate is_gone);
  void remove_waiter(const Service& service, PeerRef origin, std::uint64_t line);
  void call_waiters(const Service& service);
  void expire_at(const Service& service, MonoTime time);

  Environment& core_;
  GroupTable& table_;
  Replier& replier_;
  LocalOrigin local_;
  std::unique_ptr<State> state_;
};

}  // namespace canopy::scribe
