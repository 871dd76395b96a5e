// A batch that the Distributor is publishing. Each of its messages may have several copies under
// way, and completes when all of them have. Copies point to their batch, so it must stay in place
// until `incomplete` and `kept` are both 0. Not thread-safe.
#pragma once

#include <forward_list>
#include <map>
#include <set>

#include <canopy/error.hpp>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::channel {

// Whether the list names the token that has this public key.
bool lets_token_join(const wire::AccessList& list, const std::string& token_key);

struct PendingBatch {
  static constexpr std::uint32_t no_outcome = UINT32_MAX;

  // Whether the group of its name lets copies go elsewhere.
  enum class Verdict : std::uint8_t {
    allowed,
    awaited,
    refused,
    unknown,  // The group may have the message, but nobody has said who else may get it.
  };
  // What a created group's definition says about the copies of a message that it has accepted.
  struct Clearance {
    wire::AccessRef list;  // It is null if everybody may join.
    std::string stamp;     // This precedes the content in copies for patterns (delivery/stamp.hpp).
  };

  // One message. Its flags are independent facts that its copies establish.
  struct Item {
    wire::NamedEntry entry;      // Its number is the hash of the message's key, or 0.
    std::uint64_t sequence = 0;  // The sequence of the message's id.
    std::uint32_t copies = 0;    // The item is complete when no copies are under way.
    errc error = {};             // The first error of a copy, other than no_such_group.
    bool accepted = false;       // A root or a destination has taken a copy, or one is kept.
    bool wanted = false;         // A copy was for a subscriber.
    bool in_group = false;       // A copy goes to the group of its name.
    bool reported = false;
    bool duplicate = false;      // Its durable group had it already.
    bool may_be_unsent = false;  // It is a duplicate whose original may have got no other copies.
    bool unassigned = false;     // A queue group or direct subscription has missed it.
    Verdict verdict = Verdict::allowed;
    // The outcome that gives its root and position, and its place among that outcome's messages.
    std::uint32_t outcome = no_outcome;
    std::uint32_t offset = 0;
    PeerRef bypassed_root = {};            // The root of its group, if only routes carry it.
    const Clearance* clearance = nullptr;  // It is null unless the group was created.
  };

  // Consecutive items that go to the same routes. Each route gets them as one copy, and the run is
  // one copy of each item, so the work for a route does not grow with the number of messages.
  struct Run {
    std::uint32_t first = 0;
    std::uint32_t count = 0;
    bool has_one_name = false;  // Its items have the same name, and consecutive ids.
    std::size_t size = 0;       // The size of its items' entries.
    std::uint32_t copies = 0;   // The items wait for this many of its copies.
    errc error = {};            // The first error of a copy, other than no_such_group.
    bool wanted = false;        // A copy was for a subscriber.
    Buffer body = {};           // Its frames share this encoding while `copies` is not 0.
  };

  // Counts the peers that an item has reached, for AckMode::members.
  // The trees count their members separately, and may have peers in common.
  struct Tally {
    std::set<PeerRef> expected;  // The peers in the trees, according to the table.
    std::uint64_t overlap = 0;   // The sizes of the trees add up to this much more than that.
    std::set<PeerRef> direct;    // These peers have confirmed a copy on a channel.
    std::uint64_t sum = 0;       // The sum of the trees' counts.
    std::uint64_t largest = 0;   // The largest of those counts.
    bool complete = true;
  };

  std::uint64_t number = 0;
  MonoTime started = {};
  std::uint64_t first_load = 0;  // Its copies refer to no earlier load of the carrier.
  std::string creator;
  wire::AckMode ack = wire::AckMode::root;
  scribe::PublishTerms terms;
  scribe::PublishCompletion done;
  Buffer body;       // This holds the bytes of the entries.
  std::string name;  // The name of all entries, unless the body has their names.

  std::vector<Item> items;
  std::forward_list<Run> runs;
  std::vector<Tally> tallies;  // This is empty unless the publish counts members.
  std::vector<scribe::PublishOutcome> outcomes;
  std::vector<std::shared_ptr<const Clearance>> clearances;  // The items point to these.
  // The logs whose queue groups get stored items, by the hashes of their names. Null is no list.
  std::map<std::uint64_t, wire::AccessRef> log_lists;
  bool has_logs = false;  // Logs store some of the items as their subjects.
  // In that case, the queue groups that have a copy of each item by its own name.
  std::set<std::pair<std::uint32_t, std::string>> offered_by_name;
  wire::Reach missed;          // The subtrees that did not confirm.
  std::size_t incomplete = 0;  // The number of items with copies under way.
  std::size_t kept = 0;        // The number of copies that no item waits for any more.
  bool is_request = false;     // Its group has it as a request, so only patterns get copies.
  bool has_direct_copies = false;
  bool has_unassigned = false;
  bool touched = false;  // The batch is in the list that the Distributor will look at next.
  bool partial = false;  // The Distributor will report the complete items soon.

  // Records that a copy of the item has arrived, is kept, or has failed.
  void finish(std::uint32_t index, errc error, bool wanted);
  // Makes a run of the items from `first` up to `end`, which must have ids. It starts with one
  // copy, which the caller finishes after it has added the real ones.
  Run& add_run(std::uint32_t first, std::uint32_t end);
  void finish(Run& run, errc error, bool wanted);
  // Returns a plain batch if the run has one name, and otherwise a named batch with its ids.
  Buffer encode(Run& run);
  bool has_failed() const noexcept;
  void mark_unassigned(std::uint32_t index) {
    items[index].unassigned = true;
    has_unassigned = true;
  }
  // The unassigned items of a complete batch whose publisher gets no error for them.
  std::uint64_t unreported_misses() const noexcept;
  bool is_persisted(const Item& item) const noexcept {
    return item.outcome != no_outcome && outcomes[item.outcome].persisted;
  }
  // Returns the access list of the item's group, or null if everybody may join.
  const wire::AccessList* list_of(std::uint32_t index) const noexcept {
    return items[index].clearance ? items[index].clearance->list.get() : nullptr;
  }
  std::string_view stamp_of(std::uint32_t index) const noexcept {
    return items[index].clearance ? items[index].clearance->stamp : std::string_view();
  }
  // Appends the item with its id, and with this stamp before its content.
  void append_to(wire::BatchWriter& writer, std::uint32_t index, std::string_view stamp) const {
    const Item& item = items[index];
    const wire::NamedEntry head{item.sequence, item.entry.name, stamp};
    wire::copy_bytes(item.entry.content, head.append_to(writer, item.entry.content.size()));
  }
  // Whether the holder of this token may join the item's group.
  bool admits(std::uint32_t index, const std::string& token_key) const;
  void touch(std::vector<PendingBatch*>& all) {
    if (touched) return;
    touched = true;
    all.push_back(this);
  }
  // Calls `done` for each run of complete items that have not been reported. `publisher` has the
  // part of their ids that they share.
  void report(PeerRef self, const wire::MessageId& publisher);

 private:
  Buffer encode_items(const Run& run) const;
  errc error_of(const Item& item) const noexcept;
  std::uint64_t members_reached(std::uint32_t index) const;
  bool continues(std::uint32_t index) const;
};

}  // namespace canopy::channel
