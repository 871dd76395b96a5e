// For each group whose root this node is or has lately been: who has published, and how far.
//
// A witness is a peer that may know of other messages, which is another root or the borrower of a
// loan. A ledger is complete once its witnesses have answered. Otherwise it has a gap.
// Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/source.hpp"

namespace canopy::scribe::recovery {

class Ledgers {
 public:
  Ledgers(const Context& context, Source& source) : context_(context), source_(source) {}

  // This root is numbering the message. Sets Chain::continues.
  void note(const Group& group, wire::Multicast& message);
  void note_returned_loan(const Group& group, const wire::LoanCall& call);
  // Returns whether the mark is news.
  bool note(const Id& id, const Mark& mark, bool is_numbered);
  void note_witness(const Group& group, const Id& id, PeerRef peer);
  // Messages may have been acknowledged of which no known peer can tell.
  void note_gap(const Group& group, const Id& id);
  // The boot marks of the processes that together know all that the ledger has or awaits. Nothing
  // if it may lack a publisher.
  std::optional<std::vector<std::uint64_t>> sources(const Group& group, const Id& id) const;
  // This node takes over from a failed root, whose state had these two fields.
  void succeed(const Group& group, const Id& id, std::uint64_t listing_root,
               std::span<const std::uint64_t> listed);

  // --- Handovers ---
  void describe(wire::GroupState& state) const;
  void handed_over(Group& group, const Id& id, PeerRef successor);
  // `root_since` is what Group::root_since was before.
  void take_over(Group& group, PeerRef from, const wire::GroupState& state, MonoTime root_since);

  // Asks the witnesses that have not answered, and gives up on those that will not.
  void ask_witnesses(const Id& id);
  Publishers publishers(const Id& id) const;
  void send_copy(PeerRef to, const Id& id, bool handover);
  void on_copy(PeerRef from, const wire::RecoveryData& data, const LedgerCopy& copy);

  void tick();
  MonoTime next_deadline() const { return expiries_.next(); }

 private:
  struct Entry {
    StreamId stream;
    std::uint64_t index = 0;
    std::uint64_t numbered = 0;  // the latest index that this root or its loan has passed
    MonoTime at = MonoTime::min();
  };
  struct Witness {
    enum class State : std::uint8_t { awaited, heard, ended };
    PeerRef peer;
    MonoTime since;
    MonoTime first_asked_at = never;
    MonoTime wanted_at = MonoTime::min();
    MonoTime asked_at = MonoTime::min();
    State state = State::awaited;
  };
  struct Ledger {
    boost::container::small_vector<Entry, 1> entries;  // sorted
    std::vector<Witness> witnesses;
    MonoTime gap_at = MonoTime::min();
    MonoTime known_since = never;            // if that is earlier than Group::root_since
    MonoTime unlisted_at = MonoTime::min();  // a root has failed whose publishers are unknown
    // The boot marks of the latest roots that knew nothing which this ledger or its other witnesses
    // lack. Giving one of them up leaves no gap.
    std::vector<std::uint64_t> covered_roots;
  };

  bool applies_to(const Group& group) const;
  Duration lifetime() const { return ledger_lifetime(context_.core.config); }
  Ledger& ledger_of(const Id& id);
  Entry* entry_of(const Id& id, const StreamId& stream);
  void await(const Id& id, PeerRef peer);
  bool may_ask(PeerRef peer);
  bool is_covered(const Ledger& ledger, PeerRef peer) const;
  void set_gap(const Id& id, Ledger& ledger, MonoTime time);

  const Context& context_;
  Source& source_;
  IdMap<Ledger> ledgers_;
  DeadlineSet<Id> expiries_;
  std::map<PeerRef, std::size_t> unanswered_;  // requests since each peer's latest answer
};

}  // namespace canopy::scribe::recovery
