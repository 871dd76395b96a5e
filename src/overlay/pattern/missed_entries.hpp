// Tells owners that this peer may have published past their subscribers. A report waits until the
// owner is heard from, because it was usually out of reach.
#pragma once

#include <array>
#include <set>

#include "overlay/pattern/host.hpp"
#include "overlay/pattern/table.hpp"

namespace canopy::pattern {

class MissedEntries {
 public:
  MissedEntries(const Host& host, const Table& table) : host_(host), table_(table) {}

  void note_publish(std::string_view name, MonoTime now, bool skips_group);
  // A message has not reached this filter's subscriber, or the members that a group had then.
  void skipped(const Filter& filter) { reports_[filter.owner].filters.insert(filter.id); }
  void skipped_members(std::uint64_t name_hash, MonoTime published_at);
  // Checks the entries that came late, and reports to their owner if it was `heard` itself.
  void on_news(const Table::News& news, bool heard);

  void collect_peers(std::vector<PeerRef>& in_use) const;

 private:
  static constexpr std::size_t buckets = 64;
  static std::size_t bucket_of(std::string_view name) noexcept;

  struct Report {
    std::set<std::uint64_t> filters;
    std::map<std::uint64_t, MonoTime> names;  // for a member that had joined by then
  };

  const Host& host_;
  const Table& table_;
  std::map<PeerRef, Report> reports_;
  // When this peer last published, by the first two bytes of the name; and past a name's group.
  std::array<std::optional<MonoTime>, buckets> published_at_{};
  std::optional<MonoTime> skipped_group_at_;
};

}  // namespace canopy::pattern
