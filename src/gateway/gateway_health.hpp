// Collects a gateway's facts for the assessment of its node. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>

#include "gateway/bridges/bridge_set.hpp"
#include "gateway/consumer_check.hpp"
#include "gateway/queue_backend.hpp"
#include "gateway/storage_agreement.hpp"
#include "storage/topic/state/traffic.hpp"

namespace canopy::node {

class GatewayHealth final : public GatewayProbe {
 public:
  // All of it must stay valid until close().
  struct Sources {
    QueueBackend& queues;
    std::function<std::shared_ptr<detail::BridgeSet>()> bridges;
    std::string name;
    std::string account;
    bool is_separate;  // its queues are local on purpose
    SharedSettings settings;
    std::function<std::vector<Counter>()> counters;
    std::function<void(std::function<void(LogUsage)>)> measure_logs;
    std::function<void(std::function<void(topic::TrafficReport)>)> measure_topics;
  };

  GatewayHealth(detail::NodeRef node, Sources sources)
      : agreement_(std::make_shared<StorageAgreement>(std::move(node))),
        sources_(std::move(sources)) {}

  void close();

  GatewayFacts facts() override;
  std::vector<Counter> counters() override;
  void examine(std::function<void()> done) override;
  void tick() override;

 private:
  // The storage's threads write this, possibly after close().
  struct Examined {
    std::atomic<bool> running = false;
    std::mutex mutex;
    GatewayFacts facts;
    ConsumerCheck consumers;
    std::atomic<MonoTime> logs_due = MonoTime::min();
  };

  StoragePlace place() const;

  const std::shared_ptr<StorageAgreement> agreement_;
  const std::shared_ptr<Examined> examined_ = std::make_shared<Examined>();
  std::mutex mutex_;  // held while the sources are used
  const Sources sources_;
  bool closed_ = false;
  std::vector<Counter> final_counters_;  // once closed
};

}  // namespace canopy::node
