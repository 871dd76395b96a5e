// Decides at a root whether a group is busy enough for a relay plan. No I/O and no clock.
//
// The rate of the root's link is unknown, and waiting for a backlog is too late for a burst: one
// batch for 47 children fills a 20 Mbit/s link for over a second. A group is therefore busy if
//  - its copies amount to a burst, even after subtracting what a 100 Mbit/s link carries;
//  - its copies have caused a backlog, and its rate has not fallen far since; or
//  - a plan would save traffic between zones, and its rate is well above the plan's own traffic.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "overlay/scribe/common/config.hpp"

namespace canopy::scribe {

class GroupLoad {
 public:
  // What the root has last found out about its children.
  struct Audience {
    std::size_t receivers = 0;  // on other machines, and able to take part in a plan
    bool share_zones = false;   // several of them are in the same zone, which is not the root's
    bool backlogged = false;    // the group's messages wait on most links
  };

  explicit GroupLoad(MonoTime now) noexcept : since_(now), sent_at_(now) {}

  std::uint64_t rate() const noexcept { return rate_; }  // bytes per second
  MonoTime sent_at() const noexcept { return sent_at_; }
  MonoTime busy_at() const noexcept { return busy_at_; }

  // Looking at the children costs too much for every message.
  bool wants_audience(std::size_t bytes, MonoTime now) const noexcept {
    return now >= audience_until_ && bytes_ + bytes >= negligible_bytes;
  }
  void set_audience(const Audience& audience, MonoTime now) noexcept {
    audience_ = audience;
    audience_until_ = now + audience_time;
    if (!audience.backlogged) return;
    const std::uint64_t offered = std::max(rate_, per_second(bytes_, now - since_ + audience_time));
    backlog_rate_ = std::min(backlog_rate_, offered);
  }

  // Whether the group is busy with a further message of this size.
  bool is_busy(const Config& config, std::size_t bytes, MonoTime now) const noexcept {
    if (audience_.receivers < 2) return false;
    const std::uint64_t rate = now - since_ < 2 * rate_time ? rate_ : 0;
    return burst(now) + bytes * audience_.receivers > config.plan_burst_bytes ||
           audience_.backlogged || rate > backlog_rate_ / 4 ||
           (audience_.share_zones && rate >= config.plan_zone_rate);
  }

  void add(const Config& config, std::size_t bytes, MonoTime now) noexcept {
    if (is_busy(config, bytes, now)) busy_at_ = now;
    burst_ = std::min(burst(now) + bytes * audience_.receivers, 2 * config.plan_burst_bytes);
    sent_at_ = now;
    bytes_ += bytes;
    if (now - since_ < rate_time) return;
    rate_ = per_second(bytes_, now - since_);
    bytes_ = 0;
    since_ = now;
  }

 private:
  static constexpr std::size_t negligible_bytes = 512;
  static constexpr std::size_t assumed_bytes_per_microsecond = 12;
  static constexpr Duration audience_time = std::chrono::milliseconds(25);
  static constexpr Duration rate_time = std::chrono::milliseconds(250);

  static std::uint64_t per_second(std::uint64_t bytes, Duration span) noexcept {
    return bytes * 1'000'000 / static_cast<std::uint64_t>(span.count());
  }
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
  std::uint64_t backlog_rate_ = UINT64_MAX;  // the lowest rate that has caused a backlog
  MonoTime sent_at_;
  MonoTime busy_at_ = MonoTime::min();
};

}  // namespace canopy::scribe
