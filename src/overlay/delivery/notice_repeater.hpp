// The overdue notices about other peers that this peer keeps, in order to repeat them when those
// peers are back (overdue_notices.hpp). Peers are identified by their boot marks. It sends nothing
// itself, and is not thread-safe.
#pragma once

#include <map>
#include <vector>

#include "base/time.hpp"
#include "overlay/wire/interest_messages.hpp"

namespace canopy::delivery {

inline constexpr Duration notice_lifetime = std::chrono::minutes(10);
inline constexpr std::size_t notices_max = 16'384;  // This limit applies to each table of notices.

// The result has the higher number, and covers the kinds of entries of both notices.
void merge_notice(interest::pb::Overdue& into, const interest::pb::Overdue& notice);

class NoticeRepeater {
 public:
  // What is heard from a peer may have been sent before it fell silent, so one repeat is not
  // enough.
  static constexpr unsigned repeats_max = 3;

  bool empty() const noexcept { return kept_.empty(); }
  // Merges the notice with an earlier one of its publisher, and starts their repeats anew. It does
  // nothing while notices_max are kept.
  void add(const interest::pb::Overdue& notice, MonoTime now);
  // The peer has been heard from. Returns the notices to send it: each at most once in an
  // `interval`, and repeats_max times in all.
  std::vector<interest::pb::Overdue> take_due(std::uint64_t peer, MonoTime now, Duration interval);
  // Forgets the notices that have been neither added nor repeated for notice_lifetime.
  void forget_old(MonoTime now);

 private:
  struct Kept {
    interest::pb::Overdue notice;
    MonoTime used_at = {};
    unsigned repeats = 0;
  };

  std::map<std::pair<std::uint64_t, std::uint64_t>, Kept> kept_;  // by peer and publisher
};

}  // namespace canopy::delivery
