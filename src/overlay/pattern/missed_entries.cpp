#include "overlay/pattern/missed_entries.hpp"

#include <algorithm>

#include "overlay/pattern/directory.hpp"

namespace canopy::pattern {

std::size_t MissedEntries::bucket_of(std::string_view name) noexcept {
  std::size_t bucket = 0;
  for (const char byte : name.substr(0, 2)) bucket = bucket * 31 + static_cast<std::uint8_t>(byte);
  return bucket % buckets;
}

void MissedEntries::note_publish(std::string_view name, MonoTime now, bool skips_group) {
  published_at_[bucket_of(name)] = now;
  if (skips_group) skipped_group_at_ = now;
}

void MissedEntries::skipped_members(std::uint64_t name_hash, MonoTime published_at) {
  for (const PeerRef member : table_.members_of(name_hash, published_at))
    reports_[member].names[name_hash] = published_at;
}

void MissedEntries::on_news(const Table::News& news, bool heard) {
  for (const Filter& filter : news.late_filters) {
    const std::string& text = filter.name.name;
    const bool matches_any = !filter.literal && scope_of(text) == Scope::all_names;
    if ((matches_any ? std::ranges::max(published_at_) : published_at_[bucket_of(text)]) >=
        filter.since)
      skipped(filter);
  }
  for (const auto& [hash, since] : news.late_members)
    if (skipped_group_at_ >= since) reports_[news.owner].names[hash] = never;

  // An owner that has expired comes back with late entries.
  std::erase_if(reports_, [this](const auto& report) {
    return report.first == host_.self() || !table_.has_entries(report.first);
  });
  if (!heard) return;
  const auto report = reports_.extract(news.owner);
  if (!report) return;
  interest::Frame frame;
  interest::Missed& missed = *frame.mutable_missed();
  for (const std::uint64_t filter : report.mapped().filters) missed.add_filters(filter);
  for (const auto& [hash, joined_by] : report.mapped().names) {
    if (std::ranges::count(table_.members_of(hash, joined_by), news.owner) != 0)
      missed.add_names(hash);
  }
  host_.send(news.owner, frame);
}

void MissedEntries::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [owner, report] : reports_) in_use.push_back(owner);
}

}  // namespace canopy::pattern
