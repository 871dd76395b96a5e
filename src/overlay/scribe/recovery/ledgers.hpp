// The ledgers of the groups whose root this node is or has lately been. A ledger says which streams
// a group has had lately, and how far each has got. Members compare it with what they have.
//
// A *witness* is a peer that may know of acknowledged messages which the ledger lacks: a publisher
// with a direct path, a publisher that an earlier root had listed, or the root that hands over. The
// root asks each witness for a copy of its ledger and for the end of its own stream.
//
// Members take a ledger as proof that they lack nothing. So for every acknowledged message of the
// ledger's lifetime, one of these must hold:
//   - an entry of its stream has reached its index;
//   - a witness that knows of it is still awaited, so that the ledger is not final;
//   - it is no younger than the ledger's *gap*, which makes members warn.
//
// Not thread-safe.
#pragma once

#include <map>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/common/id_map.hpp"
#include "overlay/scribe/recovery/context.hpp"
#include "overlay/scribe/recovery/source.hpp"

namespace canopy::scribe::recovery {

class Ledgers {
 public:
  // What a root replicates of its ledger. With it, a successor can rebuild the rest.
  struct Summary {
    wire::Peers publishers = {};
    MonoTime gap_at = MonoTime::min();
    MonoTime bypassed_at = MonoTime::min();
    std::vector<Mark> ended = {};  // The streams whose publishers cannot be asked any more.
  };

  Ledgers(const Context& context, Source& source) : context_(context), source_(source) {}

  // Enters a message that this root passes down the tree, and sets its Chain::continues.
  void note(const Group& group, wire::Multicast& message);
  // Raises the stream's entry to the mark. Returns whether the mark was beyond it.
  bool note(const Id& id, const Mark& mark);
  void note_witness(const Group& group, const Id& id, PeerRef publisher);
  // The publisher has said where its stream ends, and is about to stop.
  void note_departure(const Group& group, const Id& id, PeerRef publisher);
  // Notes that messages may have been acknowledged up to now of which no known peer can tell.
  void note_gap(const Group& group, const Id& id);
  // Notes that publishers may have sent messages only to routes or patterns.
  void note_bypass(const Group& group, const Id& id);

  // Returns nothing if the group has no ledger.
  std::optional<Summary> summary(const Group& group, const Id& id) const;
  // Continues the ledger of another root. If that hands over, it is `predecessor`, and its copy
  // makes it unnecessary to ask the publishers.
  void succeed(const Group& group, const Id& id, const Summary& summary, PeerRef predecessor = {});
  // The successor has confirmed the handover, and now gets the ledger unasked.
  void handed_over(const Id& id, PeerRef successor);

  // Asks the witnesses that have not answered, and gives up on those that will not. It is called
  // only while a survey is open, so witnesses cost no messages unless somebody needs the ledger.
  void ask_witnesses(const Id& id);
  Publishers publishers(const Id& id) const;
  void send_copy(PeerRef to, const Id& id);
  void on_copy(PeerRef from, const wire::RecoveryData& data, const LedgerCopy& copy);

  void tick();
  MonoTime next_deadline() const { return expiries_.next(); }

 private:
  struct Entry {
    StreamId stream;
    // The highest index that is known to exist. It never decreases, and is at least `passed`.
    std::uint64_t index = 0;
    std::uint64_t passed = 0;       // The highest index that this root has passed down the tree.
    MonoTime at = MonoTime::min();  // The time of the latest message.
  };

  struct Witness {
    enum class State : std::uint8_t {
      awaited,  // The ledger is not final while any witness is in this state.
      heard,    // It has answered, or was silent for too long. It can be awaited again.
      ended,    // It will never answer, so naming it again has no effect.
    };
    PeerRef peer;
    MonoTime since;  // When it was last named as a witness.
    // The root that has listed this publisher and hands over. It is asked instead while it can be.
    PeerRef listed_by = {};
    bool is_publisher = true;              // Only then do messages go missing with it.
    MonoTime first_asked_at = never;       // When the present wait for its answer began.
    MonoTime wanted_at = MonoTime::min();  // When a survey last waited for it.
    MonoTime asked_at = MonoTime::min();   // When it was last sent a request.
    State state = State::awaited;
    bool is_passed_on = false;  // A successor has taken over the wait.
  };

  struct Ledger {
    boost::container::small_vector<Entry, 1> entries;  // They are sorted by stream.
    std::vector<Witness> witnesses;
    // Messages up to this time may be missing from the entries. It never decreases.
    MonoTime gap_at = MonoTime::min();
    MonoTime bypassed_at = MonoTime::min();  // See Publishers::bypassed_age_ms.
  };

  bool applies_to(const Group& group) const;
  Duration lifetime() const { return ledger_lifetime(context_.core.config); }
  Ledger& ledger_of(const Id& id);
  // These two find or add. If there is no room, they set a gap and return null.
  Entry* entry_of(const Id& id, const StreamId& stream);
  Witness* witness_of(const Id& id, PeerRef peer);
  void await(const Id& id, PeerRef publisher, PeerRef listed_by = {});
  void await_copy(const Id& id, PeerRef predecessor, bool has_gap);
  void ask(const Id& id, Ledger& ledger, Witness& witness);
  // Counts a request to the peer, and returns whether to send it.
  bool may_ask(PeerRef peer);
  void set_gap(const Id& id, Ledger& ledger, MonoTime time) { raise(id, ledger.gap_at, time); }
  void raise(const Id& id, MonoTime& value, MonoTime time);

  const Context& context_;
  Source& source_;
  IdMap<Ledger> ledgers_;
  DeadlineSet<Id> expiries_;
  // The number of requests, for all groups, since each peer's latest answer.
  std::map<PeerRef, std::size_t> unanswered_;
};

}  // namespace canopy::scribe::recovery
