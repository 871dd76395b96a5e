// This peer's copy of every owner's entries. It applies updates in any order, notices which owners
// it is behind with, and keeps the Index in step. A data structure: it sends nothing.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "overlay/interest/index.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::interest {

// Beyond either, the table is bypassed.
inline constexpr std::size_t table_filters_max = 400'000;
inline constexpr std::size_t table_names_max = 2'000'000;
// Routes of single names have room of their own. Further subscriptions use their groups' trees.
inline constexpr std::size_t literal_routes_max = 100'000;
inline constexpr std::size_t update_bytes_max = std::size_t{48} << 10;

// Half of the table is for anybody. Most of the rest is a reserve for inboxes and for peers with
// few filters, so that some clients cannot lock out all others.
constexpr bool has_room_for_filter(std::size_t all, std::size_t own, bool inbox) noexcept {
  constexpr std::size_t own_reserve = 4096;
  return all < (inbox || own < own_reserve ? table_filters_max / 8 * 7 : table_filters_max / 2);
}

// What an owner says about the ring, beside its entries. See Update in interest.proto.
struct Restrictions {
  bool sees_older_peer = false;
  bool forbids_routes = false;
  bool needs_single_updates = false;

  friend bool operator==(const Restrictions&, const Restrictions&) = default;
};

void write_restrictions(const Restrictions& restrictions, pb::Update& to);
void write_owner(const PeerDescriptor& peer, pb::Owner& to);
void write_filter(const Filter& filter, pb::Filter& to);

// An age does not include the time in transit.
inline constexpr Duration age_error_max = std::chrono::milliseconds(250);
inline constexpr int doubt_lifetime = 60;  // in heartbeats: how late a change is still judged
std::uint32_t age_ms(MonoTime since, MonoTime now);

class Table {
 public:
  // What an update has added.
  struct News {
    PeerRef owner;
    std::uint64_t version = 0;
    std::vector<Filter> texts = {};  // filters whose text no other had
    // Entries that came as a change, which their owner waits for.
    std::vector<Filter> new_filters = {};
    std::vector<std::uint64_t> new_members = {};  // name hashes
    // Entries that have been in force for some time without this peer's knowledge.
    std::vector<Filter> late_filters = {};
    std::vector<Filter> unseen_filters = {};  // whose subscriber is away already
    std::vector<std::pair<std::uint64_t, MonoTime>> late_members = {};  // name hash, and since when
    // The owner has stopped waiting for this version, which it sent at that time.
    std::optional<std::pair<std::uint64_t, MonoTime>> unconfirmed = {};
    std::uint64_t first_unconfirmed = 0;
    bool wants_suspicions = false;
    // Groups that publishers may have passed by from that time on; MonoTime::min() if unknown.
    std::vector<std::pair<std::uint64_t, MonoTime>> late_groups = {};
    std::vector<std::uint64_t> resumed = {};  // name hashes
    std::vector<std::uint64_t> changed_names = {};
    std::vector<pb::Overdue> overdue = {};
    bool skipped_routes = false;  // the owner has passed over routes of this peer
  };

  Table(PeerTable& peers, PeerRef self, Index& index) : peers_(peers), self_(self), index_(index) {}
  ~Table();
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  // Returns an empty ref if the update is malformed.
  PeerRef owner_of(const pb::Update& update);
  // A change, a sign of life, or a page. Pages take effect with the last one.
  // With `is_partial`, they lack the routes, so the table stays behind with their owner.
  News apply(PeerRef owner, const pb::Update& update, MonoTime now, bool is_partial = false);
  // Returns whether this is the latest gossip about a known owner, and comes for the first time.
  bool note_gossip(const pb::Update& update);

  // --- Signs of life. Sets of owners hold their boot marks. ---

  // Forgets other owners that have been silent for more than `rounds` calls. Returns whether any
  // are left. `abandoned` gets the names of their routes.
  bool age(unsigned rounds, const std::function<void(const wire::GroupName&)>& abandoned = {});
  // The owners that lack a sign among these versions, or have one that this table is behind.
  std::set<std::uint64_t> silent_owners(std::map<std::uint64_t, std::uint64_t> signs) const;
  std::uint64_t hash(const std::set<std::uint64_t>& silent) const;
  // Notes a sign of life of the other owners that have entries. Unless the root's table `agrees`,
  // that leaves out the unlisted ones. Returns whether there were such.
  bool refresh(const std::set<std::uint64_t>& silent, bool agrees);
  bool is_fresh(PeerRef owner) const;
  // The owners of a child's Fetch that the root probably does not list, and the child's step.
  pb::Unlisted unlisted_among(const pb::Fetch& fetch) const;
  void set_unlisted(const pb::Unlisted& unlisted);

  pb::Fetch versions() const;
  pb::Fetch versions(const std::set<PeerRef>& owners) const;
  // The pages that a peer with these versions lacks.
  std::vector<pb::Update> pages_for(const pb::Fetch& fetch, MonoTime now,
                                    unsigned rounds_max = UINT32_MAX) const;

  const std::set<PeerRef>& behind() const noexcept { return behind_; }
  // Those of which it has lacked the same change since that time.
  std::set<PeerRef> behind_since(MonoTime time) const;
  // False while an older peer is in the ring, or entries were dropped for lack of room.
  bool is_usable() const noexcept { return unusable_ == 0; }
  bool allows_routes() const noexcept { return forbidding_ == 0; }
  // The owners that have Restrictions::needs_single_updates.
  const std::set<PeerRef>& announcers_of_older_peers() const noexcept { return announcers_; }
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
  // Whether a pattern has been away since then or later, and has not yet become active again
  // although its peer has restarted.
  bool awaits_pattern(MonoTime since) const;
  // The peers that have had an entry with one of these flags since that time or longer.
  std::vector<PeerRef> members_of(std::uint64_t name_hash, MonoTime since = never,
                                  std::uint32_t flags = name_flag::member) const;
  bool may_be_inbox(std::uint64_t name_hash) const {
    const NameCounts* counts = index_.find_name(name_hash);
    return !counts || counts->may_be_inbox;
  }
  std::size_t names() const noexcept { return names_; }

 private:
  struct Name {
    std::uint32_t flags = 0;
    MonoTime since = {};
  };
  struct Owner {
    std::uint64_t version = 0;  // no change up to this one is missing
    std::uint64_t latest = 0;   // the highest that was heard of
    std::uint64_t gossiped = 0;
    std::uint64_t mark = 0;
    MonoTime behind_since = {};
    std::map<std::uint64_t, Entry> filters;
    boost::unordered_flat_map<std::uint64_t, Name> names;
    bool sees_older_peer = false;
    bool truncated = false;
    bool forbids_routes = false;
    bool needs_single_updates = false;
    bool unlisted = false;  // this peer's parent does not know it
    unsigned silent_rounds = 0;
    std::map<std::uint64_t, pb::Update> early;  // applied, but after a gap
    std::vector<pb::Update> pages;

    bool has_entries() const noexcept {
      return !filters.empty() || !names.empty() || sees_older_peer || forbids_routes ||
             needs_single_updates;
    }
  };

  void take_page(Owner& owner, const pb::Update& page, MonoTime now, News& news);
  void change(Owner& owner, const pb::Update& update, MonoTime now, News& news);
  void set_filter(Owner& owner, const pb::Filter& entry, MonoTime now, News& news);
  void remove_filter(Owner& owner, std::uint64_t id);
  void set_name(Owner& owner, const pb::Name& entry, MonoTime now, News& news);
  void keep_only(Owner& owner, const std::vector<pb::Update>& pages);
  void mark(bool& flag, bool value) noexcept;
  void forbid_routes(Owner& owner, bool forbids) noexcept;
  void add_version(PeerRef ref, const Owner& owner, pb::Fetch& fetch) const;
  void replace_root(std::uint64_t name_hash);
  void write_pages(PeerRef ref, const Owner& owner, MonoTime now,
                   std::vector<pb::Update>& pages) const;

  PeerTable& peers_;
  const PeerRef self_;
  Index& index_;
  std::map<PeerRef, Owner> owners_;
  std::map<std::uint64_t, unsigned> expired_;  // owners that age() has removed, and the calls since
  std::set<PeerRef> behind_;
  std::set<PeerRef> announcers_;
  // When filters have ended, by a hash of a literal name or of a pattern's first segment.
  std::map<std::uint16_t, MonoTime> ended_at_;
  MonoTime applied_at_ = {};
  std::size_t names_ = 0;
  std::size_t forbidding_ = 0;
  std::size_t unusable_ = 0;  // the owners' flags that are set
};

}  // namespace canopy::interest
