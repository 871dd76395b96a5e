#include "overlay/scribe/common/upcalls.hpp"

#include <algorithm>

#include "base/prefetch.hpp"
#include "overlay/scribe/common/events.hpp"

namespace canopy::scribe {

void Upcalls::run(Events& events) {
  constexpr std::size_t kept_multicasts_max = 64;
  if (running_) return;
  running_ = true;
  auto told = std::exchange(waiting_, {});
  std::size_t multicasts = 0;
  Events::Upcoming upcoming{};
  std::size_t ahead = 0;
  const auto look_ahead = [&] {
    std::shift_left(upcoming.begin(), upcoming.end(), 1);
    const auto* message = ahead < told.size() ? get_if<wire::Multicast>(&told[ahead++]) : nullptr;
    if (message) prefetch_bytes(message->body.data(), 1);
    upcoming.back() = message ? &message->group : nullptr;
    if (message && multicasts < kept_multicasts_max) ++multicasts;
    if (multicasts != 0) events.prefetch(upcoming);
  };
  const bool looks_ahead = told.size() > 2;
  for (std::size_t step = 0; looks_ahead && step < upcoming.size(); ++step) look_ahead();
  for (const auto& upcall : told) {
    if (looks_ahead) look_ahead();
    if (const auto* message = get_if<wire::Multicast>(&upcall)) {
      events.multicast(*message);
    } else if (const auto* gap = std::get_if<Gap>(&upcall)) {
      events.gap(gap->group, gap->missed);

    } else {
      std::get<Call>(upcall)();
    }
  }
  // A small buffer is kept for the next message.
  told.clear();
  multicasts_max_ = std::max(multicasts_max_, static_cast<std::uint8_t>(multicasts));
  if (waiting_.empty() && told.capacity() <= 2U + 2U * multicasts_max_) waiting_.swap(told);
  running_ = false;
}

}  // namespace canopy::scribe
