// A member's side of recovery. It passes messages through the group's Inbox, fetches what is
// missing, and reports a loss only when that has failed. Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/context.hpp"

namespace canopy::scribe::recovery {

class Receiver {
 public:
  explicit Receiver(const Context& context) : context_(context) {}

  // The member is owed what is published from now on.
  void begin_membership(Group& group, const Id& id);
  // For a member that has only just joined, and is owed earlier messages. Returns whether they will
  // be fetched or reported.
  bool backdate(Group& group, const Id& id, MonoTime since);
  // A subscriber resumes, which may have had the messages from before the join.
  void note_resume(Group& group);
  // Asks the root how far each stream had got before the join.
  void survey_start(Group& group, const Id& id);
  // The borrower's latest message, if it has sent none since it welcomed this member.
  void on_loan_start(Group& group, const wire::Multicast& last);
  // Takes a message for the member that the tree or a loan has brought for the first time.
  void offer(Group& group, wire::Multicast&& message);
  void offer(Group& group, const wire::Multicast& message) {
    offer(group, wire::Multicast(message));
  }
  // The same for one that a pattern's tree has brought behind a later one, perhaps a second time.
  void offer_overtaken(Group& group, const wire::Multicast& message);
  // For a message whose number has been counted as missing. If the member has not been told of that
  // yet, this accounts for it and returns true, and the caller must offer it.
  static bool reclaim(Group& group, const wire::Multicast& message);
  // Whether the member will still lack this message after offer().
  bool withholds(Group& group, const wire::Multicast& message);
  // Each stream goes on from its next batch, whatever lies before that.
  void loosen(Group& group, const Id& id);

  // This node's path to the root may have changed.
  void note_root(Group& group, const Id& id);
  // The root's numbers show a hole or a new root, which may still explain itself.
  void suspect(Group& group, const Id& id);
  // They show that `count` messages did not arrive, or with 0 that some may not have. Returns false
  // if the caller is to report that at once.
  bool doubt(Group& group, const Id& id, std::uint64_t count, LossCause cause);
  // Delivers what is held, and reports what is missing or in doubt.
  void close(Group& group, const Id& id);
  void close_all();
  void stalled();

  void on_page(Group& group, const Id& id, const Page& page, MonoTime made_at);
  void on_publishers(Group& group, const Id& id, const SurveyReply& reply);

  void tick();
  MonoTime next_deadline() const { return reviews_.next(); }

 private:
  class Delivery;

  // It lasts from the first sign of a failure in a group until nothing is missing or in doubt.
  struct Incident {
    MonoTime began_at;
    MonoTime lasts_until = {};  // at least
    MonoTime fetched_at = MonoTime::min();
    wire::Peers former_roots = {};
    bool root_changed = false;
    MonoTime survey_at = never;
    std::uint64_t survey = 0;  // only the answer to this one or a later one counts
    // While Group::in_doubt:
    MonoTime delayed_at = {};  // when a hole was last known to be a delay
    MonoTime doubted_at = {};
    std::uint64_t missing = 0;
    LossCause missing_cause = LossCause::peer_failure;
    std::optional<LossCause> unknown_loss = {};
  };

  bool applies_to(const Group& group) const;
  Inbox& inbox_of(Group& group);
  Incident& incident_of(const Id& id);
  void end_incident(Group& group, const Id& id);
  bool is_loose(const Inbox& inbox) const;
  bool follows_outage(const Id& id) const;
  bool may_start(const Group& group, const wire::Multicast& message) const;
  bool is_fetching() const;
  bool is_delayed(const Group& group, const Id& id, const Inbox::Stream& stream) const;
  bool may_still_arrive(const Group& group, const Id& id) const;
  void offer_chained(Group& group, wire::Multicast&& message);
  void offer_unchained(Group& group, wire::Multicast&& message);
  void deliver(wire::Multicast&& message);
  void drop(Inbox& inbox, const wire::Multicast& message);
  void set_catching_up(Group& group, const Id& id, bool catching_up);

  void review_by(const Id& id, MonoTime time);
  void on_start(Group& group, const Id& id, const Publishers& publishers);
  void start_stream(Group& group, const Id& id, const Mark& mark);
  void start_survey(const Id& id, MonoTime time);
  void ask(const Id& id, Inbox::Stream& stream);
  void review_holes(Group& group, const Id& id);
  void review_doubt(Group& group, const Id& id, Incident& incident);
  void end_doubt(Group& group, const Id& id, Incident& incident, bool is_complete);
  void review(const Id& id);

  const Context& context_;
  IdMap<Incident> incidents_;
  DeadlineSet<Id> reviews_;
  std::uint64_t surveys_ = 0;
  MonoTime fetched_at_ = MonoTime::min();  // for any group
  MonoTime stalled_at_ = MonoTime::min();
  MonoTime long_stall_at_ = MonoTime::min();
};

}  // namespace canopy::scribe::recovery
