// The lookup structure that tells a publisher who wants a name. It holds a trie of the table's
// filters, the hashes of the names that have groups, and the records of created names.
//
// Only the overlay's thread changes it. A subclass may lock it during changes, so that other
// threads can read it. state(), uses_routes(), filters() and generation() need no lock.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>

#include "overlay/interest/created_names.hpp"
#include "overlay/interest/entry.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/file_traffic.hpp"

namespace canopy::interest {

// These hashes are sent to other peers, so they must be the same on every machine and release.
std::uint64_t hash_text(std::string_view text, std::uint64_t seed = 0) noexcept;
inline std::uint64_t hash_name(std::string_view creator, std::string_view name) noexcept {
  return hash_text(name, hash_text(creator));
}
// Returns 0 only for the empty key, which stands for no key.
inline std::uint64_t hash_key(std::string_view key) noexcept {
  return key.empty() ? 0 : hash_text(key) | 1U;
}

// Groups with such names are always in the table, so a new inbox needs no search for them.
inline bool is_inbox(std::string_view name) noexcept { return name.starts_with("_INBOX."); }
// The same holds for inboxes with a longer prefix, such as "_INBOX_shop", among peers with routes.
inline bool is_any_inbox(std::string_view name) noexcept { return scribe::is_reply_name(name); }

// A direct subscription with room for this many messages rarely refuses one, so it shares channels.
inline constexpr std::size_t ample_room = 65'536;

// What an owner says about a name that has a group. The values are part of the wire format.
namespace name_flag {
inline constexpr std::uint32_t known = 1;       // The owner is the group's root or a replica.
inline constexpr std::uint32_t member = 2;      // The owner has a subscription to the group.
inline constexpr std::uint32_t created = 4;     // The group was created, or has been deleted.
inline constexpr std::uint32_t restricted = 8;  // Not everybody may join the group.
inline constexpr std::uint32_t resumed = 16;    // A subscription continues an earlier one.
inline constexpr std::uint32_t overtaken = 32;  // A matching filter was active before this entry.
inline constexpr std::uint32_t routed = 64;     // All of the member's subscriptions take a route.
inline constexpr std::uint32_t no_inbox = 512;  // The name is no inbox.
inline constexpr std::uint32_t deleted = 1024;  // The group has been deleted.
inline constexpr std::uint32_t awaited = 2048;  // The owner's subscriber has left, and may resume.

// Whether the owner has, or has lately had, a subscriber that reads the group's streams.
constexpr bool reads_streams(std::uint32_t flags) noexcept {
  return (flags & (member | routed)) == member || (flags & awaited) != 0;
}
}  // namespace name_flag

// How many owners have announced a name, and with which flags.
struct NameCounts {
  std::uint32_t all = 0;
  std::uint32_t created = 0;
  std::uint32_t deleted = 0;
  std::uint32_t restricted = 0;
  MonoTime restricted_since = {};
  std::uint32_t readers = 0;         // This counts the owners with name_flag::reads_streams().
  std::uint32_t roots = 0;           // This counts the owners with name_flag::known.
  std::uint32_t listing_routes = 0;  // This counts the name's routes with Filter::lists_members.
  bool may_be_inbox = true;
  PeerRef root = {};  // This owner was the latest to set name_flag::known.
  // This is when is_bypassed() was last true. It is `never` while it is, and min() if it never was.
  MonoTime bypassed_until = MonoTime::min();

  // Whether the routes reach all of the group's subscribers, so that publishers may skip its root.
  bool is_bypassed() const noexcept { return listing_routes != 0 && readers == 0 && created == 0; }
};

// One segment of the texts in the trie. Its children other than `*` are in Index::nodes_, which
// saves a map in each node.
struct TrieNode {
  TrieNode* parent = nullptr;
  std::string segment = {};                // A node without a parent has the creator here.
  std::unique_ptr<TrieNode> any_one = {};  // This is the child for `*`.
  std::unique_ptr<Targets> here = {};      // Their text ends with this segment.
  std::unique_ptr<Targets> rest = {};      // Their text continues with a final `>`.
  std::uint32_t children = 0;              // This does not count `any_one`.

  bool is_unused() const noexcept { return children == 0 && !any_one && !here && !rest; }
};

class Index {
 public:
  virtual ~Index() = default;

  // Stores the filter in `entry`. Returns whether its text is new.
  bool add(const Filter& filter, Entry& entry);
  // Overwrites an entry that is in the index. The filter must have the same text.
  void replace(const Filter& filter, Entry& entry);
  void remove(const Entry& entry);
  // Replaces one owner's flags for a name. Flags of 0 mean that the owner has no entry for it.
  void change_name(std::uint64_t hash, std::uint32_t old_flags, std::uint32_t flags, MonoTime now);
  // Counts a route of the name with Filter::lists_members in or out.
  void change_listing_routes(std::uint64_t hash, int change, MonoTime now);
  void set_root(std::uint64_t hash, PeerRef root);

  // Returns whether the record has changed anything.
  bool merge_record(const NameRecord& record);
  const CreatedNames& created_names() const noexcept { return records_; }
  // Whether the name's root must see its messages, even if the table has lost the group's entries.
  bool is_protected(std::string_view creator, std::string_view name) const;

  enum class State : std::uint8_t {
    loading,  // The table has not arrived yet, and publishes wait.
    // Every message goes to its name's root first, because the table may lack a created group, or
    // because only the root knows whether the name may be used.
    guarded,
    current,  // The table has every group that publishers must not skip.
  };
  void set_state(State state);
  State state() const noexcept { return state_; }
  void set_uses_routes(bool uses) noexcept { uses_routes_ = uses; }
  bool uses_routes() const noexcept { return uses_routes_; }

  // Makes this name match no filter, like the groups of file transfers. Call it before another
  // thread uses the index.
  void hide(wire::GroupName name) { hidden_ = std::move(name); }
  bool hides(std::string_view creator, std::string_view name) const noexcept {
    return (name == hidden_.name && creator == hidden_.creator) || wire::is_companion_group(name);
  }

  // Replaces the contents of `matches`, which stay valid until the next change. The Targets of the
  // literal name, if there are any, come last.
  void match(std::string_view creator, std::string_view name, Matches& matches) const;
  bool has_log_for(const wire::GroupName& name) const;
  // Returns null if no entry has this text.
  const Targets* find(const wire::GroupName& text, bool literal) const;
  const NameCounts* find_name(std::uint64_t hash) const;
  bool has_names() const noexcept { return !names_.empty(); }
  bool has_created_names() const noexcept { return created_ != 0; }
  bool has_restricted_names() const noexcept { return restricted_ != 0; }
  std::size_t filters() const noexcept { return filters_; }
  std::size_t literal_routes() const noexcept { return literal_routes_; }
  // This number increases whenever a filter or the state changes.
  std::uint64_t generation() const noexcept { return generation_; }

 private:
  virtual void begin_change() {}
  virtual void end_change() {}

  // Calls begin_change() and end_change() around a scope.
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

  // The tries of one creator.
  struct Space {
    TrieNode patterns;
    TrieNode literals;  // This trie has one level, whose segments are whole names.
  };
  using Edge = std::pair<const TrieNode*, std::string_view>;
  // Hashes and compares nodes by their parent and segment.
  struct EdgeTraits {
    using is_transparent = void;
    static Edge edge(const Edge& given) noexcept { return given; }
    static Edge edge(const std::unique_ptr<TrieNode>& node) noexcept {
      return {node->parent, node->segment};
    }
    template <class Key>
    std::size_t operator()(const Key& key) const noexcept {
      return hash_text(edge(key).second, reinterpret_cast<std::uintptr_t>(edge(key).first));
    }
    template <class One, class Other>
    bool operator()(const One& one, const Other& other) const noexcept {
      return edge(one) == edge(other);
    }
  };

  void review_name(std::uint64_t hash, NameCounts& counts, MonoTime now);
  TrieNode* child_of(const TrieNode& node, std::string_view segment) const;
  TrieNode& make_child(TrieNode& node, std::string_view segment, bool literal);
  void descend(const TrieNode& node, std::string_view rest, Matches& matches) const;

  ByText<std::unique_ptr<Space>> spaces_;
  boost::unordered_flat_set<std::unique_ptr<TrieNode>, EdgeTraits, EdgeTraits> nodes_;
  boost::unordered_flat_map<std::uint64_t, NameCounts> names_;
  CreatedNames records_;
  wire::GroupName hidden_;
  std::size_t created_ = 0;
  std::size_t restricted_ = 0;
  std::size_t literal_routes_ = 0;
  std::atomic<bool> uses_routes_ = false;
  std::atomic<std::size_t> filters_ = 0;
  std::atomic<State> state_ = State::loading;
  std::atomic<std::uint64_t> generation_ = 0;
};

}  // namespace canopy::interest
