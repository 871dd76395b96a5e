#include "overlay/interest/table.hpp"

#include <algorithm>

#include <boost/unordered/unordered_flat_set.hpp>

#include "base/boot_mark.hpp"
#include "base/text.hpp"
#include "overlay/interest/member_rank.hpp"
#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t early_updates_max = 256;  // This limit and the next apply to each owner.
constexpr std::uint32_t owner_pages_max = 16'384;
constexpr int owner_addresses_max = 16;
constexpr std::size_t few_owners_max = 32;

std::map<std::uint64_t, std::uint64_t> versions_by_mark(const pb::Fetch& fetch) {
  std::map<std::uint64_t, std::uint64_t> known;
  for (const pb::Version& version : fetch.known()) {
    if (const std::optional<Id> id = durable::id_in(version.id()))
      known[boot_mark(*id, version.incarnation())] = version.version();
  }
  return known;
}

std::string_view first_segment(std::string_view name) { return name.substr(0, name.find('.')); }

// Whether the subscriber of the entry that is away may have come back with this one.
bool succeeds(const Entry& entry, const Entry& away) {
  return entry.stage == FilterStage::active && entry.since > away.since;
}

}  // namespace

Table::~Table() {
  for (auto& [ref, owner] : owners_)
    for (const auto& [id, filter] : owner.filters) index_.remove(filter);
}

PeerRef Table::owner_of(const pb::Update& update) {
  const pb::Owner& owner = update.owner();
  const std::optional<Id> id = durable::id_in(owner.id());
  if (!id || !is_valid_name(owner.name()) || owner.addresses_size() > owner_addresses_max)
    return {};
  PeerDescriptor peer{.id = *id,
                      .incarnation = owner.incarnation(),
                      .name = owner.name(),
                      .roles = static_cast<std::uint8_t>(owner.roles()),
                      .zone = owner.zone()};
  for (const pb::Address& address : owner.addresses())
    peer.addresses.push_back({address.host(), static_cast<std::uint16_t>(address.port())});
  return peers_.intern(std::move(peer));
}

// Copies the notices that an update carries besides its entries.
void Table::read_notices(const pb::Update& update, MonoTime now, News& news) const {
  news.overdue.assign(update.overdue().begin(), update.overdue().end());
  if (update.unconfirmed() == 0) return;
  news.unconfirmed.emplace(update.unconfirmed(),
                           now - std::chrono::milliseconds(update.unconfirmed_age_ms()));
  news.first_unconfirmed = update.first_unconfirmed();
  news.wants_suspicions = update.wants_suspicions();
}

Table::News Table::apply(PeerRef ref, const pb::Update& update, MonoTime now) {
  News news{ref, update.version()};
  applied_at_ = now;
  read_notices(update, now, news);
  const auto [entry, is_new] = owners_.try_emplace(ref);
  Owner& owner = entry->second;
  const std::uint64_t before = owner.version;
  if (update.version() >= owner.latest) forbid_routes(owner, update.forbids_routes());
  owner.latest = std::max(owner.latest, update.version());
  if (is_new) {
    owner.mark = boot_mark(peers_[ref].id, peers_[ref].incarnation);
    expired_.erase(owner.mark);
  }
  // A page may come from any peer, so it is no sign of life of an owner that is known already.
  if (update.pages() == 0 || is_new) {
    owner.silent_rounds = update.silent_rounds();
    owner.unlisted = false;
  }

  if (update.version() <= owner.version) {
    // The table has this version already.
  } else if (update.pages() != 0) {
    take_page(owner, update, now, news);
  } else if (update.from_empty() || update.previous() == owner.version) {
    if (update.previous() != owner.version) keep_only(owner, {});
    change(owner, update, now, news);
    owner.version = update.version();
  } else if (update.previous() != update.version()) {
    // An earlier change is missing. This one takes effect anyway, because its owner takes the
    // acknowledgement to mean that it is in force.
    change(owner, update, now, news);
    if (owner.early.size() < early_updates_max) owner.early.emplace(update.version(), update);
  }

  if (owner.version != before) {
    // The changes that came early are applied again, because older ones may have overwritten them.
    owner.early.erase(owner.early.begin(), owner.early.upper_bound(owner.version));
    for (const auto& [version, early] : owner.early) {
      change(owner, early, now, news);
      if (early.previous() == owner.version) owner.version = version;
    }
  }
  const bool was_behind = behind_.erase(ref) != 0;
  if (!was_behind || owner.version != before) owner.behind_since = now;
  if (owner.version < owner.latest) behind_.insert(ref);
  return news;
}

bool Table::note_gossip(const pb::Update& update) {
  const auto found = owners_.find(owner_of(update));
  if (found == owners_.end() || found->first == self_ || update.version() <= found->second.gossiped)
    return false;
  found->second.gossiped = update.version();
  return true;
}

// Collects the pages of one version in order, and replaces the owner's entries after the last one.
void Table::take_page(Owner& owner, const pb::Update& page, MonoTime now, News& news) {
  if (page.page() == 0) owner.pages.clear();
  if (page.page() != owner.pages.size() || page.pages() > owner_pages_max ||
      (!owner.pages.empty() && owner.pages.front().version() != page.version()))
    return;
  owner.pages.push_back(page);
  if (owner.pages.size() < page.pages()) return;
  const std::vector<pb::Update> pages = std::exchange(owner.pages, {});
  keep_only(owner, pages);
  for (const pb::Update& each : pages) change(owner, each, now, news);
  if (page.truncated()) set_truncated(owner, true);
  owner.version = page.version();
}

// Removes the owner's entries that these pages do not have.
void Table::keep_only(Owner& owner, const std::vector<pb::Update>& pages) {
  boost::unordered_flat_set<std::uint64_t> filters;
  boost::unordered_flat_set<std::uint64_t> names;
  for (const pb::Update& page : pages) {
    for (const pb::Filter& filter : page.filters()) filters.insert(filter.id());
    for (const pb::Name& name : page.names()) names.insert(name.hash());
  }
  for (auto next = owner.filters.begin(); next != owner.filters.end();) {
    const std::uint64_t id = next->first;
    ++next;
    if (!filters.contains(id)) remove_filter(owner, id);
  }
  std::vector<std::uint64_t> rooted;
  names_ -= boost::unordered::erase_if(owner.names, [&](const auto& name) {
    if (names.contains(name.first)) return false;
    index_.change_name(name.first, name.second.flags, 0, applied_at_);
    if ((name.second.flags & name_flag::known) != 0) rooted.push_back(name.first);
    return true;
  });
  for (const std::uint64_t hash : rooted) replace_root(hash);
  set_truncated(owner, false);
}

void Table::change(Owner& owner, const pb::Update& update, MonoTime now, News& news) {
  for (const pb::Filter& filter : update.filters()) set_filter(owner, filter, now, news);
  for (const std::uint64_t id : update.removed()) remove_filter(owner, id);
  for (const pb::Name& name : update.names()) set_name(owner, name, now, news);
}

void Table::set_filter(Owner& owner, const pb::Filter& entry, MonoTime now, News& news) {
  if (entry.text().empty() || entry.text().size() > wire::long_name_bytes_max) return;
  const auto known = owner.filters.find(entry.id());
  const bool is_new = known == owner.filters.end();
  const Entry* const old = is_new ? nullptr : &known->second;
  const FilterKind kind = kind_of(entry);
  const FilterStage stage = stage_of(entry);
  const bool active = is_active_stage(stage);
  // Updates may come in any order, so only one that takes the filter forward replaces it.
  const bool advances =
      !old || (active && !old->is_active()) || (is_route_kind(kind) && !old->is_route());
  // These three steps also replace the filter, but it keeps its age.
  const bool becomes_provisional =
      old && old->stage == FilterStage::inactive && stage == FilterStage::provisional;
  const bool joins_tree =
      old && old->kind == FilterKind::route_only && kind != FilterKind::route_only;
  const bool lists_members = entry.lists_members() && !(old && old->lists_members);
  if (!advances && !becomes_provisional && !joins_tree && !lists_members) return;
  if (is_new && !has_room_for(kind)) {
    news.omitted_filters.push_back(entry.id());
    set_truncated(owner, true);
    return;
  }

  Filter filter = read_filter(entry);
  filter.owner = news.owner;
  filter.since = advances ? now - std::chrono::milliseconds(entry.age_ms()) : old->since;
  // An update that is ahead in one respect must not take the filter back in another.
  if (!advances && !active && old->is_active()) filter.stage = FilterStage::active;
  if (old && old->kind != FilterKind::route_only && kind == FilterKind::route_only)
    filter.kind = FilterKind::route;
  if (old && old->lists_members) filter.lists_members = true;
  Entry& stored = owner.filters[filter.id];
  if (!is_new) {
    index_.replace(filter, stored);
  } else if (index_.add(filter, stored)) {
    news.texts.push_back(filter);
  }
  if (lists_members) {
    index_.change_listing_routes(stored.targets().hash, 1, now);
    news.changed_names.push_back(stored.targets().hash);
  }
  const PeerDescriptor& peer = peers_[news.owner];
  stored.rank = filter.identity != 0 ? filter.identity : rank_of(peer, filter.id);
  stored.near = peer.zone == peers_[self_].zone;
  if (stage == FilterStage::active && advances)
    (entry.age_ms() == 0 ? news.new_filters : news.late_filters).push_back(filter);
  const auto is_earlier = [&](const Entry* other) {
    return other != &stored &&
           (other->owner == news.owner || other->since + age_error_max < filter.since);
  };
  if (filter.is_away() && is_new && std::ranges::none_of(entries_like(filter), is_earlier))
    news.unseen_filters.push_back(filter);
}

// A pattern that is left out gets a loss report, but a log must miss nothing, so its subjects get
// twice the room. Routes of single names have room of their own.
bool Table::has_room_for(FilterKind kind) const noexcept {
  const std::size_t used =
      index_.filters() - std::min(index_.literal_routes(), 2 * literal_routes_max);
  return used < (kind == FilterKind::log_subject ? 2 : 1) * table_filters_max;
}

void Table::remove_filter(Owner& owner, std::uint64_t id) {
  const auto found = owner.filters.find(id);
  if (found == owner.filters.end()) return;
  const Entry& entry = found->second;
  if (const auto [text, creator] = entry.targets().name(); entry.is_active() && !is_inbox(text)) {
    const std::string_view key =
        entry.targets().literal ? std::string_view(text) : first_segment(text);
    ended_at_[static_cast<std::uint16_t>(hash_name(creator, key))] = applied_at_;
  }
  for (const Entry* other : entry.targets().subscribers)
    if (other->is_away() && succeeds(entry, *other)) other->has_returned = true;
  if (entry.lists_members) index_.change_listing_routes(entry.targets().hash, -1, applied_at_);
  index_.remove(entry);
  owner.filters.erase(found);
}

bool Table::had_filter(const wire::GroupName& name, MonoTime since) const {
  const auto ended = [&](std::string_view key) {
    const auto found = ended_at_.find(static_cast<std::uint16_t>(hash_name(name.creator, key)));
    return found != ended_at_.end() && found->second >= since;
  };
  return ended(name.name) || ended(first_segment(name.name)) || ended("*") || ended(">");
}

std::span<const Entry* const> Table::entries_like(const Filter& filter) const {
  const Targets* same = index_.find(filter.name, filter.literal);
  if (!same || filter.is_route() || filter.kind == FilterKind::log_subject) return {};
  if (filter.kind == FilterKind::tree) return {same->subscribers.data(), same->subscribers.size()};
  const auto queue = std::ranges::find(same->queues(), filter.queue, &Targets::Queue::name);
  if (filter.queue.empty() || queue == same->queues().end()) return {};
  return queue->members;
}

bool Table::had_tree(const Filter& filter, MonoTime time) const {
  if (filter.literal || filter.kind != FilterKind::tree) return false;
  const Targets* same = index_.find(filter.name, false);
  return same && std::ranges::any_of(same->subscribers, [&](const Entry* other) {
           return !other->is_route() && other->since + age_error_max < time;
         });
}

bool Table::awaits_pattern(MonoTime since) const {
  for (const auto& [peer, owner] : owners_) {
    if (!peers_.is_superseded(peer)) continue;
    for (const auto& [id, filter] : owner.filters) {
      if (!filter.is_away() || filter.has_returned || filter.kind == FilterKind::direct) continue;
      const auto is_successor = [&](const Entry* other) { return succeeds(*other, filter); };
      if (filter.since >= since && std::ranges::none_of(filter.targets().subscribers, is_successor))
        return true;
    }
  }
  return false;
}

void Table::set_name(Owner& owner, const pb::Name& entry, MonoTime now, News& news) {
  const auto known = owner.names.find(entry.hash());
  const std::uint32_t old_flags = known == owner.names.end() ? 0 : known->second.flags;
  if (old_flags == 0 && entry.flags() == 0) return;
  if (old_flags == 0 && names_ >= table_names_max) {
    set_truncated(owner, true);
    return;
  }
  const MonoTime since = now - std::chrono::milliseconds(entry.age_ms());
  // A membership also begins anew when it starts to read the streams. Its age is corrected if an
  // update after a gap has made it look younger than it is.
  const bool begins = (old_flags & name_flag::member) == 0 ||
                      (old_flags & ~entry.flags() & name_flag::routed) != 0 ||
                      since + age_error_max < known->second.since;
  if (begins && (entry.flags() & name_flag::member) != 0) {
    if (entry.age_ms() == 0) {
      news.new_members.push_back(entry.hash());
    } else {
      news.late_members.emplace_back(entry.hash(), since);
    }
  }
  const std::uint32_t added = entry.flags() & ~old_flags;
  // This peer has not seen the member that is awaited, and may have bypassed the root meanwhile.
  const bool missed_member = entry.age_ms() != 0 && (added & name_flag::awaited) != 0 &&
                             !name_flag::reads_streams(old_flags);
  if ((added & name_flag::overtaken) != 0 || missed_member)
    news.late_groups.emplace_back(entry.hash(), MonoTime::min());
  if (old_flags == 0 && entry.age_ms() != 0) news.late_groups.emplace_back(entry.hash(), since);
  if (((entry.age_ms() == 0 ? entry.flags() : added) & name_flag::resumed) != 0)
    news.resumed.push_back(entry.hash());
  index_.change_name(entry.hash(), old_flags, entry.flags(), since);
  news.changed_names.push_back(entry.hash());
  if (entry.flags() == 0) {
    names_ -= owner.names.erase(entry.hash());
  } else {
    if (old_flags == 0) ++names_;
    Name& name = owner.names[entry.hash()];
    if (begins) name.since = since;
    name.flags = entry.flags();
  }
  if ((added & name_flag::known) != 0) index_.set_root(entry.hash(), news.owner);
  if ((old_flags & ~entry.flags() & name_flag::known) != 0) replace_root(entry.hash());
}

void Table::replace_root(std::uint64_t name_hash) {
  const NameCounts* counts = index_.find_name(name_hash);
  const bool has_root = counts && counts->roots != 0;
  index_.set_root(name_hash,
                  has_root ? members_of(name_hash, never, name_flag::known).front() : PeerRef{});
}

void Table::forbid_routes(Owner& owner, bool forbids) noexcept {
  if (owner.forbids_routes == forbids) return;
  owner.forbids_routes = forbids;
  if (forbids) {
    ++forbidding_;
  } else {
    --forbidding_;
  }
}

void Table::set_truncated(Owner& owner, bool truncated) noexcept {
  if (owner.truncated == truncated) return;
  owner.truncated = truncated;
  if (truncated) {
    ++truncated_;
  } else {
    --truncated_;
  }
}

// --- Signs of life ---

bool Table::age(unsigned rounds, const std::function<void(const wire::GroupName&)>& abandoned) {
  for (auto& [mark, calls] : expired_) ++calls;
  std::erase_if(expired_, [rounds](const auto& expired) { return expired.second > rounds; });
  for (auto next = owners_.begin(); next != owners_.end();) {
    const auto owner = next++;
    if (owner->first == self_) continue;
    ++owner->second.silent_rounds;
    if (owner->second.silent_rounds <= rounds) continue;
    if (owner->second.has_entries()) expired_[owner->second.mark] = 0;
    for (const auto& [id, filter] : owner->second.filters)
      if (abandoned && filter.is_literal_route()) abandoned(filter.targets().name());
    keep_only(owner->second, {});
    forbid_routes(owner->second, false);
    behind_.erase(owner->first);
    owners_.erase(owner);
  }
  return owners_.size() > owners_.count(self_) || !expired_.empty();
}

std::set<std::uint64_t> Table::silent_owners(std::map<std::uint64_t, std::uint64_t> signs) const {
  std::set<std::uint64_t> silent;
  for (const auto& [ref, owner] : owners_) {
    const auto sign = signs.extract(owner.mark);
    // An owner whose first change was a moment ago has had no time for a sign.
    if (sign ? sign.mapped() > owner.version : owner.has_entries() && owner.silent_rounds != 0)
      silent.insert(owner.mark);
  }
  for (const auto& [unknown, version] : signs) silent.insert(unknown);
  // Other peers may have heard of these later, and would keep them if the digest left them out.
  for (const auto& [expired, rounds] : expired_) silent.insert(expired);
  return silent;
}

std::uint64_t Table::hash(const std::set<std::uint64_t>& silent) const {
  std::uint64_t sum = 0;
  for (const auto& [ref, owner] : owners_)
    if (owner.has_entries() && !silent.contains(owner.mark))
      sum += mix64(owner.mark ^ mix64(owner.version));
  return sum;
}

bool Table::refresh(const std::set<std::uint64_t>& silent, bool agrees) {
  bool has_unlisted = false;
  for (auto& [ref, owner] : owners_) {
    if (!owner.has_entries() || silent.contains(owner.mark)) continue;
    if (agrees) owner.unlisted = false;
    has_unlisted |= owner.unlisted;
    if (!owner.unlisted) owner.silent_rounds = 0;
  }
  return has_unlisted;
}

bool Table::is_fresh(PeerRef ref) const {
  const auto found = owners_.find(ref);
  return found != owners_.end() && found->second.silent_rounds == 0;
}

pb::Unlisted Table::unlisted_among(const pb::Fetch& fetch) const {
  auto known = versions_by_mark(fetch);
  for (const auto& [ref, owner] : owners_)
    if (owner.has_entries() && !owner.unlisted) known.erase(owner.mark);
  pb::Unlisted unlisted;
  for (const auto& [owner, version] : known) unlisted.add_owners(owner);
  return unlisted;
}

void Table::set_unlisted(const pb::Unlisted& unlisted) {
  const std::set<std::uint64_t> marks(unlisted.owners().begin(), unlisted.owners().end());
  for (auto& [ref, owner] : owners_) owner.unlisted = ref != self_ && marks.contains(owner.mark);
}

// --- Copies ---

void Table::add_version(PeerRef ref, const Owner& owner, pb::Fetch& fetch) const {
  // The versions must fit in one frame. For an owner that is left out, the answer has all entries.
  constexpr int versions_max = 6000;
  if (fetch.known_size() == versions_max) return;
  pb::Version& known = *fetch.add_known();
  known.set_id(durable::id_field(peers_[ref].id));
  known.set_incarnation(peers_[ref].incarnation);
  known.set_version(owner.version);
}

pb::Fetch Table::versions() const {
  pb::Fetch fetch;
  for (const auto& [ref, owner] : owners_) add_version(ref, owner, fetch);
  return fetch;
}

std::set<PeerRef> Table::behind_since(MonoTime time) const {
  std::set<PeerRef> owners = behind_;
  std::erase_if(owners, [&](PeerRef ref) { return owners_.at(ref).behind_since > time; });
  return owners;
}

pb::Fetch Table::versions(const std::set<PeerRef>& owners) const {
  pb::Fetch fetch;
  fetch.set_known_only(true);
  for (const PeerRef ref : owners) add_version(ref, owners_.at(ref), fetch);
  return fetch;
}

std::vector<pb::Update> Table::pages_for(const pb::Fetch& fetch, MonoTime now,
                                         unsigned rounds_max) const {
  const auto known = versions_by_mark(fetch);
  std::vector<pb::Update> pages;
  for (const auto& [ref, owner] : owners_) {
    // An owner that is about to expire is not passed on, or peers could keep it alive in turn.
    if (ref != self_ && (fetch.own_only() || owner.silent_rounds > rounds_max - 2)) continue;
    const auto had = known.find(owner.mark);
    const bool is_wanted = had == known.end() ? owner.version != 0 && !fetch.known_only()
                                              : owner.version > had->second;
    if (is_wanted) write_pages(ref, owner, now, pages);
  }
  return pages;
}

void Table::write_pages(PeerRef ref, const Owner& owner, MonoTime now,
                        std::vector<pb::Update>& pages) const {
  constexpr std::size_t entry_overhead = 24;
  const std::size_t first = pages.size();
  pages.emplace_back();
  std::size_t bytes = 0;
  const auto page_for = [&](std::size_t size) -> pb::Update& {
    if (bytes >= update_bytes_max) {
      pages.emplace_back();
      bytes = 0;
    }
    bytes += size;
    return pages.back();
  };
  for (const auto& [id, filter] : owner.filters) {
    pb::Filter entry;
    write_filter(filter.describe(), entry);
    entry.set_age_ms(age_ms(filter.since, now));
    *page_for(entry.ByteSizeLong()).add_filters() = entry;
  }
  for (const auto& [hash, name] : owner.names) {
    pb::Name& entry = *page_for(entry_overhead).add_names();
    entry.set_hash(hash);
    entry.set_flags(name.flags);
    entry.set_age_ms(age_ms(name.since, now));
  }
  for (std::size_t index = first; index < pages.size(); ++index) {
    pb::Update& page = pages[index];
    write_owner(peers_[ref], *page.mutable_owner());
    page.set_version(owner.version);
    page.set_silent_rounds(owner.silent_rounds);
    page.set_truncated(owner.truncated);
    page.set_forbids_routes(owner.forbids_routes);
    page.set_page(static_cast<std::uint32_t>(index - first));
    page.set_pages(static_cast<std::uint32_t>(pages.size() - first));
  }
}

bool Table::has_entries(PeerRef ref) const {
  const auto found = owners_.find(ref);
  return found != owners_.end() && found->second.has_entries();
}

bool Table::has_entries() const {
  return std::ranges::any_of(owners_, [](const auto& one) { return one.second.has_entries(); });
}

bool Table::has_few_owners() const {
  std::size_t count = 0;
  for (const auto& [ref, owner] : owners_) {
    if (ref != self_ && owner.has_entries()) ++count;
    if (count > few_owners_max) return false;
  }
  return true;
}

std::vector<PeerRef> Table::owners() const {
  std::vector<PeerRef> all;
  for (const auto& [ref, owner] : owners_)
    if (ref != self_ && owner.has_entries()) all.push_back(ref);
  return all;
}

bool Table::contains(PeerRef ref, std::uint64_t filter) const {
  const auto found = owners_.find(ref);
  return found != owners_.end() && found->second.filters.contains(filter);
}

std::vector<PeerRef> Table::members_of(std::uint64_t name_hash, MonoTime since,
                                       std::uint32_t flags) const {
  std::vector<PeerRef> members;
  for (const auto& [ref, owner] : owners_) {
    const auto name = owner.names.find(name_hash);
    if (name != owner.names.end() && (name->second.flags & flags) != 0 &&
        name->second.since <= since)
      members.push_back(ref);
  }
  return members;
}

}  // namespace canopy::interest
