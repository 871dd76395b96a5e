// The target's side of migrations. Copied keys are stored under a queue number that has no name
// until the source has committed. If the driver goes silent, the partition asks the source for
// its decision.
#pragma once

#include <map>
#include <vector>

#include "queue/format/partition_ops.hpp"
#include "queue/handlers/administration.hpp"
#include "queue/handlers/bridging.hpp"

namespace canopy::queue {

class Arrivals {
 public:
  Arrivals(State& state, Administration& administration, Bridging& bridging)
      : state_(state), administration_(administration), bridging_(bridging) {}

  // Finds the arrivals that an earlier owner left unfinished.
  void start();

  Outcome apply(const QueueName& name, const op::BeginArrival& begin);
  Outcome apply(const QueueName& name, op::Copy& copy);
  Outcome apply(const QueueName& name, const op::EndArrival& end, const Command& command);

  std::vector<op::StalledArrival> take_stalled();
  bool active() const { return !stalled_from_.empty(); }

 private:
  void activate(QueueNumber number, op::Handover handover, const Command& command);

  State& state_;
  Administration& administration_;
  Bridging& bridging_;
  std::map<QueueName, Millis> stalled_from_;
};

}  // namespace canopy::queue
