// The outbox for messages whose target may be in another partition. It is keyed by target, so an
// unreachable target holds up only its own messages. An ExportSender reads a window, imports it at
// the target, which skips sequences that it already has, and then acknowledges it.
#pragma once

#include <set>
#include <utility>

#include "storage/queue/format/partition_ops.hpp"
#include "storage/queue/state/state.hpp"

namespace canopy::queue {

class Exports {
 public:
  struct Entry {
    QueueName source;  // empty for a message that is returning to its source
    Buffer record;
  };

  explicit Exports(State& state) : state_(state) {}

  // Finds the targets that have messages waiting.
  void start();

  void add(const QueueName& target, const Entry& entry, Millis time);
  op::Import read(const QueueName& target) const;
  void acknowledge(const QueueName& target, const op::AcknowledgeExports& done, Millis time);

  // Targets that have got messages since the last call.
  bool has_news() const { return !news_.empty(); }
  std::set<QueueName> take_news() { return std::exchange(news_, {}); }

 private:
  State& state_;
  std::set<QueueName> news_;
};

}  // namespace canopy::queue
