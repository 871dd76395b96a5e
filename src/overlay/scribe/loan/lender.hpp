// A root's side of loans: grants them, and gets them back before anything that needs the numbering
// or changes the group. Not thread-safe.
#pragma once

#include <list>

#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/loan/loan_post.hpp"
#include "overlay/scribe/root/roots.hpp"

namespace canopy::scribe::loan {

class Lender {
 public:
  Lender(Environment& core, Post& post, GroupTable& table, const FlowControl& flow,
         LossReports& losses, Roots& roots)
      : core_(core), post_(post), table_(table), flow_(flow), losses_(losses), roots_(roots) {}

  // In all of these, this node is the group's root.

  // `is_busy` says that publishes wait for credit.
  void on_call(Group& group, const wire::LoanCall& call, bool is_busy);
  // Starts to watch the borrower. This must follow whatever sets Group::loan(), even a handover.
  void watch(const Group& group, const Id& id);
  // Notes who publishes, and recalls a loan that stands in the way of this publish.
  void on_publish(Group& group, const wire::Publish& publish);
  // A crowded root calls this for each publish, to invite new publishers to borrow.
  void offer(const Group& group, const wire::Publish& publish);
  // Starts to end the loan, if any. Group::is_lent() is false once that is done.
  void recall(Group& group, const Id& id);
  // Recalls the loan, and expires all positions when it has been given back.
  void expire_positions_afterwards(Group& group, const Id& id);
  // Routes the change again once no borrower can bypass it.
  void postpone(Group& group, const Id& id, const wire::RoutedBody& change);

  // Returns whether this node is the root of the loan's group, and knows of the loan.
  bool on_beat(const wire::LoanRef& loan);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  // Returns whether there is more to review.
  bool review();

 private:
  // A loan that has been announced or granted.
  struct Lent {
    Id group;
    wire::LoanRef loan;
    unsigned quiet_reviews = 0;  // The reviews since the borrower's latest beat.
    // This score rises in each review that follows a complaint, and falls in the others.
    unsigned complaints = 0;
    std::uint32_t claim = 0;  // The number of the latest claim.
    bool complained = false;  // A member has complained since the latest review.
    bool recalled = false;
    bool borrower_failed = false;    // The loan is revoked soon, unless a beat comes.
    bool expires_positions = false;  // See expire_positions_afterwards().
  };
  // Who has been publishing to a group whose loan somebody has asked for.
  struct Contest {
    PeerRef latest;  // The latest publisher. It is only compared, and never looked up.
    MonoTime used_at = {};
    MonoTime changed_at = MonoTime::min();  // When `latest` last changed.
    std::uint64_t given_back = 0;           // The number in the latest `give_back`.
    int recalls = 0;  // Each recall doubles the time for which one peer must publish alone.
  };
  // A creation or change of a group that postpone() holds.
  struct Change {
    Id group;
    MonoTime since;
    wire::RoutedBody body;
  };

  Group* group_of(const Lent& lent);
  bool may_lend(const Group& group, const wire::LoanCall& call);
  bool keeps_for_lagging_child(const Group& group, const Id& id) const;
  void answer(const Group& group, const wire::LoanCall& call, std::uint32_t step);
  void on_ask(Group& group, const wire::LoanCall& call);
  void on_take(Group& group, const wire::LoanCall& call, bool is_busy);
  void on_claim(Group& group, const wire::LoanCall& call);
  void take_back(Group& group, const wire::LoanCall& call);
  void start_anew(Group& group, const Id& id);
  bool review(Lent& lent);
  void release_changes();

  Environment& core_;
  Post& post_;
  GroupTable& table_;
  const FlowControl& flow_;
  LossReports& losses_;
  Roots& roots_;
  std::map<std::uint64_t, Lent> lent_;  // By key_of().
  IdHashMap<Contest> contests_;
  std::list<Change> changes_;
  unsigned reviews_ = 0;
};

}  // namespace canopy::scribe::loan
