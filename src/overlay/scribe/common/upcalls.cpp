#include "overlay/scribe/common/upcalls.hpp"

#include "overlay/scribe/common/events.hpp"

namespace canopy::scribe {

void Upcalls::run(Events& events) {
  if (running_) return;
  running_ = true;
  auto told = std::exchange(waiting_, {});
  std::size_t multicasts = 0;
  if (told.size() > 2) {
    std::array<Id, 32> groups;
    for (const auto& upcall : told) {
      const auto* message = std::get_if<wire::Multicast>(&upcall);
      if (message && multicasts < groups.size()) groups[multicasts++] = message->group;
    }
    events.prefetch({groups.data(), multicasts});
  }
  for (const auto& upcall : told) {
    if (const auto* message = std::get_if<wire::Multicast>(&upcall)) {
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
