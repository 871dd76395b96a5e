// A member's side of recovery. It passes messages through the group's Inbox, fetches what is
// missing, and reports a loss only when that has failed.
//
// A stream's last messages leave no hole if they are lost. So after any sign of a failure, the
// member surveys the root's ledger, which says how far each stream has got. Only two things cause
// a report: a hole that cannot be filled, and a ledger that may lack a stream.
//
// Messages and reports reach the subscribers as queued upcalls, in the order of the calls. Not
// thread-safe.
#pragma once

#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/recovery/context.hpp"
#include "overlay/scribe/recovery/inbox.hpp"

namespace canopy::scribe::recovery {

class Receiver {
 public:
  explicit Receiver(const Context& context) : context_(context) {}

  // The member is owed what is published from now on.
  void begin_membership(Group& group, const Id& id);

  // Takes a message for the member, from the tree or from its publisher.
  void offer(Group& group, wire::Multicast&& message);
  void offer(Group& group, const wire::Multicast& message) {
    offer(group, wire::Multicast(message));
  }
  // Whether the member will still lack this message after offer().
  bool withholds(Group& group, const wire::Multicast& message);
  // A stream has got as far as the mark. The member fetches what it lacks of it, unless that was
  // published before `owed_from`.
  void expect(Group& group, const Id& id, const Mark& mark, MonoTime owed_from);
  // A congested link has dropped messages. They are not fetched, which would add to the congestion.
  void note_congestion(Group& group);

  // This node has a path to the root, perhaps after a time without one.
  void note_attached(Group& group);
  // Messages may be missing, so this surveys the ledger. `witness` names a publisher that the root
  // may not know of. Returns false if the member recovers nothing in this group.
  bool suspect(Group& group, const Id& id, PeerRef witness = {});
  // The same for a number of the tree's counter that may yet arrive, which would end the matter.
  void suspect_early(Group& group, const Id& id);
  // Whether the member is waiting for a survey or a fetch.
  bool is_behind(const Group& group, const Id& id) const;
  // Until this time, this node and its subtree have been away for longer than a ledger reaches.
  MonoTime absent_until(const Group& group) const {
    return std::max(group.recovery.absent_until, long_stall_at_);
  }
  // Delivers what is held, and reports what is or may be missing.
  void close(Group& group, const Id& id);
  void close_all();

  // Notes that this process has not run for a while.
  void stalled();
  void on_page(Group& group, const Id& id, const Page& page, MonoTime made_at);
  void on_publishers(Group& group, const Id& id, const SurveyReply& reply);
  void tick();
  MonoTime next_deadline() const { return reviews_.next(); }

 private:
  class Delivery;

  // A suspicion lasts until a ledger that was read after it has either covered it or caused a
  // warning.
  struct Suspicion {
    MonoTime began_at;
    MonoTime survey_at = never;
    std::uint64_t survey = 0;  // Only the reply to this survey or a later one counts.
    wire::Peers witnesses = {};
    bool is_early = false;  // It has come only from suspect_early().
  };

  bool applies_to(const Group& group) const;
  Inbox& inbox_of(Group& group);
  bool is_congested(const Inbox& inbox) const;
  // Whether an unknown stream may start at this batch. If the root has counted the previous
  // message too, and none of its count is missing here, that message came before the join.
  bool may_start(const Group& group, const wire::Multicast& message) const;
  // Whether pages have lately come for any group. They all share this node's link, and those of
  // their publishers.
  bool is_fetching() const;
  // Whether the stream's missing messages, or the answer to their fetch, may be waiting for a full
  // link.
  bool is_delayed(const Group& group, const Id& id, const Inbox::Stream& stream) const;
  // Whether missing messages may yet come through a former parent or a former root's relays.
  bool may_still_arrive(const Group& group, const Id& id) const;

  void offer_out_of_turn(Group& group, wire::Multicast&& message);
  void deliver(wire::Multicast&& message);
  void tell_resumers(const wire::Multicast& late);
  void drop(const wire::Multicast& message);
  void warn(Group& group, const Id& id, LossCause cause);
  void judge(Group& group, const Id& id, const SurveyReply& reply);
  void set_catching_up(Group& group, const Id& id, bool catching_up);

  // Schedules a review of the group, unless an earlier one is scheduled.
  void review_by(const Id& id, MonoTime time);
  void review_holes(Group& group, const Id& id);
  // Returns null, and forgets the suspicion, if it has ended by itself.
  Suspicion* suspicion_of(const Group& group, const Id& id);
  void review_suspicion(Group& group, const Id& id, Suspicion& suspicion);

  const Context& context_;
  IdMap<Suspicion> suspicions_;
  DeadlineSet<Id> reviews_;                // It has every group with a hole or a suspicion.
  std::uint64_t surveys_ = 0;              // The number of the latest survey, of any group.
  MonoTime fetched_at_ = MonoTime::min();  // When a page with batches last came, for any group.
  MonoTime stalled_at_ = MonoTime::min();
  // When a stall of more than the retention time last ended.
  MonoTime long_stall_at_ = MonoTime::min();
};

}  // namespace canopy::scribe::recovery
