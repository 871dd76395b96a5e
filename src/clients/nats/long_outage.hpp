// Tells whether peers have lately been out of reach for longer than publishers keep messages.
//
// A publisher cannot count what it has dropped in such an outage: it may have sent the only copy
// into a dead link, or have forgotten the subscriber. No I/O, and no clock.
#pragma once

#include "base/time.hpp"

namespace canopy::clients::nats {

class LongOutage {
 public:
  // Call it about once a second. A longer pause of this process counts as an outage.
  void observe(bool is_peer_missing, MonoTime now) {
    if (is_lasting(now)) reports_until_ = now + report_delay_max;
    if (!is_peer_missing || whole_at_ == never) whole_at_ = now;
  }
  bool is_recent(MonoTime now) const { return is_lasting(now) || now < reports_until_; }

 private:
  // The retention time of 45 s, less the time that it takes to notice a failure.
  static constexpr Duration length_min = std::chrono::seconds(35);
  static constexpr Duration report_delay_max = std::chrono::minutes(1);

  bool is_lasting(MonoTime now) const { return now - length_min > whole_at_; }

  MonoTime whole_at_ = never;  // when no peer was last missing
  MonoTime reports_until_ = MonoTime::min();
};

}  // namespace canopy::clients::nats
