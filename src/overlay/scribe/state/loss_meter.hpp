// Follows the counter of a best-effort group's tree, and shows which of its numbers are missing.
//
// The root counts its multicasts. A number that stays missing although a later one has come may
// still be on its way through a former parent. Each root counts from 1. After a handover the next
// root announces the previous root's last number, and after any other change of root it is unknown
// what is missing. Bounded. No I/O. Not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/id.hpp"
#include "base/time.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// A root's numbers: `count` from 1 on, under a mark of the root's life and epoch.
std::uint64_t loss_number(const Id& root, std::uint64_t incarnation, std::uint64_t epoch,
                          std::uint64_t count) noexcept;

// The count within its root's reign.
std::uint64_t count_of(std::uint64_t number) noexcept;

bool same_reign(std::uint64_t a, std::uint64_t b) noexcept;

class LossMeter {
 public:
  // The `count` multicasts up to `last` arrived, perhaps a second time.
  void note(std::uint64_t last, MonoTime now, std::uint32_t count = 1);

  // The parent has sent everything up to `stream.latest`.
  void expect(const wire::StreamState& stream, MonoTime now);
  wire::StreamState state() const noexcept;

  // Both are false for a number that the meter knows nothing about.
  bool has_received(std::uint64_t number) const;
  bool awaits(std::uint64_t number) const;
  // Whether it still awaits this number or an earlier one, also of the previous root.
  bool awaits_up_to(std::uint64_t number) const;

  // How many have been missing since then or longer. They count as lost.
  std::uint64_t take_lost(MonoTime missing_since);
  // Whether the root changed at or before that time, and no handover has been announced.
  bool take_root_change(MonoTime changed_by);

  // The time of the oldest event that the two functions above would take; never if there is none.
  MonoTime oldest() const noexcept;
  // Whether they have nothing to take, now or later.
  bool is_settled() const noexcept {
    return lost_early_ == 0 && !root_changed_early_ && oldest() == never;
  }

 private:
  struct Stretch {
    std::uint64_t last = 0;
    MonoTime since{};
  };
  // Of one root; the one before may still send.
  struct Reign {
    std::uint64_t mark = 0;  // 0: none yet
    std::uint64_t highest = 0;
    std::map<std::uint64_t, Stretch> missing;  // by first
    std::uint64_t floor = 0;                   // nothing is known about counts up to this one
    std::uint64_t previous = 0;                // as in StreamState
    MonoTime unexplained_since = never;        // when it replaced a root that did not hand over
  };
  const Reign* find(std::uint64_t number) const;
  bool is_retired(std::uint64_t number) const;
  Reign& reign_of(std::uint64_t number, MonoTime now);
  void extend(Reign& reign, std::uint64_t count, MonoTime now);
  static void fill(Reign& reign, std::uint64_t first, std::uint64_t last, MonoTime now);

  std::array<Reign, 2> reigns_;  // the latest first
  // Counted without waiting, for lack of room.
  std::uint64_t lost_early_ = 0;
  bool root_changed_early_ = false;
  // The last numbers of earlier reigns that were handed over. A slower path may still repeat them.
  std::vector<std::uint64_t> retired_;
};

}  // namespace canopy::scribe
