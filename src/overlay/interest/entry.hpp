// What the interest table holds for a subscription. A Filter describes it, an Entry is the compact
// form that every peer stores, and Targets lists all entries that have the same text. The Index
// owns the Targets, and its rules for threads apply to all three.
#pragma once

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::interest {

// How the messages that match a filter reach its owner. The values are sent to other peers.
enum class FilterKind : std::uint8_t {
  // The owner has joined the pattern's tree, and publishers send one copy into that tree.
  tree,
  // The owner is in the tree of the name or pattern, and publishers may also send straight to it.
  route,
  // The owner has not joined the pattern's tree, so publishers must send straight to it. The text
  // is never literal. The kind becomes `route` when the owner joins, and never changes back.
  route_only,
  // Publishers always send straight to the owner. With a queue, only one member of that queue group
  // gets each message.
  direct,
  // The text is a subject of a durable group, and publishers append to that group's log.
  log_subject,
};

// How far publishers may rely on a filter. A filter goes through the first three stages in this
// order, and may skip the first two. The values are sent to other peers.
enum class FilterStage : std::uint8_t {
  // Peers are still announcing the groups that the filter matches. Publishers do not send to it,
  // unless it is a log's subject.
  inactive,
  // The table has the created groups that the filter matches, but perhaps not all others.
  // Publishers send to the filter, and to the name's group as well.
  provisional,
  // Publishers send to the filter. Unless it is the route of one name, the table has every group
  // that it matches.
  active,
  // The filter is a copy of an active one, and stands in for a subscriber that is expected to
  // return, at any peer. Publishers keep a pattern's messages for it, and jobs wait.
  away,
};

constexpr bool is_route_kind(FilterKind kind) noexcept {
  return kind == FilterKind::route || kind == FilterKind::route_only;
}
constexpr bool is_active_stage(FilterStage stage) noexcept {
  return stage == FilterStage::active || stage == FilterStage::away;
}

// A pattern, route, queue member, direct subscription, or subject of a log.
struct Filter {
  wire::GroupName name;  // Its name is the filter's text.
  bool literal = false;  // `*` and `>` are ordinary characters in the text.
  FilterKind kind = FilterKind::tree;
  std::string queue = {};      // It is empty unless the filter is a member of a queue group.
  std::string token_key = {};  // This is the public key of the subscriber's group token, if any.
  bool token_only = false;     // Only the token gives access, and the owner's own rights do not.
  FilterStage stage = FilterStage::inactive;
  PeerRef owner = {};
  std::uint64_t id = 0;  // It is unique among the owner's filters.
  MonoTime since = {};
  std::string log = {};  // This names the durable group if and only if the kind is `log_subject`.
  std::uint64_t identity = 0;   // It is 0 unless a queue member has one (member_rank.hpp).
  bool shares_channel = false;  // A direct filter takes its messages on shared channels.
  bool at_most_once = false;    // What this queue member may have received goes to no other member.
  // The filter is the route of one name, and the table has all members of that name's group.
  bool lists_members = false;

  bool is_route() const noexcept { return is_route_kind(kind); }
  bool is_literal_route() const noexcept { return literal && is_route(); }
  bool is_active() const noexcept { return is_active_stage(stage); }
  bool is_away() const noexcept { return stage == FilterStage::away; }
};

class Targets;
struct TrieNode;

// A Filter as it is stored in an Index, which holds its text. The Index points to the entry, so the
// entry must not move until it is removed. Fields that Filter has too mean the same here.
class Entry {
 public:
  Entry() = default;
  Entry(const Entry&) = delete;
  Entry& operator=(const Entry&) = delete;

  const Targets& targets() const noexcept { return *targets_; }
  const std::string& queue() const noexcept { return details().queue; }
  const std::string& token_key() const noexcept { return details().token_key; }
  const std::string& log() const noexcept { return details().log; }
  Filter describe() const;
  bool is_route() const noexcept { return is_route_kind(kind); }
  bool is_literal_route() const noexcept;
  bool is_active() const noexcept { return is_active_stage(stage); }
  bool is_away() const noexcept { return stage == FilterStage::away; }

  std::uint64_t id = 0;
  std::uint64_t rank = 0;  // This is its identity, or else a hash of its owner and id.
  MonoTime since = {};
  PeerRef owner = {};
  FilterKind kind = FilterKind::tree;
  FilterStage stage = FilterStage::inactive;
  bool near : 1 = true;  // The owner is in this peer's zone.
  bool token_only : 1 = false;
  bool shares_channel : 1 = false;
  bool at_most_once : 1 = false;
  bool lists_members : 1 = false;
  // It is away, and an entry that came after it with the same text has been removed since.
  mutable bool has_returned : 1 = false;

 private:
  friend class Index;
  friend class Targets;

  // Most entries have none of these fields, so they are allocated separately.
  struct Details {
    std::string queue, token_key, log;
    std::uint64_t identity = 0;
  };
  const Details& details() const noexcept;
  void assign(const Filter& filter);

  Targets* targets_ = nullptr;
  std::unique_ptr<Details> details_;
  // `place_` is the entry's position among the subscribers, the logs or its queue's members.
  // `route_place_` is its position among the routes.
  mutable std::uint32_t place_ = 0;
  mutable std::uint32_t route_place_ = 0;
};

// The entries that have the same text. The lists hold those that publishers use, in no particular
// order.
class Targets {
 public:
  using Entries = boost::container::small_vector<const Entry*, 1>;
  struct Queue {
    std::string name;  // It is empty for the direct entries without a queue, which each get a copy.
    std::vector<const Entry*> members;
  };

  Entries subscribers;  // These are the entries of a pattern, including its routes.
  Entries routes;
  std::uint64_t hash = 0;  // This is hash_name() of the text, plus 1 for a pattern.
  std::uint32_t route_only_count : 30 = 0;  // This many routes are FilterKind::route_only.
  bool literal : 1 = false;

  wire::GroupName name() const;
  // The group that carries a pattern's messages. Only the overlay's thread may call this.
  const wire::GroupName& tree() const;
  std::span<const Queue> queues() const noexcept {
    return rare_ ? std::span<const Queue>(rare_->queues) : std::span<const Queue>();
  }
  // The subjects of logs with this text. A log appears once for each peer that advertises it.
  // Inactive subjects are included, because a log must miss nothing. Until they are active,
  // publishers also ask the root of each name.
  std::span<const Entry* const> logs() const noexcept {
    return rare_ ? std::span<const Entry* const>(rare_->logs) : std::span<const Entry* const>();
  }
  // Counts all entries, including the inactive ones.
  std::size_t size() const noexcept { return size_; }
  // Whether the table has every group that the text matches, so that publishers may skip the group
  // of a name that it lacks.
  bool skips_groups() const noexcept { return covering_ != 0; }
  // Whether any entry is provisional, active or away.
  bool active() const noexcept { return used_ != 0; }
  // Whether all of its subscribers are away.
  bool is_deserted() const noexcept { return std::ranges::all_of(subscribers, &Entry::is_away); }

 private:
  friend class Index;

  // Most texts need none of these.
  struct Rare {
    std::vector<Queue> queues;
    std::vector<const Entry*> logs;
    wire::GroupName tree;
  };
  static std::uint32_t& place_of(const Entry& entry) noexcept { return entry.place_; }
  static std::uint32_t& route_place_of(const Entry& entry) noexcept { return entry.route_place_; }
  void list(const Entry& entry);
  void unlist(const Entry& entry);

  std::uint32_t size_ = 0;
  std::uint32_t used_ = 0;      // This counts the entries that make active() true.
  std::uint32_t covering_ = 0;  // This counts those that make skips_groups() true.
  TrieNode* node_ = nullptr;
  mutable std::unique_ptr<Rare> rare_;
};

inline bool Entry::is_literal_route() const noexcept { return is_route() && targets_->literal; }

using Matches = std::vector<const Targets*>;

}  // namespace canopy::interest
