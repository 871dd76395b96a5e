// The requests that were sent to this node's fast responders before those were free.
//
// A held request has no receipt yet, so it still belongs to its origin. It is confirmed when the
// responder answers it. If that takes too long, the group's held requests are released: those that
// the responder has begun are confirmed, and the others are returned to be refused.
//
// A part of AnycastTaker. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <vector>

#include "overlay/scribe/request/answer_pace.hpp"
#include "overlay/scribe/request/replier.hpp"

namespace canopy::scribe {

class HeldRequests {
 public:
  struct Held {
    PeerRef origin;
    wire::AnycastOffer offer;
    wire::AnycastReceipt receipt;  // The origin gets this receipt if the request is confirmed.
    MonoTime since{};              // When the offer arrived.
    MonoTime due{};  // When the group's requests are released, if this one is still held.
  };
  using Confirm = std::function<void(const Held&)>;

  HeldRequests(Environment& core, Replier& replier, Confirm confirm)
      : core_(core), replier_(replier), confirm_(std::move(confirm)) {}

  // Timing a responder begins when a request `waits` for it, and ends when it has been idle.
  void note_offer(const wire::AnycastOffer& offer, bool waits);
  // How many requests the group may hold in all, as far as this origin is concerned.
  std::uint32_t window(const Id& group, PeerRef origin) const;
  std::uint32_t count(const Id& group) const;
  std::size_t size() const noexcept { return by_id_.size(); }
  std::optional<Id> group_of(const wire::MessageId& id) const;
  std::vector<Id> groups() const;

  // Adds a request that Events::hold_request() has accepted.
  void add(PeerRef origin, const wire::AnycastOffer& offer, const wire::AnycastReceipt& receipt);
  // Confirms the request if it is held, and then returns its group.
  std::optional<Id> confirm(const wire::MessageId& id);
  // Times the answer to a request, which must still be open in the Replier.
  void note_reply(const wire::MessageId& id, std::size_t bytes);
  // Returns the requests that the responder has not begun, newest first.
  std::list<Held> release(const Id& group);

  // Returns the groups that are to be released now.
  std::vector<Id> take_overdue();
  MonoTime next_deadline() const { return timers_.next(); }

 private:
  struct Responder {
    AnswerPace pace;
    std::list<Held> held;  // The oldest is first.
    MonoTime replied_at{};
  };

  Duration round_trip(PeerRef origin) const;

  Environment& core_;
  Replier& replier_;
  Confirm confirm_;
  std::map<Id, Responder> responders_;
  RequestMap<std::list<Held>::iterator> by_id_;
  DeadlineSet<Id> timers_;
};

}  // namespace canopy::scribe
