#include "overlay/interest/published_names.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

constexpr std::size_t published_names_max = 4096;
// After an overflow, no names are kept for this long. A publisher that puts identifiers into its
// names then rarely pays for the map.
constexpr Duration overflow_pause = std::chrono::seconds(1);

void raise_to(PublishedNames::Time& time, const PublishedNames::Time& at) {
  if (time < at) time = *at;
}

}  // namespace

std::size_t PublishedNames::prefix_of(std::string_view name) noexcept {
  std::size_t prefix = 0;
  for (const char byte : name.substr(0, 2)) prefix = prefix * 31 + static_cast<std::uint8_t>(byte);
  return prefix % prefixes;
}

// Empties the map if it is full, and returns whether names are being kept now.
bool PublishedNames::keeps_names(MonoTime now) {
  if (by_name_.size() == published_names_max) {
    for (const auto& [hash, times] : std::exchange(by_name_, {})) {
      raise_to(others_.published, times.published);
      raise_to(others_.skipped, times.skipped);
    }
    paused_until_ = now + overflow_pause;
  }
  return now >= paused_until_;
}

void PublishedNames::note(std::string_view creator, std::string_view name, MonoTime now,
                          bool skips_group) {
  raise_to(by_prefix_[prefix_of(name)], now);
  Times& times = is_any_inbox(name) ? inboxes_
                 : keeps_names(now) ? by_name_[hash_name(creator, name)]
                                    : others_;
  raise_to(times.published, now);
  if (skips_group) raise_to(times.skipped, now);
}

void PublishedNames::note_skipped(std::uint64_t name_hash, MonoTime now) {
  raise_to((keeps_names(now) ? by_name_[name_hash] : others_).skipped, now);
}

PublishedNames::Times PublishedNames::times_of(std::uint64_t name_hash) const {
  const auto found = by_name_.find(name_hash);
  if (found == by_name_.end()) return others_;
  return {std::max(found->second.published, others_.published),
          std::max(found->second.skipped, others_.skipped)};
}

PublishedNames::Time PublishedNames::skipped(std::uint64_t name_hash, bool may_be_inbox) const {
  return std::max(times_of(name_hash).skipped, may_be_inbox ? inboxes_.skipped : Time());
}

PublishedNames::Time PublishedNames::matching(const Filter& filter) const {
  const auto& [text, creator] = filter.name;
  const Time by_prefix = by_prefix_[prefix_of(text)];
  if (filter.literal && !is_any_inbox(text))
    return std::min(by_prefix, times_of(hash_name(creator, text)).published);
  const bool starts_with_wildcard = text == ">" || text == "*" || text.starts_with("*.");
  return starts_with_wildcard ? std::ranges::max(by_prefix_) : by_prefix;
}

}  // namespace canopy::interest
