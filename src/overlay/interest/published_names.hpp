// Remembers when this peer last published to each name, in bounded memory. An answer may be later
// than the truth, but never earlier, so it can cause a needless loss report but never hide a loss.
//
// Names are kept exactly where possible, or a late entry would cause a report by every publisher in
// the ring. No I/O. Not thread-safe.
#pragma once

#include <array>
#include <optional>

#include "overlay/interest/index.hpp"

namespace canopy::interest {

class PublishedNames {
 public:
  using Time = std::optional<MonoTime>;

  // `skips_group` says that the message did not go to the name's group.
  void note(std::string_view creator, std::string_view name, MonoTime now, bool skips_group);
  void note_skipped(std::uint64_t name_hash, MonoTime now);

  // When this peer last published to a name that the filter may match.
  Time matching(const Filter& filter) const;
  // When a message to this name last skipped the name's group.
  Time skipped(std::uint64_t name_hash, bool may_be_inbox) const;

 private:
  static constexpr std::size_t prefixes = 64;

  struct Times {
    Time published;
    Time skipped;
  };
  static std::size_t prefix_of(std::string_view name) noexcept;
  bool keeps_names(MonoTime now);
  Times times_of(std::uint64_t name_hash) const;

  std::array<Time, prefixes> by_prefix_{};  // The index is a hash of a name's first two bytes.
  boost::unordered_flat_map<std::uint64_t, Times> by_name_;
  Times inboxes_;  // Inboxes share these, because each is used once and they would fill the map.
  Times others_;   // These are the latest times of the names that are not kept.
  MonoTime paused_until_ = MonoTime::min();
};

}  // namespace canopy::interest
