#include "bench/fanout/message_source.hpp"

#include <stdexcept>
#include <sys/timerfd.h>

#include <unistd.h>

#include "bench/fanout/message_format.hpp"

namespace canopy::fanout {
namespace {

constexpr std::uint64_t second_ns = 1'000'000'000;

timespec to_timespec(std::uint64_t ns) {
  return {static_cast<time_t>(ns / second_ns), static_cast<long>(ns % second_ns)};
}

}  // namespace

MessageSource::MessageSource(const Settings& settings, std::size_t probes)
    : message_(settings.message_bytes, 'x'),
      deadline_ns_(now_ns() + settings.duration_ms * 1'000'000),
      count_max_(probes != 0 ? probes : settings.messages),
      probe_(probes != 0) {
  if (settings.lines) {
    input_.emplace(*settings.lines);
    return;
  }
  if (message_.size() < header_bytes) throw std::runtime_error("the message size is too small");
  message_[0] = probe_ ? kind_probe : kind_data;
  message_[publisher_offset] = static_cast<char>(settings.index);
  if (probe_ || settings.rate == 0) return;
  // The publishers take turns, so that together they send at even intervals.
  const std::uint64_t turn_ns = second_ns / settings.rate;
  const std::uint64_t period_ns = turn_ns * settings.publishers;
  const std::uint64_t first_ns = (now_ns() / period_ns + 1) * period_ns + turn_ns * settings.index;
  const itimerspec schedule{to_timespec(period_ns), to_timespec(first_ns)};
  timer_ = timerfd_create(CLOCK_MONOTONIC, 0);
  if (timerfd_settime(timer_, TFD_TIMER_ABSTIME, &schedule, nullptr) != 0)
    throw std::runtime_error("cannot start the pacing timer");
}

MessageSource::~MessageSource() {
  if (paced()) close(timer_);
}

std::string_view MessageSource::next() {
  constexpr std::uint64_t messages_per_clock_read = 32;
  if (input_) {
    ++count_;
    return input_->next();
  }
  if (paced()) {
    if (ticks_due_ == 0 && read(timer_, &ticks_due_, sizeof ticks_due_) < 0)
      throw std::runtime_error("cannot read the pacing timer");
    --ticks_due_;
    write_number(&message_[time_offset], now_ns());
  }
  write_number(&message_[sequence_offset], count_++);
  const bool last = count_max_ != 0
                        ? count_ == count_max_
                        : count_ % messages_per_clock_read == 0 && now_ns() >= deadline_ns_;
  if (last && !probe_) message_[0] = kind_last;
  done_ = last;
  return message_;
}

}  // namespace canopy::fanout
