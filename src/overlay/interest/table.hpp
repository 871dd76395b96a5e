// This peer's copy of every owner's entries. It applies updates in any order, notices whose changes
// it has missed, and keeps the Index in step. It sends nothing, and is not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "overlay/interest/index.hpp"
#include "overlay/interest/update_codec.hpp"

namespace canopy::interest {

// The table leaves out entries beyond either limit, and is then full (Table::is_usable).
inline constexpr std::size_t table_filters_max = 400'000;
inline constexpr std::size_t table_names_max = 2'000'000;
// Routes of single names have room of their own. Further subscriptions use their groups' trees.
inline constexpr std::size_t literal_routes_max = 100'000;
inline constexpr std::size_t update_bytes_max = std::size_t{48} << 10;

// Whether a peer with `own` filters may add another to a table with `all`. Half of the table is
// open to anybody. Most of the rest is reserved for inboxes and for peers with few filters, so that
// a few clients cannot lock out all others.
constexpr bool has_room_for_filter(std::size_t all, std::size_t own, bool inbox) noexcept {
  constexpr std::size_t own_reserve = 4096;
  return all < (inbox || own < own_reserve ? table_filters_max / 8 * 7 : table_filters_max / 2);
}

// The error that is allowed for an age in a message, which does not include the time in transit.
inline constexpr Duration age_error_max = std::chrono::milliseconds(250);
// For this many heartbeats after a change, its owner can still judge whether it came too late.
inline constexpr int doubt_lifetime = 60;

class Table {
 public:
  // What an update has changed. Groups are identified by the hashes of their names.
  struct News {
    PeerRef owner;
    std::uint64_t version = 0;
    std::vector<Filter> texts = {};  // No other filter had the text of these.
    // These entries came as a change, whose confirmation their owner waits for.
    std::vector<Filter> new_filters = {};
    std::vector<std::uint64_t> new_members = {};
    // These filters had been in force for some time before this peer learned of them.
    std::vector<Filter> late_filters = {};
    // The subscribers of these are away already, and this peer never saw their active filters.
    std::vector<Filter> unseen_filters = {};
    std::vector<std::uint64_t> omitted_filters = {};  // The table had no room for these.
    // These memberships came late too. Each has the time at which it began.
    std::vector<std::pair<std::uint64_t, MonoTime>> late_members = {};
    // The owner has stopped waiting for this version, which it sent at that time. The two fields
    // after it are as in pb::Update.
    std::optional<std::pair<std::uint64_t, MonoTime>> unconfirmed = {};
    std::uint64_t first_unconfirmed = 0;
    bool wants_suspicions = false;
    // Publishers may have skipped these groups from that time on. MonoTime::min() means unknown.
    std::vector<std::pair<std::uint64_t, MonoTime>> late_groups = {};
    std::vector<std::uint64_t> resumed = {};  // A subscriber has resumed these groups at the owner.
    std::vector<std::uint64_t> changed_names = {};
    std::vector<pb::Overdue> overdue = {};
  };

  Table(PeerTable& peers, PeerRef self, Index& index) : peers_(peers), self_(self), index_(index) {}
  ~Table();
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  // Returns an empty ref if the update is malformed.
  PeerRef owner_of(const pb::Update& update);
  // Applies a change, a reminder, or a page of a full copy. Pages take effect with the last one.
  News apply(PeerRef owner, const pb::Update& update, MonoTime now);
  // Returns whether this is the latest gossip about a known owner, and comes for the first time.
  bool note_gossip(const pb::Update& update);

  // --- Signs of life. Sets of owners hold their boot marks. ---

  // Ages the other owners by one step, and forgets those that have been silent for more than
  // `rounds` steps. `abandoned` gets the names of their routes. Returns whether to call it again.
  bool age(unsigned rounds, const std::function<void(const wire::GroupName&)>& abandoned = {});
  // Takes the versions in the owners' signs of life. Returns the owners that gave no sign, or whose
  // sign has a version that this table lacks.
  std::set<std::uint64_t> silent_owners(std::map<std::uint64_t, std::uint64_t> signs) const;
  // A hash of the versions of all owners that have entries, except the silent ones.
  std::uint64_t hash(const std::set<std::uint64_t>& silent) const;
  // Notes a sign of life of every owner that has entries and is not silent. Unless the root's table
  // `agrees` with this one, the unlisted owners are left out. Returns whether any were left out.
  bool refresh(const std::set<std::uint64_t>& silent, bool agrees);
  // Whether the owner has given a sign of life since the last call of age().
  bool is_fresh(PeerRef owner) const;
  // Returns the owners in a child's Fetch that the root probably does not know. The child passes
  // them to set_unlisted(), and then lets them expire.
  pb::Unlisted unlisted_among(const pb::Fetch& fetch) const;
  void set_unlisted(const pb::Unlisted& unlisted);

  // --- Copies ---

  // The request for what this table lacks, of all owners or of the given ones.
  pb::Fetch versions() const;
  pb::Fetch versions(const std::set<PeerRef>& owners) const;
  // The pages that a peer with these versions lacks.
  std::vector<pb::Update> pages_for(const pb::Fetch& fetch, MonoTime now,
                                    unsigned rounds_max = UINT32_MAX) const;

  // The owners of which this table has missed a change.
  const std::set<PeerRef>& behind() const noexcept { return behind_; }
  // Those of them whose version here has not advanced since that time.
  std::set<PeerRef> behind_since(MonoTime time) const;

  // --- Queries ---

  // False if some entries did not fit into the table.
  bool is_usable() const noexcept { return truncated_ == 0; }
  bool allows_routes() const noexcept { return forbidding_ == 0; }
  // The other peers that have entries.
  std::vector<PeerRef> owners() const;
  // Whether a peer can afford to send a change to each of them.
  bool has_few_owners() const;
  bool has_entries() const;
  bool has_entries(PeerRef owner) const;
  bool contains(PeerRef owner, std::uint64_t filter) const;
  // Whether a filter that may match the name has ended since then.
  bool had_filter(const wire::GroupName& name, MonoTime since) const;
  // The entries under which this filter's subscriber can resume, including its own. Routes and
  // direct subscriptions do not resume.
  std::span<const Entry* const> entries_like(const Filter& filter) const;
  // Whether a message of that time has gone into the tree from which this pattern reads.
  bool had_tree(const Filter& filter, MonoTime time) const;
  // Whether a pattern went away at `since` or later, and has not become active again although its
  // peer has restarted.
  bool awaits_pattern(MonoTime since) const;
  // The peers that have had an entry with one of these flags since that time or longer.
  std::vector<PeerRef> members_of(std::uint64_t name_hash, MonoTime since = never,
                                  std::uint32_t flags = name_flag::member) const;
  bool may_be_inbox(std::uint64_t name_hash) const {
    const NameCounts* counts = index_.find_name(name_hash);
    return !counts || counts->may_be_inbox;
  }
  // As NameCounts::bypassed_until.
  MonoTime bypassed_until(std::uint64_t name_hash) const {
    const NameCounts* counts = index_.find_name(name_hash);
    return counts ? counts->bypassed_until : MonoTime::min();
  }
  std::size_t names() const noexcept { return names_; }

 private:
  struct Name {
    std::uint32_t flags = 0;
    MonoTime since = {};
  };
  struct Owner {
    std::uint64_t version = 0;   // No change up to this version is missing.
    std::uint64_t latest = 0;    // This is the highest version that any update has named.
    std::uint64_t gossiped = 0;  // This is the highest version that came by gossip.
    std::uint64_t mark = 0;      // This is the owner's boot mark.
    MonoTime behind_since = {};
    std::map<std::uint64_t, Entry> filters;
    boost::unordered_flat_map<std::uint64_t, Name> names;
    bool truncated = false;  // Some of its entries did not fit here, or at the copy's source.
    bool forbids_routes = false;
    bool unlisted = false;       // This peer's parent does not know the owner.
    unsigned silent_rounds = 0;  // This counts the calls of age() since its last sign of life.
    std::map<std::uint64_t, pb::Update> early;  // These were applied ahead of a missing change.
    std::vector<pb::Update> pages;  // These are the pages so far of a copy that is arriving.

    bool has_entries() const noexcept {
      return !filters.empty() || !names.empty() || forbids_routes;
    }
  };

  void read_notices(const pb::Update& update, MonoTime now, News& news) const;
  bool has_room_for(FilterKind kind) const noexcept;
  void take_page(Owner& owner, const pb::Update& page, MonoTime now, News& news);
  void change(Owner& owner, const pb::Update& update, MonoTime now, News& news);
  void set_filter(Owner& owner, const pb::Filter& entry, MonoTime now, News& news);
  void remove_filter(Owner& owner, std::uint64_t id);
  void set_name(Owner& owner, const pb::Name& entry, MonoTime now, News& news);
  void keep_only(Owner& owner, const std::vector<pb::Update>& pages);
  void set_truncated(Owner& owner, bool truncated) noexcept;
  void forbid_routes(Owner& owner, bool forbids) noexcept;
  void add_version(PeerRef ref, const Owner& owner, pb::Fetch& fetch) const;
  void replace_root(std::uint64_t name_hash);
  void write_pages(PeerRef ref, const Owner& owner, MonoTime now,
                   std::vector<pb::Update>& pages) const;

  PeerTable& peers_;
  const PeerRef self_;
  Index& index_;
  std::map<PeerRef, Owner> owners_;
  // The boot marks of the owners that age() has removed, each with the number of calls since then.
  std::map<std::uint64_t, unsigned> expired_;
  std::set<PeerRef> behind_;
  // When filters have ended, by a hash of the literal name or of the pattern's first segment. The
  // hash has only 16 bits, which bounds the size.
  std::map<std::uint16_t, MonoTime> ended_at_;
  MonoTime applied_at_ = {};
  std::size_t names_ = 0;
  std::size_t forbidding_ = 0;  // This counts the owners that forbid routes.
  std::size_t truncated_ = 0;   // This counts the owners whose entries are truncated.
};

}  // namespace canopy::interest
