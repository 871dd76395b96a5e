#include "node/diagnostics/counter_watch.hpp"

#include <utility>

#include <fmt/core.h>

#include "io/counter_registry.hpp"

namespace canopy::node {

void CounterWatch::observe(const std::vector<Counter>& counters, MonoTime now) {
  for (const Counter& counter : counters) {
    const CounterInfo* info = find_counter_info(counter.name);
    if (info == nullptr || info->kind.check == nullptr) continue;
    Reading& reading = readings_[info->name];
    reading.row = &info->kind;
    const std::uint64_t before = std::exchange(reading.value, counter.value);
    if (counter.value <= before) continue;
    if (now >= reading.rose_at + memory) reading.rise = 0;
    reading.rise += counter.value - before;
    reading.unlogged += counter.value - before;
    reading.rose_at = now;
  }
}

std::vector<std::string> CounterWatch::take_log_lines(MonoTime now) {
  std::vector<std::string> lines;
  for (auto& [name, reading] : readings_) {
    if (reading.unlogged == 0 || now < reading.log_at) continue;
    reading.log_at = now + log_pause;
    lines.push_back(fmt::format("{} ({} rose by {}). {}", reading.row->event, name,
                                std::exchange(reading.unlogged, 0), reading.row->remedy));
  }
  return lines;
}

std::vector<Finding> CounterWatch::findings(
    MonoTime now, const std::map<std::string, std::string>& affected) const {
  std::vector<Finding> all;
  for (const auto& [name, reading] : readings_) {
    if (reading.rise == 0) continue;
    const CounterKind& row = *reading.row;
    std::string message = fmt::format("{} ({} rose by {})", row.event, name, reading.rise);
    if (const Duration age = now - reading.rose_at; age >= memory) {
      all.push_back(
          {std::string(row.check), Finding::Severity::ok,
           fmt::format("until {} minutes ago, {}", age / std::chrono::minutes(1), message)});
      continue;
    }
    if (const auto names = affected.find(std::string(name)); names != affected.end())
      message += "; affected so far: " + names->second;
    all.push_back({std::string(row.check), Finding::Severity::warning, std::move(message),
                   std::string(row.remedy)});
  }
  return all;
}

}  // namespace canopy::node
