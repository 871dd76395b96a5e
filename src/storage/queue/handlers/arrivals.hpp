// The target's side of migrations. Copied keys are stored under a queue number that has no name
// until the source has committed. When the driver says so or goes silent, the partition asks the
// source for its decision.
#pragma once

#include <map>
#include <vector>

#include "storage/queue/format/partition_ops.hpp"
#include "storage/queue/handlers/administration.hpp"
#include "storage/queue/handlers/bridging.hpp"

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

  // Whether the arrival began before this machine did.
  bool is_inherited(const QueueName& name) const;
  // Makes the arrival count as stalled at once. Returns false if it has ended.
  bool hurry(const QueueName& name, std::uint64_t session);
  std::vector<op::StalledArrival> take_stalled();
  bool active() const { return !open_.empty(); }

 private:
  struct Open {
    Millis stalled_from = 0;
    bool inherited = false;
    bool hurried = false;
  };

  void activate(QueueNumber number, op::Handover handover, const Command& command);

  State& state_;
  Administration& administration_;
  Bridging& bridging_;
  std::map<QueueName, Open> open_;
};

}  // namespace canopy::queue
