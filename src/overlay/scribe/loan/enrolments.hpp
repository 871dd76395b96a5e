// A member's side of loans: reports to their borrowers, and delivers their batches in order. An
// *enrolment* is this node's part in one loan. It outlasts the tree's knowledge of that loan, so
// that a root's failure delays nothing. Not thread-safe.
#pragma once

#include <list>

#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/loan/loan_post.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe::loan {

class Enrolments {
 public:
  Enrolments(Environment& core, Post& post, GroupTable& table, LossReports& losses, Tree& tree)
      : core_(core), post_(post), table_(table), losses_(losses), tree_(tree) {}

  // The tree has announced Group::loan() and its latest number. The loan was `before` until now.
  void on_tree_news(Group& group, const Id& id, const wire::LoanRef& before, std::uint64_t latest);
  // A message has come through the tree, and may be the one that held batches wait for.
  void on_tree_multicast(const Id& id);

  // --- For a member of a group with a loan ---

  // Whether a join may complete. Otherwise Tree::complete_joins() is called later.
  bool admits_join(const Group& group, const Id& id);
  // Whether the group's LossMeter follows the borrower's numbers.
  bool is_in_step(const Group& group);
  // Works like recovery's Receiver::survey_start(), but asks the borrower if the root cannot know.
  void survey_start(Group& group, const Id& id);
  void room_changed(const Group& group);
  // Tells the borrower of this node's children, and of its own subscribers.
  void report(const Group& group, const Id& id, const wire::LoanRef& loan);
  // Calls `then(true)` once this node or its tree has the last message, or `then(false)` if that
  // takes too long.
  void fetch_last(const Group& group, const Id& id, std::function<void(bool)> then);
  void leave(const Group& group);

  // --- From borrowers ---

  // Prefetches the enrolment. Returns the loan's group, or zero if there is no enrolment.
  Id prefetch(const wire::LoanRef& loan);
  // Call before each batch of a run, with the groups of all. `next` starts at -prefetch_distance.
  static constexpr std::ptrdiff_t prefetch_distance = 6;
  void prefetch(std::span<const Id> groups, std::ptrdiff_t next) const;
  void on_batch(PeerRef from, const Batch& batch, Buffer body);
  void on_sync(PeerRef from, const Sync& sync);
  void on_last(const wire::LoanCall& call);
  // Returns whether this node takes part in the loan.
  bool on_beat(const wire::LoanRef& loan);

  void send_receipts();
  MonoTime next_receipts() const noexcept { return receipts_at_; }
  void leave_all();
  // Returns whether there is more to review.
  bool review();

 private:
  enum class Joining : std::uint8_t {
    no,       // No join concerns this enrolment.
    waiting,  // A join waits for the borrower's welcome.
    late      // The join has completed without the welcome, so messages may have been missed.
  };

  struct Enrolment {
    Id group;
    wire::LoanRef loan;
    std::uint64_t next = 0;    // The index of the next batch to deliver.
    std::uint64_t number = 0;  // The number of the message before that batch.
    // The LossMeter has not been told of this many messages up to `number`, because the tree has
    // yet to announce their reign.
    std::uint32_t unnoted = 0;
    bool unconfirmed = false;  // A receipt is due, and the loan is in `unconfirmed_`.
    Joining joining = Joining::no;
    bool welcomed = false;       // The borrower's first Sync has said where this member starts.
    bool follows_tree = true;    // The first batch waits for the root's earlier messages.
    bool lacks_last = false;     // A Sync has skipped batches, so the last message must be fetched.
    bool orphaned = false;       // The latest batch is unknown to the present root.
    unsigned quiet_reviews = 0;  // The reviews since the borrower was last heard.
    unsigned waiting_reviews = 0;  // The reviews spent waiting for the welcome, or holding batches.
    std::uint64_t end = UINT64_MAX;  // The index after the last batch, once the loan is closed.
    // The start of the reign that the tree has announced. It is 0 once the LossMeter follows that.
    std::uint64_t tree_number = 0;
    // The batches that cannot be delivered yet, by their indexes.
    std::map<std::uint64_t, std::pair<Batch, Buffer>> held = {};
  };
  // A call of fetch_last() that is waiting.
  struct LastFetch {
    wire::LoanRef loan;
    MonoTime deadline;
    std::function<void(bool)> then;
    MonoTime not_before = {};
  };

  Enrolment* find(const wire::LoanRef& loan) { return find_mapped(enrolments_, key_of(loan)); }
  Enrolment& enrol(const Group& group, const Id& id);
  Group* group_or_erase(Enrolment& enrolment);
  void finish_join(Group& group, Enrolment& enrolment);
  static bool is_ahead_of_tree(const Group& group, const Enrolment& enrolment, const Batch& batch);
  void deliver(Group& group, Enrolment& enrolment, const Batch& batch, Buffer body);
  void deliver_held(Group& group, Enrolment& enrolment);
  void note(Group& group, Enrolment& enrolment, LossCause cause = LossCause::peer_failure);
  void skip_to(Group& group, Enrolment& enrolment, const Sync& sync);
  void skip_to(Group& group, Enrolment& enrolment, const Batch& batch);
  void confirm_later(Enrolment& enrolment, const Batch& batch);
  void confirm(const Group& group, Enrolment& enrolment, std::uint32_t failed_probe = 0);
  static bool awaits_last(const Enrolment& enrolment);
  void finish_fetches();
  void review(Enrolment& enrolment);
  void erase(Enrolment& enrolment);
  std::vector<wire::LoanRef> all() const;

  Environment& core_;
  Post& post_;
  GroupTable& table_;
  LossReports& losses_;
  Tree& tree_;
  boost::unordered_flat_map<std::uint64_t, Enrolment> enrolments_;  // By key_of().
  std::size_t held_bytes_ = 0;
  std::vector<wire::LoanRef> unconfirmed_;
  std::size_t unconfirmed_cost_ = 0;
  MonoTime receipts_at_ = never;
  std::list<LastFetch> fetches_;
};

}  // namespace canopy::scribe::loan
