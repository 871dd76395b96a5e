// What the interest table holds for a subscription: its description, the compact form that every
// peer stores, and the summary of all entries with one text.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::interest {

// A pattern, route, queue member, or subject of a log. interest.proto explains the fields.
struct Filter {
  wire::GroupName name;
  bool literal = false;
  bool direct = false;
  std::string queue = {};
  std::string token_key = {};
  bool token_only = false;
  bool active = false;
  PeerRef owner = {};
  std::uint64_t id = 0;
  MonoTime since = {};
  std::string log = {};        // the durable group that has this filter among its subjects
  std::uint64_t identity = 0;  // of a queue member that has one (member_rank.hpp)
  bool route = false;
  bool shares_channel = false;
  bool provisional = false;
  bool treeless = false;
  bool at_most_once = false;
  bool away = false;
};

class Targets;
struct TrieNode;

// A Filter in an Index, which holds its text. It must not move while it is there.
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

  std::uint64_t id = 0;
  std::uint64_t rank = 0;  // its identity, or else a hash of owner and id
  MonoTime since = {};
  PeerRef owner = {};
  bool near : 1 = true;  // the owner is in this peer's zone
  bool direct : 1 = false;
  bool token_only : 1 = false;
  bool active : 1 = false;
  bool route : 1 = false;
  bool shares_channel : 1 = false;
  bool provisional : 1 = false;
  bool treeless : 1 = false;
  bool at_most_once : 1 = false;
  bool away : 1 = false;

 private:
  friend class Index;
  friend class Targets;

  struct Details {
    std::string queue, token_key, log;
    std::uint64_t identity = 0;
  };
  const Details& details() const noexcept;
  void assign(const Filter& filter);

  Targets* targets_ = nullptr;
  std::unique_ptr<Details> details_;
  // Where it is among the subscribers or its queue's members, and among the routes.
  mutable std::uint32_t place_ = 0;
  mutable std::uint32_t route_place_ = 0;
};

// The entries with one text. The lists have those that publishers use, in no particular order.
class Targets {
 public:
  using Entries = boost::container::small_vector<const Entry*, 1>;
  struct Queue {
    std::string name;  // empty for the direct entries without a queue, which each get a copy
    std::vector<const Entry*> members;
  };

  Entries subscribers;              // of the tree, unless they are treeless
  Entries routes;                   // those of a pattern are among its subscribers
  std::uint64_t hash = 0;           // of the text
  std::uint32_t treeless : 30 = 0;  // routes
  bool literal : 1 = false;
  bool starts_with_wildcard : 1 = false;

  wire::GroupName name() const;
  // The group that carries a pattern's messages. Only the overlay's thread may call this.
  const wire::GroupName& tree() const;
  std::span<const Queue> queues() const noexcept {
    return rare_ ? std::span<const Queue>(rare_->queues) : std::span<const Queue>();
  }
  // The subjects of logs, possibly several of each. They need not be active, because a log must
  // miss nothing: until then, publishers ask the root of each name.
  std::span<const Entry* const> logs() const noexcept {
    return rare_ ? std::span<const Entry* const>(rare_->logs) : std::span<const Entry* const>();
  }
  // With inactive entries.
  std::size_t size() const noexcept { return size_; }
  // Whether publishers pass by a matching group that is not in the table.
  bool skips_groups() const noexcept { return covering_ != 0; }
  bool active() const noexcept { return used_ != 0; }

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
  std::uint32_t used_ = 0;
  std::uint32_t covering_ = 0;
  TrieNode* node_ = nullptr;
  mutable std::unique_ptr<Rare> rare_;
};

using Matches = std::vector<const Targets*>;

}  // namespace canopy::interest
