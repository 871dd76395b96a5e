// A batch that the Distributor is publishing. Each of its messages may have several copies under
// way, and completes when all of them have.
#pragma once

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
  enum class Verdict : std::uint8_t { allowed, awaited, refused };

  struct Item {
    wire::NamedEntry entry;      // its number is the hash of the key
    std::uint64_t sequence = 0;  // of the message's id
    std::uint32_t copies = 0;    // under way
    errc error = {};
    bool accepted = false;  // by a root or a queue member
    bool wanted = false;    // by a subscriber
    bool in_group = false;  // a copy goes to the group of its name
    bool reported = false;
    bool duplicate = false;   // its durable group had it already
    bool unassigned = false;  // a queue group or direct subscription has missed it
    Verdict verdict = Verdict::allowed;
    // The outcome that gives its root and position, and its place among that outcome's messages.
    std::uint32_t outcome = no_outcome;
    std::uint32_t offset = 0;
    PeerRef bypassed_root = {};  // its group's, if only routes carry it
  };

  // For AckMode::members. The trees count their members separately, and may have peers in common.
  struct Tally {
    std::set<PeerRef> expected;  // in the trees, according to the table
    std::uint64_t overlap = 0;   // how much more than that their sizes add up to
    std::set<PeerRef> direct;
    std::uint64_t sum = 0;
    std::uint64_t largest = 0;
    bool complete = true;
  };

  std::uint64_t number = 0;
  MonoTime started = {};
  std::uint64_t first_load = 0;  // its copies refer to no earlier load of the carrier
  std::string creator;
  wire::AckMode ack = wire::AckMode::root;
  scribe::PublishTerms terms;
  scribe::PublishCompletion done;
  Buffer body;       // holds the bytes of the entries
  std::string name;  // of all entries, unless the body has their names

  std::vector<Item> items;
  std::vector<Tally> tallies;
  std::vector<scribe::PublishOutcome> outcomes;
  std::map<std::uint32_t, wire::AccessRef> lists;  // of the items that not everybody may see
  // The logs whose queue groups get stored items, by the hashes of their names. Null is no list.
  std::map<std::uint64_t, wire::AccessRef> log_lists;
  bool has_logs = false;  // that store some of the items as their subjects
  // In that case, the queue groups that have a copy of each item by its own name.
  std::set<std::pair<std::uint32_t, std::string>> offered_by_name;
  wire::Reach missed;          // the subtrees that did not confirm
  std::size_t incomplete = 0;  // items
  std::size_t kept = 0;        // copies that no item waits for any more
  bool has_direct_copies = false;
  bool has_unassigned = false;
  bool touched = false;  // an item has completed since the Distributor last looked
  bool partial = false;  // the Distributor will report the complete items soon

  // A copy has arrived or failed.
  void finish(std::uint32_t index, errc error, bool wanted);
  bool has_failed() const noexcept;
  void mark_unassigned(std::uint32_t index) { has_unassigned = items[index].unassigned = true; }
  // The unassigned items of a complete batch whose publisher gets no error for them.
  std::uint64_t unreported_misses() const noexcept;
  bool is_persisted(const Item& item) const noexcept {
    return item.outcome != no_outcome && outcomes[item.outcome].persisted;
  }
  // Whether the holder of this token may join the item's group.
  bool admits(std::uint32_t index, const std::string& token_key) const;
  void touch(std::vector<PendingBatch*>& all) {
    if (!std::exchange(touched, true)) all.push_back(this);
  }
  // Reports the complete items, in runs. `self` has the publisher's part of their ids.
  void report(PeerRef self, const wire::MessageId& publisher);

 private:
  errc error_of(const Item& item) const noexcept;
  std::uint64_t members_reached(std::uint32_t index) const;
  bool continues(std::uint32_t index) const;
};

}  // namespace canopy::channel
