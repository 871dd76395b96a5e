// A publisher's side of loans: when it asks for one, and when it gives one back. Not thread-safe.
#pragma once

#include <set>

#include "overlay/scribe/loan/loan_sender.hpp"
#include "overlay/scribe/plan/group_load.hpp"

namespace canopy::scribe::loan {

// The publishes that this node sends through roots.
class TreePublishes {
 public:
  // The id of the group's latest one that the root has not acknowledged, or 0.
  virtual std::uint64_t last_in_flight(const Id& group) const = 0;
  virtual std::size_t backlog(const Id& group) const = 0;
  // Borrower::way_of() may have changed. Must not call back.
  virtual void resume(const Id& group) = 0;

 protected:
  ~TreePublishes() = default;
};

class Borrower {
 public:
  enum class Phase : std::uint8_t {
    asking,     // the tree's peers report; publishes still go to the root
    taking,     // publishes wait for the root's latest number
    numbering,  // publishes go to the members
    draining,   // publishes wait for the members' receipts
    returning   // publishes go to the root, which holds them until it has the numbering back
  };
  enum class Way : std::uint8_t { tree, wait, direct };

  struct Loan : Sender::Stream {
    wire::GroupName name;
    Phase phase = Phase::asking;
    bool waited_for = false;      // by a publish
    bool claiming = false;        // the root that knows of it may have gone
    bool has_older_peer = false;  // in its tree, of version 0.4.0 or earlier
    bool spares_root = false;     // it is never given back for a relay plan (spares_link())
    bool takes_early = false;     // the latest `take` followed unacknowledged publishes
    std::uint32_t claims = 0;
    unsigned reviews = 0;  // in this phase, or since the latest publish
    MonoTime claimed_at = {};
    MonoTime call_at = never;
    std::uint64_t deposited_id = 0;
    std::set<PeerRef> awaited;
    std::set<PeerRef> reported;
    std::unique_ptr<GroupLoad> load;  // with several members on other machines
  };

  Borrower(Environment& core, Post& post, TreePublishes& tree)
      : core_(core), post_(post), tree_(tree) {}

  // This node keeps publishing to the group. Without a `root`, the request is routed.
  void ask(const Id& group, const wire::GroupName& name, PeerRef root);
  std::size_t size() const noexcept { return loans_.size(); }

  // Whether busy groups are to share the carrier, instead of getting a relay plan each.
  bool prefers_carrier() const;
  // Whether even a group's first message is to wait for a loan, because trees would overload links.
  bool is_eager() const;

  // A loan stays valid across the next two functions, unless the way is the tree.
  Loan* find(const Id& group);
  Loan* find(const wire::GroupName& name);  // may miss one
  // For the group's next batch. One that `needs_root` ends the loan.
  Way way_of(Loan& loan, std::size_t bytes, bool needs_root);
  void send(Loan& loan, Outgoing&& message);
  void end_turn() { sender_.send_bundles(); }

  void heard_from(PeerRef peer) { sender_.heard_from(peer); }
  void on_call(PeerRef from, const wire::LoanCall& call);
  // Call before each receipt of a run, with the serials of those that follow.
  void prefetch(std::span<const std::uint32_t> serials);
  // Probably the loan of this name. It does not read the loan, which can then be prefetched.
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
  struct Pause {
    MonoTime until = {};
    Duration length = {};
  };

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
  void on_unknown(PeerRef from, const wire::LoanCall& call);
  void take(Loan& loan);
  void claim(Loan& loan);
  void remove_member(Loan& loan, PeerRef peer);
  void review_audience(Loan& loan);
  bool needs_plan(Loan& loan, std::size_t bytes);
  void pause(const Id& group);
  bool is_cut_off(const Loan& loan) const;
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
  std::map<std::uint32_t, Loan> loans_;
  boost::unordered_flat_map<std::uint32_t, Loan*> by_serial_;
  boost::unordered_flat_map<std::size_t, Loan*> by_name_;  // by its hash
  IdHashMap<Loan*> by_group_;
  IdHashMap<Pause> pauses_;
  std::map<std::uint32_t, Unsettled> unsettled_;  // by serial
  std::uint32_t last_serial_ = 0;
  std::size_t starting_ = 0;    // loans that have no numbering yet
  std::size_t calls_left_ = 0;  // to be routed before the next review
  unsigned reviews_ = 0;
  MonoTime reviewed_at_ = {};
  MonoTime offered_at_ = MonoTime::min();  // by a crowded root
};

}  // namespace canopy::scribe::loan
