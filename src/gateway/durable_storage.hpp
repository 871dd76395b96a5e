// Stores durable groups in a gateway's partitions. Calls are processed on the overlay's thread,
// which never waits for storage. Thread-safe.
#pragma once

#include "gateway/queue_backend.hpp"

namespace canopy::detail {
class NodeCore;
}

namespace canopy::node {

class ServiceLink;

// While it exists, the gateway offers its storage to the ring. The arguments must outlive it.
class DurableStorage {
 public:
  static constexpr const char* extension = "durable";
  static std::unique_ptr<Extension> make_extension(detail::NodeCore& node,
                                                   const QueueBackend& queues,
                                                   gateway::Service& local,
                                                   const QueueBackend::Site& site);

  // Waits for the stored definitions and gives them to the node, so that a ring that has forgotten
  // a group does not create it anew as an open, best-effort one.
  DurableStorage(detail::NodeCore& node, QueueBackend& queues);
  ~DurableStorage();
  DurableStorage(const DurableStorage&) = delete;
  DurableStorage& operator=(const DurableStorage&) = delete;

  // Offers the storage again, after the backend has attached a database.
  void announce();

 private:
  void hold_start(bool held);

  detail::NodeCore& node_;
  const QueueBackend& queues_;
  const std::shared_ptr<ServiceLink> link_;
};

}  // namespace canopy::node
