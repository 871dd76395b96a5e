// Brings the root's ledger to the members that ask for it.
//
// Surveys merge on their way up the tree. A member concludes from a reply that it lacks nothing, so
// the ledger must have been read after the member asked. Each node therefore numbers the surveys
// that it passes on, and a reply counts only for the askers that came before its survey left. Not
// thread-safe.
#pragma once

#include "overlay/scribe/recovery/ledgers.hpp"
#include "overlay/scribe/recovery/receiver.hpp"

namespace canopy::scribe::recovery {

class Surveys {
 public:
  Surveys(const Context& context, Ledgers& ledgers, Receiver& receiver)
      : context_(context), ledgers_(ledgers), receiver_(receiver) {}

  // Takes a survey from a child, from this node's member, or from `resumers`.
  void on_survey(Group& group, PeerRef from, const wire::RecoveryData& data, const Survey& survey);
  // Takes a reply from the parent, or at the root from this node.
  void on_reply(Group& group, const Id& id, SurveyReply reply);
  // Answers the open surveys at the root, if the ledger is final now.
  void ledger_changed(Group& group, const Id& id);

  void tick();
  MonoTime next_deadline() const { return timers_.next(); }

 private:
  struct Asker {
    std::uint64_t number = 0;  // The asker's number for its survey, which the reply must carry.
    std::uint64_t needs = 0;   // The first of this node's numbers whose reply answers it.
  };
  // The surveys of one group that have no final reply yet.
  struct Open {
    std::multimap<PeerRef, Asker> askers;  // It has each asker's oldest and two newest surveys.
    wire::Peers witnesses;                 // The root must hear these before it answers.
    MonoTime passed_at = MonoTime::min();
    std::uint64_t passed = 0;  // The number of the survey that was passed on last.
    // This node was the root then, so it awaits that survey's witnesses.
    bool was_passed_as_root = false;
    // A survey has come since then. The timer passes it on, and otherwise forgets this record.
    bool is_due = false;
  };

  void pass_on(Group& group, const Id& id, Open& open);
  void answer(Group& group, const Id& id, PeerRef asker, const SurveyReply& reply);

  const Context& context_;
  Ledgers& ledgers_;
  Receiver& receiver_;
  IdMap<Open> open_;
  DeadlineSet<Id> timers_;
  std::uint64_t last_number_ = 0;
};

}  // namespace canopy::scribe::recovery
