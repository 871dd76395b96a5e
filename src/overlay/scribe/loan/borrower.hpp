// A publisher's side of loans: when it asks for one, and when it gives one back. loan_sender.hpp
// sends the batches in between, and README.md explains the protocol. Not thread-safe.
#pragma once

#include <set>

#include "overlay/scribe/loan/ask_delays.hpp"
#include "overlay/scribe/loan/loan_sender.hpp"
#include "overlay/scribe/plan/group_load.hpp"

namespace canopy::scribe::loan {

// The publishes that this node sends through roots.
class TreePublishes {
 public:
  // The id of the group's latest publish that the root has not acknowledged, or 0.
  virtual std::uint64_t last_in_flight(const Id& group) const = 0;
  // The bytes of the group's publishes that are in flight, and of the next one that waits.
  virtual std::size_t backlog(const Id& group) const = 0;
  // Borrower::way_of() may have changed. This function must not call back.
  virtual void resume(const Id& group) = 0;

 protected:
  ~TreePublishes() = default;
};

class Borrower {
 public:
  // A loan only moves forwards through these, and only enter() moves it.
  enum class Phase : std::uint8_t {
    asking,     // The tree's peers report. Publishes normally still go to the root.
    taking,     // Publishes wait for the root's latest number.
    numbering,  // Publishes go to the members.
    draining,   // Publishes wait for the members' receipts.
    returning   // Publishes go to the root, which holds them until it has the numbering back.
  };
  // Where a publish goes: to the root, nowhere until TreePublishes::resume(), or to the members.
  enum class Way : std::uint8_t { tree, wait, direct };

  struct Loan : Sender::Stream {
    wire::GroupName name;
    Phase phase = Phase::asking;
    bool waited_for = false;   // A publish has been told Way::wait, and must be resumed.
    bool claiming = false;     // The root may have gone, and none has adopted the loan yet.
    bool spares_root = false;  // The root has reported spares_link().
    bool takes_early = false;  // The latest `take` followed unacknowledged publishes.
    std::uint32_t claims = 0;  // This numbers the claims, so that old answers are ignored.
    unsigned reviews = 0;      // The reviews in this phase, or since the latest publish.
    MonoTime claimed_at = {};
    MonoTime call_at = never;  // The claim or the return is routed again at this time.
    std::uint64_t deposited_id = 0;
    // While asking, these are the peers of the tree that have yet to report, and those that have.
    std::set<PeerRef> awaited;
    std::set<PeerRef> reported;
    std::unique_ptr<GroupLoad> load;  // This exists exactly while the stream is wide.
  };

  Borrower(Environment& core, Post& post, TreePublishes& tree)
      : core_(core), post_(post), tree_(tree) {}

  // Asks for the group's loan, unless a limit or delay forbids that. Without a `root`, the request
  // is routed.
  void ask(const Id& group, const wire::GroupName& name, PeerRef root);
  std::size_t size() const noexcept { return loans_.size(); }

  // Whether busy groups are to share the carrier, instead of getting a relay plan each.
  bool prefers_carrier() const;
  // Whether even a group's first message is to wait for a loan, because trees would overload links.
  bool is_eager() const;

  Loan* find(const Id& group);
  // This misses a loan if another name has the same hash.
  Loan* find(const wire::GroupName& name);
  // Decides on the group's next batch. A batch that `needs_root` ends the loan. The loan may have
  // been erased if the result is Way::tree.
  Way way_of(Loan& loan, std::size_t bytes, bool needs_root);
  void send(Loan& loan, Outgoing&& message);
  void end_turn() { sender_.send_bundles(); }

  void heard_from(PeerRef peer) { sender_.heard_from(peer); }
  void on_call(PeerRef from, const wire::LoanCall& call);
  // Call before each receipt of a run, with the serials of those that follow.
  void prefetch(std::span<const std::uint32_t> serials);
  // Returns what is probably the loan of this name, without reading it, so that the caller can
  // prefetch it.
  const Loan* guess(std::string_view name) const;
  void on_receipt(PeerRef from, const Receipt& receipt);
  void on_echo(PeerRef from, const Echo& echo);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  // A partition may have healed.
  void peer_returned();

  void end_all();
  // Gives everything back without waiting any longer.
  void abandon_all();

  // Returns whether there is more to review.
  bool review();
  void check_receipts();
  MonoTime next_check() const noexcept { return sender_.next_check(); }

 private:
  // A loan that has ended without its root, whose members may be beyond a partition.
  struct Unsettled {
    wire::LoanCall give_back;
    unsigned repeats_left = 0;
  };

  Loan* find(std::uint32_t serial);
  void for_each(const std::function<void(Loan&)>& visit);
  wire::LoanCall call_of(const Loan& loan, std::uint32_t step) const;
  void enter(Loan& loan, Phase phase);
  void on_report(Loan& loan, PeerRef from, const wire::LoanCall& call);
  void take_if_complete(Loan& loan);
  void on_root_found(Loan& loan, PeerRef root);
  void on_grant(Loan& loan, const wire::LoanCall& call);
  void on_adopt(Loan& loan, PeerRef from, const wire::LoanCall& call);
  void on_want_last(Loan& loan, PeerRef from);
  void on_unknown(PeerRef from, const wire::LoanCall& call);
  void send_to_root(const Loan& loan, wire::LoanCall call);
  void resume_publishes(Loan& loan);
  void take(Loan& loan);
  void claim(Loan& loan);
  void remove_member(Loan& loan, PeerRef peer);
  void review_audience(Loan& loan);
  bool needs_plan(Loan& loan, std::size_t bytes);
  bool is_cut_off(const Loan& loan) const;
  bool was_paused(MonoTime now) const;
  void end(Loan& loan);
  void proceed(Loan& loan);
  void give_back(Loan& loan, errc result);
  void erase(Loan& loan);
  void erase_unsettled(Loan& loan);
  bool repeat_unsettled();
  void review(Loan& loan);
  void repeat_call(Loan& loan);
  void deposit_last(Loan& loan);
  void send_beats();

  Environment& core_;
  Post& post_;
  TreePublishes& tree_;
  Sender sender_{core_, post_};
  std::map<std::uint32_t, Loan> loans_;  // By serial. The next three maps are faster indexes.
  boost::unordered_flat_map<std::uint32_t, Loan*> by_serial_;
  boost::unordered_flat_map<std::size_t, Loan*> by_name_;  // By the hash of the name.
  IdHashMap<Loan*> by_group_;
  AskDelays delays_;
  std::map<std::uint32_t, Unsettled> unsettled_;  // By serial.
  std::uint32_t last_serial_ = 0;
  std::size_t starting_ = 0;    // The number of loans that are asking or taking.
  std::size_t calls_left_ = 0;  // This many more repeated calls may be routed before a review.
  unsigned reviews_ = 0;
  MonoTime reviewed_at_ = {};
  MonoTime offered_at_ = MonoTime::min();  // A crowded root last offered loans at this time.
};

}  // namespace canopy::scribe::loan
