#include "io/counter_registry.hpp"

#include <mutex>
#include <unordered_map>

#include "base/process.hpp"

namespace canopy {
namespace {

struct CounterRegistry {
  std::mutex mutex;
  std::unordered_map<std::string_view, CounterInfo> by_name;
};

}  // namespace

CounterSink counter_sink(std::vector<Counter>& counters) {
  return [&counters](std::uint64_t value, const CounterInfo& info) {
    counters.push_back({info.name, value});
    auto& registry = per_process<CounterRegistry>();
    const std::lock_guard lock(registry.mutex);
    registry.by_name.try_emplace(info.name, info);
  };
}

const CounterInfo* find_counter_info(std::string_view name) {
  auto& registry = per_process<CounterRegistry>();
  const std::lock_guard lock(registry.mutex);
  const auto found = registry.by_name.find(name);
  return found == registry.by_name.end() ? nullptr : &found->second;
}

}  // namespace canopy
