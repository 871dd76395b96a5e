// The ledgers of the groups whose root this node is or has lately been. A ledger says which streams
// a group has had lately, and how far each has got. Members compare it with what they have.
//
// A *witness* is a peer that may know of acknowledged messages which the ledger lacks: another root
// of the group, the borrower of a loan, or a publisher that a failed root had listed. The root asks
// each witness for a copy of its ledger and for the end of its own stream.
//
// Members take a ledger as proof that they lack nothing. So for every acknowledged message of the
// ledger's lifetime, one of these must hold:
//   - an entry of its stream has reached its index;
//   - a witness that knows of it is still awaited, so that the ledger is not final;
//   - it is no younger than the ledger's *gap*, which makes members count or warn instead.
//
// Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/source.hpp"

namespace canopy::scribe::recovery {

class Ledgers {
 public:
  Ledgers(const Context& context, Source& source) : context_(context), source_(source) {}

  // Enters a message that this root is numbering, and sets its Chain::continues.
  void note(const Group& group, wire::Multicast& message);
  // Enters how far the borrower's stream has got during a loan that has ended.
  void note_returned_loan(const Group& group, const wire::LoanCall& call);
  // Raises the stream's entry to the mark. Returns whether the mark was beyond it.
  bool note(const Id& id, const Mark& mark, bool is_numbered);
  void note_witness(const Group& group, const Id& id, PeerRef peer);
  // Notes that messages may have been acknowledged up to now of which no known peer can tell.
  void note_gap(const Group& group, const Id& id);
  // Returns the boot marks of the processes that together know all that the ledger has or awaits.
  // The root lists them in its replicated state. Returns nothing if the ledger may lack a
  // publisher, or has too many.
  std::optional<std::vector<std::uint64_t>> sources(const Group& group, const Id& id) const;
  // This node takes over from a failed root. The last two arguments are GroupState::listing_root
  // and GroupState::publishers, as that root had replicated them.
  void succeed(const Group& group, const Id& id, std::uint64_t listing_root,
               std::span<const std::uint64_t> listed);

  // --- Handovers ---
  // Adds to the state of a handover what the successor needs for take_over().
  void describe(wire::GroupState& state) const;
  // The successor has confirmed the handover, and now gets the ledger unasked.
  void handed_over(Group& group, const Id& id, PeerRef successor);
  // This node has accepted a handover. `root_since` is what Group::root_since was before it.
  void take_over(Group& group, PeerRef from, const wire::GroupState& state, MonoTime root_since);

  // Asks the witnesses that have not answered, and gives up on those that will not. It is called
  // only while a survey is open, so witnesses cost no messages unless somebody needs the ledger.
  void ask_witnesses(const Id& id);
  Publishers publishers(const Id& id) const;
  void send_copy(PeerRef to, const Id& id, bool handover);
  // Merges a witness's marks, gap, witnesses and covered roots.
  void on_copy(PeerRef from, const wire::RecoveryData& data, const LedgerCopy& copy);

  void tick();
  MonoTime next_deadline() const { return expiries_.next(); }

 private:
  struct Entry {
    StreamId stream;
    // The highest index that is known to exist. It never decreases, and is at least `numbered`.
    std::uint64_t index = 0;
    std::uint64_t numbered = 0;     // The highest index that this root or its loan has numbered.
    MonoTime at = MonoTime::min();  // The time of the latest message.
  };
  struct Witness {
    enum class State : std::uint8_t {
      // The ledger is not final while any witness is in this state.
      awaited,
      // It has sent a final copy, or was given up after its silence. It is awaited again if it is
      // named again, because it may have served as a root since.
      heard,
      // It was given up as mute (Context::is_mute), and naming it again has no effect.
      ended,
    };
    PeerRef peer;
    MonoTime since;                        // When it was last named as a witness.
    MonoTime first_asked_at = never;       // When the present wait for its answer began.
    MonoTime wanted_at = MonoTime::min();  // When a survey last waited for it.
    MonoTime asked_at = MonoTime::min();   // When it was last sent a request.
    State state = State::awaited;
  };
  struct Ledger {
    boost::container::small_vector<Entry, 1> entries;  // They are sorted by stream.
    std::vector<Witness> witnesses;
    // Messages up to this time may be missing from the entries. It never decreases.
    MonoTime gap_at = MonoTime::min();
    // The ledger reaches back to this time or to Group::root_since, whichever is earlier.
    MonoTime known_since = never;
    // When this node last succeeded a failed root without finding all of its publishers. For a
    // lifetime after that, it cannot list the group's publishers for its own successor.
    MonoTime unlisted_at = MonoTime::min();
    // The boot marks of the latest *covered* roots. Such a root knew nothing that this ledger or
    // its other witnesses lack, so giving it up leaves no gap.
    std::vector<std::uint64_t> covered_roots;
  };

  bool applies_to(const Group& group) const;
  Duration lifetime() const { return ledger_lifetime(context_.core.config); }
  Ledger& ledger_of(const Id& id);
  // Finds or adds the entry. If there is no room, it sets a gap and returns null.
  Entry* entry_of(const Id& id, const StreamId& stream);
  void await(const Id& id, PeerRef peer);
  // Counts a request to the peer, and returns whether to send it.
  bool may_ask(PeerRef peer);
  bool is_covered(const Ledger& ledger, PeerRef peer) const;
  void set_gap(const Id& id, Ledger& ledger, MonoTime time);

  const Context& context_;
  Source& source_;
  IdMap<Ledger> ledgers_;
  DeadlineSet<Id> expiries_;
  // The number of requests, for all groups, since each peer's latest answer.
  std::map<PeerRef, std::size_t> unanswered_;
};

}  // namespace canopy::scribe::recovery
