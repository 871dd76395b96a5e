// Collects the samples of one scrape, and formats them with prometheus-cpp. Names are given without
// the prefix "canopy_". Samples with the same name form one family.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <prometheus/metric_family.h>

#include <canopy/inspect.hpp>

#include "io/http/latency_histogram.hpp"

namespace canopy::clients::web {

class Exposition {
 public:
  using Labels = std::vector<prometheus::ClientMetric::Label>;

  void gauge(std::string_view name, std::string_view help, double value, Labels labels = {});
  void counter(std::string_view name, std::string_view help, double value, Labels labels = {});
  void histogram(std::string_view name, std::string_view help,
                 const gateway::LatencyHistogram& latency, Labels labels);
  // The counters must come from a counter_sink().
  void add_all(const std::vector<Counter>& counters);

  std::string text() const;

 private:
  prometheus::ClientMetric& add(std::string_view name, std::string_view help,
                                prometheus::MetricType type, Labels labels);

  std::vector<prometheus::MetricFamily> families_;
  std::map<std::string, std::size_t> family_index_;
};

}  // namespace canopy::clients::web
