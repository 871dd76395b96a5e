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
  // Group::loan has been set, also by a handover.
  void watch(const Group& group, const Id& id);
  void on_publish(Group& group, const wire::Publish& publish);
  // This root is crowded.
  void offer(const Group& group, const wire::Publish& publish);
  // Starts to end the loan, if any. Group::lent is false once that is done.
  void recall(Group& group, const Id& id);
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
  struct Lent {
    Id group;
    wire::LoanRef loan;
    unsigned quiet_reviews = 0;
    unsigned complaints = 0;  // rises in reviews that follow one, and falls in others
    std::uint32_t claim = 0;
    bool complained = false;
    bool recalled = false;
    bool borrower_failed = false;
    bool expires_positions = false;
  };
  // The publishers of a group that somebody has asked for.
  struct Contest {
    PeerRef latest;  // only compared
    MonoTime used_at = {};
    MonoTime changed_at = MonoTime::min();
    std::uint64_t given_back = 0;  // the number in the latest such call
    int recalls = 0;               // each doubles the time for which one peer must publish alone
  };
  struct Change {
    Id group;
    MonoTime since;
    wire::RoutedBody body;
  };

  Group* group_of(const Lent& lent);
  bool may_lend(const Group& group, const wire::LoanCall& call);
  bool keeps_for_lagging_child(const Group& group, const Id& id) const;
  void answer(const Group& group, const wire::LoanCall& call, std::uint32_t step);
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
  std::map<std::uint64_t, Lent> lent_;  // by key_of()
  IdHashMap<Contest> contests_;
  std::list<Change> changes_;
  unsigned reviews_ = 0;
};

}  // namespace canopy::scribe::loan
