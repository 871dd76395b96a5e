// What a partition has recently been told about queues in other partitions: dead-letter targets,
// their sources, and destinations of move tasks. It is not replicated, so it may be consulted
// when commands are prepared, but never when they are applied.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "storage/queue/state/queue.hpp"

namespace canopy::queue {

class RemoteQueues {
 public:
  RemoteQueues(const Limits& limits, const store::Reader& reader)
      : limits_(limits), reader_(reader) {}

  // Returns nothing if the answer is unknown, and nullptr if the queue does not exist. Asks for
  // a refresh when the answer is a second old. Pointers last until the next learn().
  std::optional<const Queue*> find(const QueueName& name, Millis now);
  // The last answer, however old.
  std::optional<const Queue*> last_known(const QueueName& name) const;
  std::vector<const Queue*> sources_of(const QueueName& target) const;

  // An empty definition means that the queue does not exist.
  void learn(const QueueName& name, std::string_view definition, Millis now);
  void learn_sources(const QueueName& target, const std::vector<std::string>& definitions,
                     Millis now);

  bool has_wanted() const { return !wanted_.empty(); }
  std::set<QueueName> take_wanted() { return std::exchange(wanted_, {}); }

 private:
  struct Facts {
    std::unique_ptr<Queue> queue;
    std::vector<std::unique_ptr<Queue>> sources;
    Millis learned = 0;
    Millis asked = 0;
    Millis used = 0;
  };

  Facts& update(const QueueName& name, Millis now);
  std::unique_ptr<Queue> make_queue(std::string_view definition) const;

  const Limits& limits_;
  const store::Reader& reader_;
  std::map<QueueName, Facts> facts_;
  std::set<QueueName> wanted_;
  Millis next_sweep_ = 0;
};

}  // namespace canopy::queue
