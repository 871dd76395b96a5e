// Runs the topics of all partitions that a gateway owns, on one thread and with one HTTP client.
// Thread-safe, except for construction and destruction.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <canopy/gateway.hpp>

#include "base/text/counter_info.hpp"
#include "io/event_loop.hpp"
#include "storage/partition/partition.hpp"
#include "storage/topic/state/traffic.hpp"

namespace canopy::node {

struct TopicResources;

class TopicRuntime {
 public:
  // `queues` reaches every partition, and must outlive the runtime. Throws std::runtime_error.
  TopicRuntime(const GatewayOptions& options, gateway::Service& queues,
               std::optional<detail::NodeRef> node, std::string cluster);
  ~TopicRuntime() { stop(); }

  // Gives deliveries that are under way two seconds to finish. For one thread at a time.
  void stop();

  // The factory and its extensions may outlive the runtime. They then refuse all calls.
  MakeExtensions extensions() const;

  // Fan-out begins once the URL for the links in messages is known.
  void start_deliveries(std::string base_url);
  // Those that verify HTTPS subscribers. Throws std::runtime_error.
  void reload_certificates();

  void add_counters(const CounterSink& add) const;
  // Completes on the thread of the topics.
  void measure(std::function<void(topic::TrafficReport)> done) const;

 private:
  EventLoop loop_{"canopy-topics"};
  std::shared_ptr<TopicResources> resources_;
  bool is_stopped_ = false;
};

}  // namespace canopy::node
