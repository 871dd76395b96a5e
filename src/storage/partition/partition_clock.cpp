#include "storage/partition/partition_clock.hpp"

#include <algorithm>
#include <stdexcept>

#include "base/process.hpp"
#include "base/user_file.hpp"
#include "io/clock.hpp"

namespace canopy::node {

namespace {

queue::Millis to_millis(auto time) {
  return time.time_since_epoch() / std::chrono::milliseconds(1);
}

std::string read_boot_id() {
  try {
    return read_file("/proc/sys/kernel/random/boot_id", 64, FileKind::any);
  } catch (const std::runtime_error&) {
    return {};  // every start then counts as a reboot
  }
}

}  // namespace

MachineTime read_machine_time() {
  static const std::string& boot = immortal(read_boot_id());
  return {boot, net::mono_now(), net::wall_now()};
}

PartitionClock::PartitionClock(std::function<MachineTime()> read, queue::ClockRecord stored,
                               WallTime last_command)
    : read_(std::move(read)), steps_(std::move(stored.steps)) {
  const MachineTime machine = read_();
  WallTime start = machine.wall;
  if (!machine.boot.empty() && machine.boot == stored.boot) {
    const queue::Millis passed = to_millis(machine.mono) - stored.uptime;
    start = std::min(start, WallTime(std::chrono::milliseconds(stored.time + passed)));
  } else if (last_command != WallTime() && last_command < start) {
    steps_.add(to_millis(last_command), to_millis(start));
  }
  mono_ = machine.mono;
  since_1970_ = std::max(last_command, start).time_since_epoch();
}

WallTime PartitionClock::advance(const MachineTime& machine) {
  constexpr int slew_divisor = 20;
  const Duration passed = machine.mono - mono_;
  const Duration behind = machine.wall.time_since_epoch() - (since_1970_ + passed);
  since_1970_ += passed + std::clamp(behind, -passed / slew_divisor, passed / slew_divisor);
  mono_ = machine.mono;
  return WallTime(std::chrono::floor<WallTime::duration>(since_1970_));
}

WallTime PartitionClock::now() {
  const std::lock_guard lock(mutex_);
  return advance(read_());
}

std::chrono::milliseconds PartitionClock::lag() {
  const std::lock_guard lock(mutex_);
  const MachineTime machine = read_();
  return machine.wall - advance(machine);
}

queue::Millis PartitionClock::age(queue::Millis then) {
  const std::lock_guard lock(mutex_);
  return steps_.age(then, to_millis(advance(read_())));
}

queue::ClockRecord PartitionClock::record() {
  const std::lock_guard lock(mutex_);
  const MachineTime machine = read_();
  return {to_millis(advance(machine)), std::string(machine.boot), to_millis(machine.mono), steps_};
}

void PartitionClock::step_to(WallTime time) {
  const std::lock_guard lock(mutex_);
  const WallTime from = advance(read_());
  if (time <= from) return;
  steps_.add(to_millis(from), to_millis(time));
  since_1970_ = time.time_since_epoch();
}

}  // namespace canopy::node
