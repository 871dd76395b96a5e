// A partition that this peer owns: its queue service and the extensions that keep their state in
// it. Calls are thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "storage/partition/queue_service.hpp"

namespace canopy::node {

// A service that runs while this peer owns a partition. It is destroyed before the partition's
// queues, so calls that it has made may complete after its destruction.
class Extension {
 public:
  virtual ~Extension() = default;

  // Completes `call` with an ExtensionResult of one body, or an error. Any thread; must not block.
  virtual void call(queue::Caller caller, queue::ExtensionCall request,
                    std::shared_ptr<gateway::Call> call) = 0;
};

using Extensions = std::map<std::string, std::unique_ptr<Extension>>;

// Receives the partition itself. Must not wait for calls to other partitions.
using MakeExtensions = std::function<Extensions(gateway::Service& local)>;

class Partition final : public gateway::Service {
 public:
  // Throws StartError.
  explicit Partition(const QueueServiceOptions& options) : queues_(options) {}

  ~Partition() override { stop_extensions(); }

  // Call after the last request. Extensions go in the order of their names, so one may call those
  // that sort after it.
  void stop_extensions() {
    for (auto& [name, extension] : extensions_) extension.reset();
  }

  // Call once, before the first ExtensionCall.
  void start(const MakeExtensions& make) { extensions_ = make(*this); }

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override;
  void call_all(std::vector<gateway::Ask>& asks) override;
  void cancelled(const std::shared_ptr<gateway::Call>& call) override { queues_.cancelled(call); }
  void give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) override {
    queues_.give_back(std::move(queue), std::move(receipt_handles));
  }
  std::string problem() const override { return queues_.problem(); }
  bool is_full() const override { return queues_.is_full(); }
  std::shared_ptr<PartitionClock> clock() const override { return queues_.clock(); }

  QueueService& queues() { return queues_; }

 private:
  Extension* extension_for(const queue::Action& action) const;

  QueueService queues_;
  Extensions extensions_;
};

}  // namespace canopy::node
