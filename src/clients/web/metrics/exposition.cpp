#include "clients/web/metrics/exposition.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <prometheus/text_serializer.h>

#include "base/assert.hpp"
#include "io/counter_registry.hpp"

namespace canopy::clients::web {

prometheus::ClientMetric& Exposition::add(std::string_view name, std::string_view help,
                                          prometheus::MetricType type, Labels labels) {
  const auto [entry, added] = family_index_.try_emplace(std::string(name), families_.size());
  if (added) families_.push_back({"canopy_" + entry->first, std::string(help), type, {}});
  prometheus::ClientMetric& sample = families_[entry->second].metric.emplace_back();
  sample.label = std::move(labels);
  return sample;
}

void Exposition::gauge(std::string_view name, std::string_view help, double value, Labels labels) {
  add(name, help, prometheus::MetricType::Gauge, std::move(labels)).gauge.value = value;
}

void Exposition::counter(std::string_view name, std::string_view help, double value,
                         Labels labels) {
  add(name, help, prometheus::MetricType::Counter, std::move(labels)).counter.value = value;
}

void Exposition::histogram(std::string_view name, std::string_view help,
                           const gateway::LatencyHistogram& latency, Labels labels) {
  auto& sample = add(name, help, prometheus::MetricType::Histogram, std::move(labels)).histogram;
  const auto& bounds = gateway::LatencyHistogram::bounds_us;
  for (std::size_t i = 0; i <= bounds.size(); ++i) {
    sample.sample_count += latency.count(i);
    sample.bucket.push_back({sample.sample_count, i < bounds.size()
                                                      ? bounds[i] / 1e6
                                                      : std::numeric_limits<double>::infinity()});
  }
  sample.sample_sum = latency.sum_us() / 1e6;
}

void Exposition::add_all(const std::vector<Counter>& counters) {
  for (const Counter& entry : counters) {
    const CounterInfo* info = find_counter_info(entry.name);
    CANOPY_ASSERT(info != nullptr);
    if (info->kind.gauge_name != nullptr) {
      gauge(info->kind.gauge_name, info->help, entry.value);
      continue;
    }
    std::string name = entry.name + "_total";
    std::ranges::replace(name, '.', '_');
    counter(name, info->help, entry.value);
  }
}

std::string Exposition::text() const { return prometheus::TextSerializer().Serialize(families_); }

}  // namespace canopy::clients::web
