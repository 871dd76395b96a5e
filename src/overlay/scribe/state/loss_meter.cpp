#include "overlay/scribe/state/loss_meter.hpp"

#include <algorithm>
#include <utility>

#include "base/boot_mark.hpp"
#include "base/mix.hpp"

namespace canopy::scribe {

namespace {

constexpr unsigned count_bits = 40;
constexpr std::uint64_t count_mask = (std::uint64_t{1} << count_bits) - 1;
constexpr std::size_t stretches_max = 1024;
constexpr std::size_t retired_reigns_max = 16;

}  // namespace

std::uint64_t loss_number(const Id& root, std::uint64_t incarnation, std::uint64_t epoch,
                          std::uint64_t count) noexcept {
  const std::uint64_t mark = mix64(boot_mark(root, incarnation) ^ epoch) >> count_bits;
  return (mark | 1) << count_bits | (count & count_mask);
}

std::uint64_t count_of(std::uint64_t number) noexcept { return number & count_mask; }

bool same_reign(std::uint64_t a, std::uint64_t b) noexcept {
  return a >> count_bits == b >> count_bits;
}

const LossMeter::Reign* LossMeter::find(std::uint64_t number) const {
  const auto found = std::ranges::find(reigns_, number >> count_bits, &Reign::mark);
  return found == reigns_.end() || found->mark == 0 ? nullptr : &*found;
}

bool LossMeter::is_retired(std::uint64_t number) const {
  return !find(number) && std::ranges::any_of(retired_, [number](std::uint64_t last) {
    return same_reign(number, last) && number <= last;
  });
}

// The first reign is counted from after `number`, and later ones from their start.
LossMeter::Reign& LossMeter::reign_of(std::uint64_t number, MonoTime now) {
  const std::uint64_t mark = number >> count_bits;
  for (Reign& reign : reigns_) {
    if (reign.mark == mark) return reign;
  }
  auto& [latest, oldest] = reigns_;
  for (const auto& [first, stretch] : oldest.missing) lost_early_ += stretch.last - first + 1;
  root_changed_early_ |= oldest.unexplained_since != never;
  if (latest.previous != 0) {
    if (retired_.size() == retired_reigns_max) retired_.erase(retired_.begin());
    retired_.push_back(latest.previous);
  }
  oldest = std::exchange(latest, Reign{mark, 0, {}});
  if (oldest.mark == 0) {
    latest.floor = latest.highest = count_of(number);
  } else {
    latest.unexplained_since = now;
  }
  return latest;
}

void LossMeter::note(std::uint64_t last, MonoTime now, std::uint32_t count) {
  if (count_of(last) < count || is_retired(last)) return;
  const std::uint64_t before = last - count;
  Reign& reign = reign_of(before, now);
  extend(reign, count_of(before), now);
  if (count != 0) fill(reign, count_of(before) + 1, count_of(last), now);
  reign.highest = std::max(reign.highest, count_of(last));
}

void LossMeter::expect(const wire::StreamState& stream, MonoTime now) {
  if (stream.latest == 0 || is_retired(stream.latest)) return;
  Reign& reign = reign_of(stream.latest, now);
  extend(reign, count_of(stream.latest), now);
  auto& [latest, oldest] = reigns_;
  if (&reign == &oldest) {
    // Either the sender has not heard of the handover yet, or the earlier root is back.
    if (same_reign(latest.previous, stream.latest) || latest.unexplained_since != never) return;
    std::swap(latest, oldest);
    latest.unexplained_since = now;
    return;
  }
  if (stream.previous == 0 || std::exchange(latest.previous, stream.previous) != 0) return;
  const std::uint64_t end = count_of(stream.previous);
  if (oldest.mark == 0) oldest = {stream.previous >> count_bits, end, {}, end, 0, never};
  if (oldest.mark != stream.previous >> count_bits) return;
  extend(oldest, end, now);
  latest.unexplained_since = never;
}

wire::StreamState LossMeter::state() const noexcept {
  const Reign& latest = reigns_.front();
  return {latest.mark << count_bits | latest.highest, latest.previous};
}

bool LossMeter::has_received(std::uint64_t number) const {
  const Reign* reign = find(number);
  return reign && count_of(number) > reign->floor && !awaits(number);
}

bool LossMeter::awaits(std::uint64_t number) const {
  const Reign* reign = find(number);
  if (!reign) return false;
  const std::uint64_t count = count_of(number);
  if (count > reign->highest) return true;
  const auto next = reign->missing.upper_bound(count);
  return next != reign->missing.begin() && count <= std::prev(next)->second.last;
}

bool LossMeter::awaits_up_to(std::uint64_t number) const {
  const Reign* reign = find(number);
  return reign && (!reigns_.back().missing.empty() ||
                   (!reign->missing.empty() && reign->missing.begin()->first <= count_of(number)));
}

void LossMeter::extend(Reign& reign, std::uint64_t count, MonoTime now) {
  if (count <= reign.highest) return;
  while (reign.missing.size() >= stretches_max) {
    const auto first = reign.missing.begin();
    lost_early_ += first->second.last - first->first + 1;
    reign.floor = std::max(reign.floor, first->second.last);
    reign.missing.erase(first);
  }
  reign.missing.emplace(reign.highest + 1, Stretch{count, now});
  reign.highest = count;
}

// The rest of a stretch that is being filled in order is still on its way, however slowly.
void LossMeter::fill(Reign& reign, std::uint64_t first, std::uint64_t last, MonoTime now) {
  for (;;) {
    auto found = reign.missing.upper_bound(last);
    if (found == reign.missing.begin()) return;
    const auto [from, stretch] = *--found;
    if (stretch.last < first) return;
    reign.missing.erase(found);
    if (from < first) reign.missing.emplace(from, Stretch{first - 1, stretch.since});
    if (last < stretch.last) reign.missing.emplace(last + 1, Stretch{stretch.last, now});
  }
}

std::uint64_t LossMeter::take_lost(MonoTime missing_since) {
  std::uint64_t lost = std::exchange(lost_early_, 0);
  for (Reign& reign : reigns_) {
    std::erase_if(reign.missing, [&](const auto& entry) {
      if (entry.second.since > missing_since) return false;
      lost += entry.second.last - entry.first + 1;
      reign.floor = std::max(reign.floor, entry.second.last);
      return true;
    });
  }
  return lost;
}

bool LossMeter::take_root_change(MonoTime changed_by) {
  bool changed = std::exchange(root_changed_early_, false);
  for (Reign& reign : reigns_) {
    if (reign.unexplained_since > changed_by) continue;
    reign.unexplained_since = never;
    changed = true;
  }
  return changed;
}

MonoTime LossMeter::oldest() const noexcept {
  MonoTime oldest = never;
  for (const Reign& reign : reigns_) {
    oldest = std::min(oldest, reign.unexplained_since);
    for (const auto& [first, stretch] : reign.missing) oldest = std::min(oldest, stretch.since);
  }
  return oldest;
}

}  // namespace canopy::scribe
