#include "overlay/delivery/notice_repeater.hpp"

#include <algorithm>

namespace canopy::delivery {

void merge_notice(interest::pb::Overdue& into, const interest::pb::Overdue& notice) {
  const std::uint64_t number = std::max(into.number(), notice.number());
  into.MergeFrom(notice);
  into.set_number(number);
}

void NoticeRepeater::add(const interest::pb::Overdue& notice, MonoTime now) {
  if (kept_.size() == notices_max) return;
  Kept& kept = kept_[{notice.peer(), notice.publisher()}];
  merge_notice(kept.notice, notice);
  kept.used_at = now;
  kept.repeats = 0;
}

std::vector<interest::pb::Overdue> NoticeRepeater::take_due(std::uint64_t peer, MonoTime now,
                                                            Duration interval) {
  std::vector<interest::pb::Overdue> due;
  auto next = kept_.lower_bound({peer, 0});
  while (next != kept_.end() && next->first.first == peer) {
    Kept& kept = next->second;
    if (kept.repeats == 0 || now >= kept.used_at + interval) {
      due.push_back(kept.notice);
      kept.used_at = now;
      ++kept.repeats;
    }
    next = kept.repeats == repeats_max ? kept_.erase(next) : std::next(next);
  }
  return due;
}

void NoticeRepeater::forget_old(MonoTime now) {
  std::erase_if(kept_,
                [now](const auto& one) { return now > one.second.used_at + notice_lifetime; });
}

}  // namespace canopy::delivery
