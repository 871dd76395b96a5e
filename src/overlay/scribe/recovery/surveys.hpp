// Brings the root's list of publishers to the members that ask for it. Questions merge on their way
// up the tree, and an answer counts only for those that came before its own was sent.
// Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/ledgers.hpp"
#include "overlay/scribe/recovery/receiver.hpp"

namespace canopy::scribe::recovery {

class Surveys {
 public:
  Surveys(const Context& context, Ledgers& ledgers, Receiver& receiver)
      : context_(context), ledgers_(ledgers), receiver_(receiver) {}

  // From a child, this node's member, or `resumers`.
  void on_survey(Group& group, PeerRef from, const wire::RecoveryData& data, const Survey& survey);
  // From the parent, or at the root from this node.
  void on_reply(Group& group, const Id& id, const SurveyReply& reply);
  // At the root: answers if the ledger is complete now.
  void ledger_changed(Group& group, const Id& id);

  void tick();
  MonoTime next_deadline() const { return timers_.next(); }

 private:
  struct Asker {
    std::uint64_t number = 0;  // its own
    std::uint64_t needs = 0;   // the first of this node's numbers that answers it
  };
  struct Open {
    std::multimap<PeerRef, Asker> askers;
    wire::Peers former_roots;
    MonoTime passed_at = MonoTime::min();
    std::uint64_t passed = 0;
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
