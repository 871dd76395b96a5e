// The messages of a standard queue as its leader sees them: which are ready,
// which are in flight until when. The messages themselves lie in the store.
//
// A receive writes nothing. Its count is noted in the store when the message comes back, and all
// receives are noted before an orderly stop. After a crash, the others are forgotten.
//
// Messages without a group form lane 0, which takes turns with the lanes of the groups
// (group_lanes.hpp). Within a lane, redeliveries alternate with new messages.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/buffer.hpp"
#include "storage/queue/api/limits.hpp"
#include "storage/queue/format/command.hpp"
#include "storage/queue/format/counters.hpp"
#include "storage/queue/state/ready_list.hpp"
#include "storage/store/key_value_store.hpp"

namespace canopy::queue {

// What a receive wants, of standard and FIFO queues alike.
struct PickRules {
  Millis now = 0;
  Millis visible_at = 0;
  std::size_t messages_max = 1;
  std::uint32_t receives_max = 0;  // more than that is a dead letter; 0: never
  Millis retention = 0;
  bool for_move = false;            // a move task takes them: no receive is counted
  bool redeliveries_first = false;  // keeps a standard queue in order for a single receiver
  std::optional<std::uint64_t> bytes_max = {};  // see ReceiveMessage
};

// What a look at the messages shows, without receiving them, and how much work it
// may make.
struct PeekRules {
  Millis now = 0;
  std::size_t messages_max = 1;
  std::size_t bytes_max = 0;  // it ends with the message that passes this
  std::size_t steps_max = 0;  // messages looked at, hidden ones too
  bool invisible = false;     // show those in flight, or behind one in their group, too,
  bool delayed = false;       // and those that are delayed

  bool go_on(std::size_t messages, std::size_t bytes, std::size_t steps) const {
    return messages < messages_max && bytes < bytes_max && steps < steps_max;
  }
};

struct PickedMessage {
  Position at;
  std::string group;  // FIFO only
  Buffer record;
  std::uint64_t receive = 0;
  std::uint32_t count = 0;
  Millis first_received = 0;
  bool in_flight = false;  // these two of a look only
  bool delayed = false;
};

struct Pick {
  bool has_room(const PickRules& rules) const {
    if (given.size() >= rules.messages_max) return false;
    if (!rules.bytes_max) return true;
    std::uint64_t bytes = 0;
    for (const PickedMessage& message : given) bytes += message.record.size();
    return bytes < *rules.bytes_max;
  }

  std::vector<PickedMessage> given;
  std::vector<PickedMessage> dead;
  std::vector<command::MessagePlace> expired;
  std::size_t moved_bytes = 0;     // of those that go to another queue
  bool over_limit = false;         // no more may be in flight
  bool only_redeliveries = false;  // see Limits::redeliveries_max
};

enum class HandleState : std::uint8_t {
  current,  // the message is in flight by this receive
  expired,  // visible again; in a FIFO queue, also nobody else has received it
  stale,    // somebody else has received it since, and in a standard queue still holds it
  leaving,  // a command that removes it is on the way
  gone,     // there is no such message
};

class GroupLanes;

class StandardMessages {
 public:
  StandardMessages(QueueNumber queue, const Limits& limits, const store::Reader& reader,
                   const Counters& counters, Millis now);
  ~StandardMessages();

  // --- What commands did. ---
  void added(const Position& at, const Buffer& record);
  void removed(const Position& at);
  void purged();
  // The last message was removed.
  void emptied();
  void noted(const Position& at);
  // Takes over a note of an earlier leader.
  void inherit(const command::ReceiveNote& note, Millis now);
  bool may_have_note(const Position& at) const { return at.sequence <= noted_upto_; }

  // --- What the leader does. ---
  Pick pick(const store::Reader& reader, const PickRules& rules, std::uint64_t& receive);
  // What is visible, unless the rules want more, without receiving it.
  std::vector<PickedMessage> peek(const store::Reader& reader, const PeekRules& rules);

  HandleState state_of(const store::Reader& reader, const ReceiptHandle& handle, std::uint64_t term,
                       Millis now);
  // Its removal is on the way: nobody gets it, and no second removal is made.
  void begin_removal(const Position& at);
  // All messages of this lane before it are given or on their way out.
  void skip_to(const Position& at);
  void abandon_removal(const Position& at, Millis now);
  // False: no message that is in flight.
  bool set_visibility(const Position& at, Millis visible_at, Millis now);
  Millis received_at(const Position& at) const;
  // The receive did not happen.
  void undo(const Position& at, Millis now);

  // Receives of messages that came back, which the store does not know yet.
  // Without holds, the notes let a crash make their messages visible.
  std::vector<command::ReceiveNote> take_notes(std::size_t max, std::uint64_t term,
                                               bool with_holds);
  bool has_notes() const { return !unnoted_.empty(); }
  // Makes take_notes() cover the messages in flight too.
  void note_all();
  void abandon_note(const Position& at);
  bool has_stored_hold(const Position& at) const { return flights_.at(at).hold_noted != 0; }

  // For a migration. Saving returns nothing if there are too many for one command.
  bool can_save_flights() const { return flights_.size() <= limits_.handover_flights_max; }
  std::optional<std::string> save_flights() const;
  void restore_flights(const std::string& saved);

  std::size_t in_flight(Millis now);
  // Whether the last pick stopped at the limit of messages in flight.
  bool was_full() const { return was_full_; }
  // When a message that is not visible now becomes so; see ReadyList::next_due().
  std::optional<Millis> next_available(Millis now);
  // Nothing of lane 0 lies before it.
  Position head() const;
  bool idle() const { return flights_.empty(); }
  bool is_removing(const Position& at) const {
    const auto flight = flights_.find(at);
    return flight != flights_.end() && flight->second.state == State::removing;
  }
  bool is_taken(const Position& at) const { return flights_.contains(at); }
  // Stops counting a receive whose visibility timeout has passed, unless another one followed it.
  void undo_expired(const Position& at, std::uint64_t receive);

 private:
  enum class State : std::uint8_t { in_flight, returned, removing };
  struct Flight {
    State state = State::in_flight;
    Millis since = 0;  // in flight: visible from; returned: visible since
    Millis received_at = 0;
    Millis first_received = 0;
    std::uint64_t receive = 0;
    std::uint32_t count = 0;
    std::uint32_t count_noted = 0;
    std::uint64_t term = 0;  // of the receive; 0: the current one
    Millis hold_noted = 0;   // the store hides it until then; negative: the note is outdated

    Millis held_until() const { return state == State::in_flight ? since : 0; }
    bool is_noted() const { return count == count_noted && held_until() == hold_noted; }
  };
  using Flights = std::map<Position, Flight>;
  using ByTime = std::set<std::pair<Millis, Position>>;
  // The lane, since when it is visible, and its last receive.
  using Returned = std::tuple<std::uint64_t, Millis, std::uint64_t, Position>;
  using Next = std::optional<ReadyList::Item>;

  GroupLanes& groups();
  ReadyList* read_ahead(std::uint64_t lane);
  ReadyList::IsTaken taken_test() const;
  const Position* first_returned(std::uint64_t lane) const;
  Next next_returned(const store::Reader& reader, std::uint64_t lane);
  Next next_returned_of_any_lane(const store::Reader& reader);
  Next next_of_lane(const store::Reader& reader, std::uint64_t lane, ReadyList& unread,
                    bool& redelivered, Millis now);
  Next next_of_groups(const store::Reader& reader, Millis now);
  Next next_in_turn(const store::Reader& reader, Millis now);
  void restore(const Position& at, const Flight& saved);
  void judge(const store::Reader& reader, ReadyList::Item item, const PickRules& rules,
             std::uint64_t& receive, Pick& pick);
  Flight known_receives(const store::Reader& reader, const Position& at, Millis first_received);
  void become(Flights::iterator flight, State state, Millis since);
  void leave_state(const Flights::value_type& flight);
  void return_expired(Millis now);

  QueueNumber queue_;
  const Limits& limits_;
  std::uint64_t noted_upto_ = 0;  // no later sequence has a note
  bool was_full_ = false;

  ReadyList ungrouped_;
  bool ungrouped_redelivered_ = false;  // in its last turn
  std::unique_ptr<GroupLanes> groups_;  // null if no message has a group
  std::size_t group_turns_left_ = 0;    // before the next turn of lane 0
  std::size_t slices_left_ = 0;         // of the search for lanes, in this pick
  std::uint64_t redelivered_lane_ = 0;  // the last one while new messages are held back

  // Every message that was received and is still there, or is being removed.
  Flights flights_;
  ByTime in_flight_;
  std::set<Returned> returned_;
  std::set<Position> unnoted_;
};

}  // namespace canopy::queue
