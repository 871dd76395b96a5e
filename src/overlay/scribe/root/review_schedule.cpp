#include "overlay/scribe/root/review_schedule.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "overlay/scribe/common/chores.hpp"

namespace canopy::scribe {

Duration ReviewSchedule::interval(std::size_t records, Duration heartbeat) {
  constexpr std::size_t records_per_heartbeat = 32'768;
  return static_cast<Duration::rep>(1 + records / records_per_heartbeat) * heartbeat;
}

std::vector<Id> ReviewSchedule::take_slice(const RootRegistry::Map& records) {
  CANOPY_ASSERT(continue_from_.has_value());
  std::vector<Id> ids;
  auto next = records.lower_bound(*continue_from_);
  for (; next != records.end() && ids.size() < slice_items_max; ++next) ids.push_back(next->first);
  if (next == records.end()) {
    continue_from_.reset();
  } else {
    continue_from_ = next->first;
  }
  return ids;
}

void ReviewSchedule::pause_at(const Id& id, MonoTime now) {
  continue_from_ = id;
  paused_until_ = now + pause;
}

MonoTime ReviewSchedule::next_deadline(MonoTime now) const {
  return is_under_way() ? std::max(now, paused_until_) : next_review_at_;
}

}  // namespace canopy::scribe
