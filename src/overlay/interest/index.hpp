// Answers who wants a name: a trie of the table's filters, and the hashes of the names that have
// groups.
//
// Only the overlay's thread changes it. A subclass may lock it during changes for other readers.
// state(), uses_routes(), filters() and generation() need no lock.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::interest {

// The same on every machine.
std::uint64_t hash_text(std::string_view text, std::uint64_t seed = 0) noexcept;
inline std::uint64_t hash_name(std::string_view creator, std::string_view name) noexcept {
  return hash_text(name, hash_text(creator));
}
// 0 stands for no key.
inline std::uint64_t hash_key(std::string_view key) noexcept {
  return key.empty() ? 0 : hash_text(key) | 1U;
}

// Groups with such names are always in the table, so a new inbox needs no search for them.
inline bool is_inbox(std::string_view name) noexcept { return name.starts_with("_INBOX."); }
// Peers with routes do the same for inboxes with a prefix such as "_INBOX_shop".
inline bool is_any_inbox(std::string_view name) noexcept { return name.starts_with("_INBOX"); }

// A direct subscription with room for this many messages rarely refuses one, so it shares channels.
inline constexpr std::size_t ample_room = 65'536;
// How long a root counts messages for a subscriber that has left, and may resume.
inline constexpr Duration counting_time = std::chrono::minutes(10);

// A pattern that a peer subscribes to, or a member of a queue group. See interest.proto.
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
  std::uint64_t rank = 0;  // a hash of owner and id
  bool near = true;        // the owner is in this peer's zone
  MonoTime since = {};
  std::string log = {};        // the durable group that has this filter among its subjects
  std::uint64_t identity = 0;  // of a queue member that has one (member_rank.hpp)
  bool route = false;
  bool shares_channel = false;
};

using Filters = std::vector<const Filter*>;

// The filters with one text. The other members describe the active ones.
struct Targets {
  struct Queue {
    std::string name;  // empty for the direct filters without a queue, which each get a copy
    Filters members;
  };

  Filters filters;
  Filters subscribers;  // of the tree
  wire::GroupName tree;
  Filters routes;          // those of a pattern are among its subscribers
  std::uint64_t hash = 0;  // of the text
  bool literal = false;
  std::vector<Queue> queues;
  // One filter of each log. It need not be active, because a log must miss nothing: until then,
  // publishers ask the root of each name.
  Filters logs;
  bool has_active_log = false;

  // Whether publishers pass by a matching group that is not in the table.
  bool skips_groups() const noexcept {
    return !subscribers.empty() || !queues.empty() || has_active_log;
  }
  bool active() const noexcept { return !routes.empty() || skips_groups(); }
};

using Matches = std::vector<const Targets*>;

namespace name_flag {
inline constexpr std::uint32_t known = 1;       // its root has a group of this name
inline constexpr std::uint32_t member = 2;      // the owner has a subscription to it
inline constexpr std::uint32_t created = 4;     // or deleted
inline constexpr std::uint32_t restricted = 8;  // not everybody may join
inline constexpr std::uint32_t resumed = 16;    // a subscription continues an earlier one
inline constexpr std::uint32_t overtaken = 32;  // a matching filter was active before this entry
inline constexpr std::uint32_t uncounted = 64;  // the member's subscriptions need no positions
inline constexpr std::uint32_t waived = 128;    // the root has retired all positions
inline constexpr std::uint32_t counting = 256;  // the root counts for a subscriber that has left

constexpr bool needs_positions(std::uint32_t flags) noexcept {
  return (flags & (member | uncounted)) == member;
}
}  // namespace name_flag

// How many owners have announced a name, and with which flags.
struct NameCounts {
  std::uint32_t all = 0;
  std::uint32_t created = 0;
  std::uint32_t restricted = 0;
  MonoTime restricted_since = {};
  std::uint32_t counted = 0;  // members that need positions
  std::uint32_t roots = 0;
  std::uint32_t waived = 0;
  bool was_waived = false;
  PeerRef root = {};  // the latest
  MonoTime counted_until = {};

  bool needs_count(MonoTime now) const noexcept { return counted != 0 || now < counted_until; }
  // Whether the routes reach all of the group's subscribers, and nobody needs its numbers.
  bool may_bypass_root(MonoTime now) const noexcept {
    return root && waived == roots && created == 0 && !needs_count(now);
  }
};

class Index {
 public:
  virtual ~Index() = default;

  // The filter must stay unchanged until it is removed. Returns whether its text is new.
  bool add(const Filter& filter);
  void remove(const Filter& filter);
  void change_name(std::uint64_t hash, std::uint32_t old_flags, std::uint32_t flags, MonoTime now);
  void set_root(std::uint64_t hash, PeerRef root);

  enum class State : std::uint8_t {
    loading,   // publishes wait
    bypassed,  // every message goes to its name's group, where patterns find it by announcement
    current,
  };
  void set_state(State state);
  State state() const noexcept { return state_; }
  void set_uses_routes(bool uses) noexcept { uses_routes_ = uses; }
  bool uses_routes() const noexcept { return uses_routes_; }

  // No filter matches this name. Call it before another thread uses the index.
  void hide(wire::GroupName name) { hidden_ = std::move(name); }
  bool hides(std::string_view creator, std::string_view name) const noexcept {
    return name == hidden_.name && creator == hidden_.creator;
  }

  // Replaces the contents of `matches`, which are valid until the next change.
  void match(std::string_view creator, std::string_view name, Matches& matches) const;
  bool has_log_for(const wire::GroupName& name) const;
  const Targets* find(const Filter& same_text) const;
  const NameCounts* find_name(std::uint64_t hash) const;
  bool has_names() const noexcept { return !names_.empty(); }
  bool has_restricted_names() const noexcept { return restricted_ != 0; }
  std::size_t filters() const noexcept { return filters_; }
  std::size_t literal_routes() const noexcept { return literal_routes_; }
  // Changes with the filters and the state.
  std::uint64_t generation() const noexcept { return generation_; }

 private:
  virtual void begin_change() {}
  virtual void end_change() {}

  struct Change {
    explicit Change(Index& changed) : index(changed) { index.begin_change(); }
    ~Change() { index.end_change(); }
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;
    Index& index;
  };

  struct TextHash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const noexcept { return hash_text(text); }
  };
  template <class Value>
  using ByText = boost::unordered_flat_map<std::string, Value, TextHash, std::equal_to<>>;

  // Wildcards are children like any other, under the keys `*` and `>`.
  struct Node {
    ByText<std::unique_ptr<Node>> children;
    const Node* any_one = nullptr;
    const Node* any_rest = nullptr;
    Targets targets;
  };
  struct Space {
    Node patterns;
    Node literals;  // one level, keyed by the whole name
  };

  static std::vector<std::string_view> path_of(const Filter& filter);
  static void link_wildcards(Node& node);
  static void summarize(Targets& targets);
  static void descend(const Node& node, std::string_view rest, Matches& matches);

  ByText<std::unique_ptr<Space>> spaces_;
  boost::unordered_flat_map<std::uint64_t, NameCounts> names_;
  wire::GroupName hidden_;
  std::size_t restricted_ = 0;
  std::size_t literal_routes_ = 0;
  std::atomic<bool> uses_routes_ = false;
  std::atomic<std::size_t> filters_ = 0;
  std::atomic<State> state_ = State::loading;
  std::atomic<std::uint64_t> generation_ = 0;
};

}  // namespace canopy::interest
