#include "overlay/interest/missed_entries.hpp"

#include <algorithm>

#include "overlay/interest/directory/directory.hpp"

namespace canopy::interest {
namespace {

constexpr std::size_t recent_max = table_filters_max;  // a daemon may bring all of them at once
constexpr int recent_lifetime = 6;  // in heartbeats; it outlasts an owner's quick reminders
constexpr Duration skipped_lifetime = std::chrono::minutes(10);  // as long as an empty group lasts
constexpr std::size_t frame_entries_max = 1024;
constexpr unsigned sends_max = 3;

}  // namespace

std::size_t MissedEntries::bucket_of(std::string_view name) noexcept {
  std::size_t bucket = 0;
  for (const char byte : name.substr(0, 2)) bucket = bucket * 31 + static_cast<std::uint8_t>(byte);
  return bucket % buckets;
}

void MissedEntries::note_publish(std::string_view name, MonoTime now, bool skips_group) {
  published_at_[bucket_of(name)] = now;
  if (skips_group) skipped_group_at_ = std::max(skipped_group_at_, std::optional(now));
}

void MissedEntries::skipped_members(std::uint64_t name_hash, MonoTime published_at) {
  // The entries of members that joined beyond a partition are still to come.
  skipped_group_at_ = std::max(skipped_group_at_, std::optional(published_at));
  for (const PeerRef member : table_.members_of(name_hash, published_at))
    reports_[member].names[name_hash] = published_at;
}

std::optional<MonoTime> MissedEntries::published_at(const Filter& filter) const {
  const std::string& text = filter.name.name;
  const bool matches_any = !filter.literal && scope_of(text) == Scope::all_names;
  return matches_any ? std::ranges::max(published_at_) : published_at_[bucket_of(text)];
}

void MissedEntries::remember(const Table::News& news) {
  const MonoTime now = host_.env.now();
  const MonoTime oldest = now - recent_lifetime * host_.heartbeat();
  const auto add = [&](bool is_filter, std::uint64_t id, std::optional<MonoTime> published) {
    if (published && *published >= now - doubt_lifetime * host_.heartbeat())
      recent_.push_back({news.owner, news.version, is_filter, id, *published, now});
  };
  for (const Filter& filter : news.new_filters) add(true, filter.id, published_at(filter));
  for (const std::uint64_t hash : news.new_members) add(false, hash, skipped_group_at_);
  while (!recent_.empty() && (recent_.size() > recent_max || recent_.front().arrived_at < oldest))
    recent_.pop_front();
}

// Its subscribers may have moved to another peer before a report could reach them, or be about to.
void MissedEntries::note_late_group(std::uint64_t name_hash, MonoTime since) {
  const MonoTime now = host_.env.now();
  if (skipped_group_at_ < now - skipped_lifetime) return;
  // An older entry has kept publishes on the group's path, unless it came late too.
  if (since != MonoTime::min() && !may_have_skipped(name_hash) &&
      !table_.members_of(name_hash, since - host_.heartbeat(), UINT32_MAX).empty())
    return;
  skipped_until_[static_cast<std::uint16_t>(name_hash)] = now + skipped_lifetime;
  for (const PeerRef member : table_.members_of(name_hash, never, name_flag::resumed))
    reports_[member].names[name_hash] = never;
  for (const PeerRef root : table_.members_of(name_hash, never, name_flag::known))
    reports_[root].bypassed_roots.insert(name_hash);
}

bool MissedEntries::may_have_skipped(std::uint64_t name_hash) const {
  const auto until = skipped_until_.find(static_cast<std::uint16_t>(name_hash));
  return until != skipped_until_.end() && host_.env.now() < until->second;
}

template <class Predicate>
void MissedEntries::report_recent(const Predicate& was_late) {
  std::erase_if(recent_, [&](const Recent& entry) {
    if (!was_late(entry)) return false;
    if (entry.is_filter) {
      reports_[entry.owner].filters.insert(entry.id);
    } else {
      reports_[entry.owner].names[entry.id] = never;
      note_late_group(entry.id, entry.arrived_at);
    }
    return true;
  });
}

void MissedEntries::on_table_lost() {
  const MonoTime oldest = host_.env.now() - recent_lifetime * host_.heartbeat();
  report_recent([&](const Recent& entry) {
    return entry.arrived_at >= oldest && entry.published_at + host_.heartbeat() >= entry.arrived_at;
  });
}

// The owner's ages leave out the time in transit, which hides a loss if its reminders are as late
// as the change. An age in the other direction errs on the safe side.
void MissedEntries::ask_owner(PeerRef owner, std::uint64_t first_version,
                              std::uint64_t last_version) {
  for (Recent& entry : recent_) {
    if (entry.owner != owner || entry.version < first_version || entry.version > last_version ||
        std::exchange(entry.asked, true))
      continue;
    if (!entry.is_filter) note_late_group(entry.id, entry.arrived_at);
    pb::Doubt& doubt = *next_entry(owner).add_doubts();
    doubt.set_version(entry.version);
    doubt.set_is_filter(entry.is_filter);
    doubt.set_id(entry.id);
    doubt.set_age_ms(age_ms(entry.published_at, host_.env.now()));
  }
}

void MissedEntries::on_news(const Table::News& news, bool heard) {
  remember(news);
  if (const auto unconfirmed = news.unconfirmed) {
    report_recent([&](const Recent& entry) {
      return entry.owner == news.owner && entry.version <= unconfirmed->first &&
             entry.published_at > unconfirmed->second + age_error_max;
    });
    ask_owner(news.owner, news.first_unconfirmed, unconfirmed->first);
  }
  for (const Filter& filter : news.late_filters)
    if (published_at(filter) >= filter.since) skipped(filter);
  for (const auto& [hash, since] : news.late_members)
    if (skipped_group_at_ >= since) reports_[news.owner].names[hash] = never;
  for (const auto& [hash, since] : news.late_groups) note_late_group(hash, since);
  for (const std::uint64_t hash : news.resumed)
    if (may_have_skipped(hash)) reports_[news.owner].names[hash] = never;

  // An owner that has expired comes back with late entries.
  std::erase_if(reports_, [this](const auto& report) { return !table_.has_entries(report.first); });
  send_report(host_.self());
  if (heard) send_report(news.owner);
}

void MissedEntries::depart() {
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
    pending.due = host_.env.now() + host_.heartbeat() * ++pending.sends;
  }
  std::erase_if(report.frames, [](const auto& sent) { return sent.second.sends == sends_max; });
}

pb::Missed& MissedEntries::next_entry(PeerRef owner) {
  auto& frames = reports_[owner].frames;
  if (++entries_ % frame_entries_max == 0 || frames.empty() || frames.rbegin()->second.sends != 0)
    frames.try_emplace(entries_);
  return *frames.rbegin()->second.frame.mutable_missed();
}

void MissedEntries::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [owner, report] : reports_) in_use.push_back(owner);
  for (const Recent& entry : recent_) in_use.push_back(entry.owner);
}

}  // namespace canopy::interest
