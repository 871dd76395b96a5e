// Learns where the ring's other gateways keep their queues, and logs if that is elsewhere.
//
// Gateways that share queues announce their place in a group. One with local queues only asks
// whether the group has members, and joins it then. Thread-safe.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include <canopy/detail/node_ref.hpp>

#include "base/time.hpp"
#include "node/diagnostics/gateway_facts.hpp"

namespace canopy::node {

class StorageAgreement : public std::enable_shared_from_this<StorageAgreement> {
 public:
  explicit StorageAgreement(detail::NodeRef node) : node_(std::move(node)) {}

  // Call about once a second, while the gateway knows its place.
  void tick(const StoragePlace& own, MonoTime now);
  void stop();

  // The gateways that were heard in the last 10 s and keep their queues elsewhere.
  std::vector<StoragePlace> others(MonoTime now) const;
  // The settings of those that share this gateway's queues, by their labels.
  std::map<std::string, SharedSettings> partners() const;

 private:
  static constexpr std::size_t gateways_max = 1'024;
  static constexpr Duration interval = std::chrono::seconds(3);
  static constexpr Duration memory = std::chrono::seconds(10);

  struct Heard {
    StoragePlace place;
    MonoTime expires;
  };

  // A completion handler that runs `step` under the mutex, unless the agreement has stopped.
  template <class Step>
  auto locked(Step step);
  void announce();
  void join();
  void receive();
  void hear(std::string_view announcement);
  std::vector<StoragePlace> disagreeing(MonoTime now) const;

  const detail::NodeRef node_;
  mutable std::mutex mutex_;
  StoragePlace own_;
  std::map<std::string, Heard> heard_;
  Subscription subscription_;
  MonoTime next_call_{};
  bool calling_ = false;
  bool joined_ = false;
  bool warned_ = false;
  bool stopped_ = false;
};

}  // namespace canopy::node
