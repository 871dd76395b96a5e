// When this peer last published to each name. The answers may be too late, but never too early.
//
// Exact names keep a late entry from causing a report by every publisher in the ring.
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

  Time matching(const Filter& filter) const;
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

  std::array<Time, prefixes> by_prefix_{};  // of the first two bytes
  boost::unordered_flat_map<std::uint64_t, Times> by_name_;
  Times inboxes_;  // each is used once, so they would crowd out all other names
  Times others_;   // the latest of the names that are not kept
  MonoTime paused_until_ = MonoTime::min();
};

}  // namespace canopy::interest
