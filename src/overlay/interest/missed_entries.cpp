#include "overlay/interest/missed_entries.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr std::size_t recent_max = table_filters_max;  // A daemon may add all filters at once.
// A recent entry is kept for this many heartbeats, which outlasts two series of its owner's quick
// reminders.
constexpr int recent_lifetime = 12;
// A loss in the table's group puts the changes of this many heartbeats before it in doubt.
constexpr int second_root_time = 6;
constexpr Duration skipped_lifetime = std::chrono::minutes(10);  // An empty group lasts this long.
constexpr std::size_t frame_entries_max = 1024;
constexpr unsigned sends_max = 3;

std::uint64_t hash_of(const Filter& filter) {
  return hash_text(filter.queue, hash_name(filter.name.creator, filter.name.name));
}

}  // namespace

void MissedEntries::skipped_members(std::uint64_t name_hash, MonoTime published_at) {
  // The skip is also remembered, because the entries of members that joined beyond a partition are
  // still to come.
  published_.note_skipped(name_hash, published_at);
  for (const PeerRef member : table_.members_of(name_hash, published_at))
    reports_[member].names[name_hash] = published_at;
}

// Notes the new entries that this peer may have published past just before they arrived.
void MissedEntries::remember(const Table::News& news) {
  const MonoTime now = host_.env.now();
  if (!recent_.empty() && now >= swept_at_ + host_.heartbeat()) {
    swept_at_ = now;
    // A full list is swept with a shorter lifetime, to make room for the newest entries.
    const int lifetime = recent_count_ < recent_max ? recent_lifetime : 2;
    recent_count_ = 0;
    for (auto next = recent_.begin(); next != recent_.end();) {
      std::erase_if(next->second, [&](const Recent& entry) {
        return entry.arrived_at < now - lifetime * host_.heartbeat();
      });
      recent_count_ += next->second.size();
      next = next->second.empty() ? recent_.erase(next) : std::next(next);
    }
  }
  const auto add = [&](bool is_filter, std::uint64_t id, std::optional<MonoTime> published) {
    if (!published || *published < now - doubt_lifetime * host_.heartbeat()) return;
    ++recent_count_;
    if (recent_count_ > 2 * recent_max) return;
    recent_[news.owner].push_back({news.version, is_filter, id, *published, now});
  };
  for (const Filter& filter : news.new_filters) {
    // An owner joins a pattern's tree before it announces the filter, so it has not missed a
    // message that went into that tree for other subscribers.
    if (const auto published = published_.matching(filter);
        published && !table_.had_tree(filter, *published))
      add(true, filter.id, published);
  }
  for (const std::uint64_t hash : news.new_members) add(false, hash, skipped_at(hash));
}

// This peer has learned of a group late. Its subscribers may move to another peer before a report
// reaches them, so the members that resume and the root are told as well.
void MissedEntries::note_late_group(std::uint64_t name_hash, MonoTime since) {
  const MonoTime now = host_.env.now();
  if (skipped_at(name_hash) < now - skipped_lifetime) return;
  // If the group has an older entry, this peer has been sending to the group all along. That does
  // not hold if the older entry came late too, or if a member takes a route.
  if (since != MonoTime::min() && !may_have_skipped(name_hash) &&
      table_.members_of(name_hash, never, name_flag::routed).empty() &&
      !table_.members_of(name_hash, since - host_.heartbeat(), UINT32_MAX).empty())
    return;
  skipped_until_[static_cast<std::uint16_t>(name_hash)] = now + skipped_lifetime;
  for (const PeerRef member : table_.members_of(name_hash, never, name_flag::resumed))
    reports_[member].names[name_hash] = never;
  for (const PeerRef root : table_.members_of(name_hash, never, name_flag::known))
    reports_[root].bypassed_roots.insert(name_hash);
}

void MissedEntries::skipped_worker(const Entry& member) {
  skipped(member);
  if (!member.queue().empty()) tell_successors(member.describe());
}

// Reports a loss to the entries like this one that arrive within the length of an outage.
void MissedEntries::tell_successors(const Filter& filter) {
  MonoTime& until = skipped_until_[static_cast<std::uint16_t>(hash_of(filter))];
  until = std::max(until, host_.env.now() + host_.config.outage_max());
}

// This peer has learned of a filter late. Its subscriber may resume at another peer, under an entry
// that is newer than the missed message, so such entries are told as well.
void MissedEntries::note_late_filter(const Filter& filter) {
  const std::span<const Entry* const> entries = table_.entries_like(filter);
  if (entries.empty()) return;
  tell_successors(filter);
  for (const Entry* entry : entries)
    if (entry->since + age_error_max >= filter.since && !entry->is_away()) skipped(*entry);
}

void MissedEntries::review_filters(const Table::News& news) {
  for (const auto* filters : {&news.new_filters, &news.late_filters}) {
    for (const Filter& filter : *filters)
      if (!skipped_until_.empty() && !filter.is_route() && may_have_skipped(hash_of(filter)))
        reports_[filter.owner].filters.insert(filter.id);
  }
  for (const Filter& filter : news.late_filters) {
    if (published_.matching(filter) < filter.since) continue;
    reports_[filter.owner].filters.insert(filter.id);
    note_late_filter(filter);
  }
  for (const std::uint64_t id : news.omitted_filters) reports_[news.owner].filters.insert(id);
  for (const Filter& filter : news.unseen_filters)
    if (published_.matching(filter) >= host_.env.now() - skipped_lifetime) note_late_filter(filter);
}

bool MissedEntries::may_have_skipped(std::uint64_t name_hash) const {
  const auto until = skipped_until_.find(static_cast<std::uint16_t>(name_hash));
  return until != skipped_until_.end() && host_.env.now() < until->second;
}

template <class Predicate>
void MissedEntries::report_recent(PeerRef owner, const Predicate& was_late) {
  std::erase_if(recent_.at(owner), [&](const Recent& entry) {
    if (!was_late(entry)) return false;
    if (entry.is_filter) {
      reports_[owner].filters.insert(entry.id);
    } else {
      reports_[owner].names[entry.id] = never;
      note_late_group(entry.id, entry.arrived_at);
    }
    return true;
  });
}

void MissedEntries::on_table_lost() {
  const MonoTime oldest = host_.env.now() - second_root_time * host_.heartbeat();
  for (const auto& [owner, entries] : recent_) {
    report_recent(owner, [&](const Recent& entry) {
      return entry.arrived_at >= oldest &&
             entry.published_at + host_.heartbeat() >= entry.arrived_at;
    });
  }
}

// Lets the owner judge whether the entry came too late. The ages that the owner sends leave out the
// time in transit, which hides a loss if its reminders are as late as the change. An age that is
// sent to the owner errs on the safe side.
void MissedEntries::ask_owner(PeerRef owner, Recent& entry) {
  if (entry.asked) return;
  entry.asked = true;
  if (!entry.is_filter) note_late_group(entry.id, entry.arrived_at);
  pb::Doubt& doubt = *next_entry(owner).add_doubts();
  doubt.set_version(entry.version);
  doubt.set_is_filter(entry.is_filter);
  doubt.set_id(entry.id);
  doubt.set_age_ms(age_ms(entry.published_at, host_.env.now()));
}

// The owner has given up waiting for some changes. Certain losses are reported, and the owner
// judges the rest. In a large ring, nearly all publishers had the change in time. They first send
// suspicions, which merge on their way through the tree, so that they need no link to the owner.
void MissedEntries::question(const Table::News& news) {
  const auto [last_version, sent_at] = news.unconfirmed.value();
  report_recent(news.owner, [last = last_version, sent = sent_at](const Recent& entry) {
    return entry.version <= last && entry.published_at > sent + age_error_max;
  });
  const PeerDescriptor& owner = host_.env.peers()[news.owner];
  for (Recent& entry : recent_.at(news.owner)) {
    if (entry.version < news.first_unconfirmed || entry.version > last_version) continue;
    if (!news.wants_suspicions) {
      ask_owner(news.owner, entry);
    } else if (!entry.asked) {
      entry.suspected = true;
      rounds_.add_suspicion(boot_mark(owner.id, owner.incarnation), entry.version,
                            entry.published_at);
    }
  }
}

void MissedEntries::on_news(const Table::News& news, bool heard) {
  remember(news);
  if (news.unconfirmed && recent_.contains(news.owner)) question(news);
  review_filters(news);
  for (const auto& [hash, since] : news.late_members)
    if (skipped_at(hash) >= since) reports_[news.owner].names[hash] = never;
  for (const auto& [hash, since] : news.late_groups) note_late_group(hash, since);
  for (const std::uint64_t hash : news.resumed)
    if (may_have_skipped(hash)) reports_[news.owner].names[hash] = never;

  if (!table_.has_entries(news.owner)) reports_.erase(news.owner);
  send_report(host_.self());
  if (heard) send_report(news.owner);
  if (host_.env.now() >= pruned_at_ + host_.heartbeat()) prune_reports();
}

// The reports for an owner that has expired can go, because its entries count as late if it
// returns.
void MissedEntries::prune_reports() {
  pruned_at_ = host_.env.now();
  std::erase_if(reports_, [this](const auto& report) { return !table_.has_entries(report.first); });
}

void MissedEntries::on_digest() {
  prune_reports();
  for (const auto& [owner, report] : reports_)
    if (table_.is_fresh(owner)) send_report(owner);
}

void MissedEntries::depart() {
  for (auto& [owner, entries] : recent_) {
    for (Recent& entry : entries)
      if (entry.suspected) ask_owner(owner, entry);
  }
  for (const auto& [owner, report] : reports_) send_report(owner);
}

void MissedEntries::send_report(PeerRef owner) {
  const auto found = reports_.find(owner);
  if (found == reports_.end()) return;
  Report& report = found->second;
  for (const std::uint64_t filter : std::exchange(report.filters, {}))
    next_entry(owner).add_filters(filter);
  for (const auto hash : std::exchange(report.bypassed_roots, {}))
    next_entry(owner).add_bypassed_roots(hash);
  for (const auto& [hash, joined_by] : std::exchange(report.names, {})) {
    if (std::ranges::count(table_.members_of(hash, joined_by), owner) != 0)
      next_entry(owner).add_names(hash);
  }
  for (auto& [number, pending] : report.frames) {
    if (host_.env.now() < pending.due) continue;
    pending.frame.mutable_missed()->set_number(number);
    send_(owner, pending.frame, {});
    ++pending.sends;
    pending.due = host_.env.now() + host_.heartbeat() * pending.sends;
  }
  std::erase_if(report.frames, [](const auto& sent) { return sent.second.sends == sends_max; });
}

// Returns the frame to which the next item for this owner is to be added. A frame that has been
// sent takes no more items.
pb::Missed& MissedEntries::next_entry(PeerRef owner) {
  auto& frames = reports_[owner].frames;
  ++entries_;
  if (entries_ % frame_entries_max == 0 || frames.empty() || frames.rbegin()->second.sends != 0)
    frames.try_emplace(entries_);
  return *frames.rbegin()->second.frame.mutable_missed();
}

}  // namespace canopy::interest
