#include "clients/web/metrics/exposition.hpp"

#include <gtest/gtest.h>

#include "io/counter_registry.hpp"

namespace canopy::clients::web {
namespace {

TEST(Exposition, ExportsCountersGaugesAndCumulativeBuckets) {
  gateway::LatencyHistogram latency;
  for (const int seconds : {1, 2, 100}) latency.record(std::chrono::seconds(seconds));
  Exposition out;
  std::vector<Counter> counters;
  const CounterSink add = counter_sink(counters);
  add(3, {"new.some_thing", "Some things."});
  add(5,
      {"link.queued_bytes", "Bytes waiting to be sent to peers.", as_gauge("link_queued_bytes")});
  out.add_all(counters);
  out.histogram("wait", "", latency, {});
  const std::string text = out.text();
  for (const char* expected :
       {"counter\ncanopy_new_some_thing_total 3", "gauge\ncanopy_link_queued_bytes 5",
        "{le=\"1\"} 1\n", "{le=\"25\"} 2\n", "{le=\"+Inf\"} 3\n", "canopy_wait_sum 103"})
    EXPECT_NE(text.find(expected), std::string::npos) << expected << " in " << text;
}

}  // namespace
}  // namespace canopy::clients::web
