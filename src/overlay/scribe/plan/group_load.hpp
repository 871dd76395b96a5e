// Decides at a root whether a group is busy enough for a relay plan. No I/O and no clock.
//
// The rate of the root's link is unknown, and waiting for a backlog is too late for a burst: one
// batch for 47 children fills a 20 Mbit/s link for over a second. A group is therefore busy if
//  - its copies amount to a burst, even after subtracting what a 100 Mbit/s link carries;
//  - the root is crowded (common/crowding.hpp), and the group is among its heaviest; or
//  - a plan would save traffic between zones, and its rate is well above the plan's own traffic.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/recent_bytes.hpp"

namespace canopy::scribe {

class GroupLoad {
 public:
  // What the root has last found out about its children.
  struct Audience {
    std::size_t receivers = 0;  // The members on other machines that can take part in a plan.
    bool share_zones = false;   // Several of them are in the same zone, which is not the root's.
    bool is_heavy = false;      // The group is a carrier, or is heavy on a crowded root.
  };

  explicit GroupLoad(MonoTime now) noexcept : since_(now), sent_at_(now) {}

  // Both rates are in bytes per second. This one is that of the latest quarter of a second or more.
  std::uint64_t rate() const noexcept { return rate_; }
  // This rate changes more slowly, and so holds for rare messages too.
  std::uint64_t average_rate(MonoTime now) const noexcept { return recent_.rate(now); }
  bool is_wide() const noexcept { return audience_.receivers > 1; }
  MonoTime sent_at() const noexcept { return sent_at_; }
  MonoTime busy_at() const noexcept { return busy_at_; }

  // Whether set_audience() is due. Looking at the children costs too much for every message.
  bool wants_audience(std::size_t bytes, MonoTime now) const noexcept {
    return now >= audience_until_ && (bytes_ + bytes >= negligible_bytes || audience_.is_heavy);
  }
  void set_audience(const Audience& audience, MonoTime now) noexcept {
    audience_ = audience;
    audience_until_ = now + audience_time;
  }

  // Whether the group is busy with a further message of this size.
  bool is_busy(const Config& config, std::size_t bytes, MonoTime now) const noexcept {
    if (!is_wide()) return false;
    const std::uint64_t rate = now - since_ < 2 * rate_time ? rate_ : 0;
    return is_burst(config, bytes, now) || audience_.is_heavy ||
           (audience_.share_zones && rate >= config.plan_zone_rate);
  }

  bool is_burst(const Config& config, std::size_t bytes, MonoTime now) const noexcept {
    return burst(now) + bytes * audience_.receivers > config.plan_burst_bytes;
  }

  void add(const Config& config, std::size_t bytes, MonoTime now) noexcept {
    if (is_busy(config, bytes, now)) busy_at_ = now;
    burst_ = std::min(burst(now) + bytes * audience_.receivers, 2 * config.plan_burst_bytes);
    sent_at_ = now;
    recent_.add(bytes, now);
    bytes_ += bytes;
    if (now - since_ < rate_time) return;
    rate_ = per_second(bytes_, now - since_);
    bytes_ = 0;
    since_ = now;
  }

 private:
  static constexpr std::size_t negligible_bytes = 512;
  // This is about 100 Mbit/s.
  static constexpr std::size_t assumed_bytes_per_microsecond = 12;
  static constexpr Duration audience_time = std::chrono::milliseconds(25);
  static constexpr Duration rate_time = std::chrono::milliseconds(250);

  static std::uint64_t per_second(std::uint64_t bytes, Duration span) noexcept {
    return bytes * 1'000'000 / static_cast<std::uint64_t>(span.count());
  }
  // Returns the bytes of copies that would still be queued on the assumed link.
  std::size_t burst(MonoTime now) const noexcept {
    const auto carried =
        static_cast<std::size_t>((now - sent_at_).count()) * assumed_bytes_per_microsecond;
    return burst_ - std::min(burst_, carried);
  }

  Audience audience_;
  MonoTime audience_until_ = MonoTime::min();
  std::size_t burst_ = 0;
  std::uint64_t bytes_ = 0;
  MonoTime since_;
  std::uint64_t rate_ = 0;
  RecentBytes recent_;
  MonoTime sent_at_;
  MonoTime busy_at_ = MonoTime::min();
};

}  // namespace canopy::scribe
