// The one clock of a partition's queues, topics and durable groups. Thread-safe.
//
// It never goes back. It advances by the boot clock, up to 5 % faster or slower while the system
// clock is ahead or behind, and continues where it would be if the partition is opened again within
// the same boot. After a reboot or on another machine, it steps to the system time. Its owner can
// also make it step. Steps never count towards an age, so they make no message expire.
#pragma once

#include <functional>
#include <mutex>
#include <string_view>

#include "base/time.hpp"
#include "storage/queue/format/clock_record.hpp"

namespace canopy::node {

struct MachineTime {
  std::string_view boot;  // differs between boots and machines; empty if it is unknown
  MonoTime mono;
  WallTime wall;
};

MachineTime read_machine_time();

class PartitionClock {
 public:
  PartitionClock(std::function<MachineTime()> read, queue::ClockRecord stored,
                 WallTime last_command);

  WallTime now();
  // How far this clock is behind the system clock. It is negative if this clock is ahead.
  std::chrono::milliseconds lag();
  queue::Millis age(queue::Millis then);
  // What to store. Its steps are all those that precede its time.
  queue::ClockRecord record();
  // Does nothing unless that time is in the future.
  void step_to(WallTime time);

 private:
  // Call with the mutex held.
  WallTime advance(const MachineTime& machine);

  const std::function<MachineTime()> read_;
  std::mutex mutex_;
  MonoTime mono_;
  Duration since_1970_{};  // at `mono_`
  queue::ClockSteps steps_;
};

}  // namespace canopy::node
