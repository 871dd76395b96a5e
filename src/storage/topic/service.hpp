// The SNS service of one partition: it finds the topic of each request and runs the action. It does
// no I/O itself, and belongs to the host's thread. README.md describes the design.
#pragma once

#include <memory>
#include <vector>

#include "storage/topic/state/context.hpp"
#include "storage/topic/state/traffic.hpp"

namespace canopy::topic {

class Registry;
class Scanner;
class Exchange;

class Service {
 public:
  // Starts to load the stored topics and to resume their deliveries.
  Service(Host& host, Config config);
  ~Service();

  // Calls `done` exactly once, at the latest when the service and the host's callbacks are gone.
  void call(queue::Caller caller, const queue::ExtensionCall& call, OnOutcome done);

  // Starts no more deliveries, and returns whether those under way have ended.
  bool stop_deliveries();

  // Appends the counts of every loaded topic.
  void add_traffic(std::vector<TopicTraffic>& all);

 private:
  using ExchangePtr = std::shared_ptr<Exchange>;

  void call_partition(const ExchangePtr& exchange);
  void call_topic(const ExchangePtr& exchange, bool create);
  void handle_missing_topic(const ExchangePtr& exchange);

  Context context_;
  std::unique_ptr<Registry> registry_;
  std::unique_ptr<Scanner> scanner_;
};

}  // namespace canopy::topic
