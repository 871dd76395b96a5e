// A member's side of recovery. It passes messages through the group's Inbox, fetches what is
// missing, and reports a loss only when that has failed.
//
// Two signs show a missing message. A *hole* in a stream names the messages, and Inbox handles it.
// The root's numbers only count them, and raise a *doubt* (doubt.hpp). One message can show in
// both, so Inbox::accounted keeps it from being reported twice.
//
// While a group has a hole or a doubt, it has an Incident and a scheduled review. Messages and
// reports reach the subscribers as queued upcalls, in the order of the calls. Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/context.hpp"
#include "overlay/scribe/recovery/doubt.hpp"

namespace canopy::scribe::recovery {

class Receiver {
 public:
  explicit Receiver(const Context& context) : context_(context) {}

  // The member is owed what is published from now on.
  void begin_membership(Group& group, const Id& id);
  // Makes a member that has only just joined owed the messages from `since` on. Returns whether
  // they will be fetched or reported.
  bool backdate(Group& group, const Id& id, MonoTime since);
  // Notes that a subscriber resumes, which may have had the messages from before the join.
  void note_resume(Group& group);
  // Asks the root how far each stream had got before the join.
  void survey_start(Group& group, const Id& id);
  // Starts the borrower's stream after `last`, its latest message. The borrower must have sent none
  // since it welcomed this member.
  void on_loan_start(Group& group, const wire::Multicast& last);
  // Takes a message for the member that the tree or a loan has brought for the first time.
  void offer(Group& group, wire::Multicast&& message);
  void offer(Group& group, const wire::Multicast& message) {
    offer(group, wire::Multicast(message));
  }
  // Takes back the loss of a message whose number has been counted as missing, if the member has
  // not been told of that yet. If this returns true, the caller must offer the message.
  static bool reclaim(Group& group, const wire::Multicast& message);
  // Whether the member will still lack this message after offer().
  bool withholds(Group& group, const wire::Multicast& message);
  // Lets each stream go on from its next batch, whatever lies before that. Nothing is fetched, and
  // the root's numbers count what is missing.
  void loosen(Group& group, const Id& id);

  // This node's path to the root may have changed.
  void note_root(Group& group, const Id& id);
  // The root's numbers show a missing message or a new root, which may still explain itself. This
  // surveys the ledger early, before they count as a loss.
  void suspect(Group& group, const Id& id);
  // The root's numbers show that `count` messages did not arrive, or with 0 that some may not have.
  // If this returns true, the Receiver will fetch or report them. Otherwise the caller must report
  // them at once.
  bool doubt(Group& group, const Id& id, std::uint64_t count, LossCause cause);
  // Delivers what is held, and reports what is missing or in doubt.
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

  // An incident lasts from the first sign of a failure in a group until nothing is missing or in
  // doubt.
  struct Incident {
    MonoTime began_at;
    // After a change of the path to the root, the incident lasts at least until then. It keeps
    // `former_roots` for a doubt that the root's numbers raise later.
    MonoTime lasts_until = {};
    MonoTime fetched_at = MonoTime::min();  // When the latest page came.
    wire::Peers former_roots = {};          // Surveys name them to the root as witnesses.
    // When the next survey is due. During a doubt, `never` means that a final reply has come.
    MonoTime survey_at = never;
    std::uint64_t survey = 0;  // Only the reply to this survey or a later one ends the surveying.
    Doubt doubt = {};

    bool has_rejoined() const noexcept { return lasts_until != MonoTime{}; }
  };

  bool applies_to(const Group& group) const;
  Inbox& inbox_of(Group& group);
  Incident& incident_of(const Id& id);
  void end_incident(Group& group, const Id& id);
  // Whether new streams start loose. That holds for a ledger's lifetime after a loosening, because
  // a ledger lists the messages that were passed over for so long.
  bool is_loose(const Inbox& inbox) const;
  // Whether this node has lately been paused or has rejoined the tree. A parent cannot tell a child
  // that was out of reach from a slow one, so it reports congestion for both.
  bool follows_outage(const Id& id) const;
  // Whether an unknown stream may start at this batch. If the root has numbered the previous
  // message too, and none of its numbers is missing here, that message came before the join.
  bool may_start(const Group& group, const wire::Multicast& message) const;
  // Whether pages have lately come for any group. They all share this node's link, and those of
  // their publishers.
  bool is_fetching() const;
  // Whether the stream's missing messages, or the answer to their fetch, may be waiting for a full
  // link. A publisher that still holds the group's loan has not failed.
  bool is_delayed(const Group& group, const Id& id, const Inbox::Stream& stream) const;
  // Whether missing messages may yet come through a former parent or a former root's relays.
  bool may_still_arrive(const Group& group, const Id& id) const;
  void offer_chained(Group& group, wire::Multicast&& message);
  // Takes a message without a chain, whose publisher keeps nothing.
  void offer_unchained(Group& group, wire::Multicast&& message);
  void deliver(wire::Multicast&& message);
  void drop(Inbox& inbox, const wire::Multicast& message);
  void set_catching_up(Group& group, const Id& id, bool catching_up);

  // Schedules a review of the group, unless an earlier one is scheduled.
  void review_by(const Id& id, MonoTime time);
  // Takes the reply to survey_start().
  void on_start(Group& group, const Id& id, const Publishers& publishers);
  void start_stream(Group& group, const Id& id, const Mark& mark);
  void start_survey(const Id& id, MonoTime time);
  void ask(const Id& id, Inbox::Stream& stream);
  void review_holes(Group& group, const Id& id);
  void review_doubt(Group& group, const Id& id, Incident& incident);
  // Reports the doubt's losses, unless the ledger has explained them.
  void end_doubt(Group& group, const Id& id, Incident& incident, bool is_explained);
  void review(const Id& id);

  const Context& context_;
  IdMap<Incident> incidents_;
  DeadlineSet<Id> reviews_;
  std::uint64_t surveys_ = 0;              // The number of the latest survey, of any group.
  MonoTime fetched_at_ = MonoTime::min();  // When a page with batches last came, for any group.
  MonoTime stalled_at_ = MonoTime::min();
  // When a stall of more than the retention time last ended. It counts as a gap in all groups.
  MonoTime long_stall_at_ = MonoTime::min();
};

}  // namespace canopy::scribe::recovery
