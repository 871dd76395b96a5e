// Prepares and applies the operations of storage/queue/format/partition_ops.hpp.
#pragma once

#include <optional>

#include "storage/queue/handlers/arrivals.hpp"
#include "storage/queue/handlers/departures.hpp"
#include "storage/queue/handlers/exports.hpp"
#include "storage/queue/handlers/moving.hpp"

namespace canopy::queue {

class Partitioning {
 public:
  Partitioning(State& state, Administration& administration, Bridging& bridging, Moving& moving,
               Exports& exports)
      : state_(state),
        administration_(administration),
        bridging_(bridging),
        moving_(moving),
        exports_(exports),
        departures_(state),
        arrivals_(state, administration, bridging) {}

  void start();
  Prepared prepare(ExtensionCall call, const Caller& caller, Token token);
  Outcome apply(const Command& command, const command::PartitionOp& logged);
  void abandon(const command::PartitionOp& logged);
  void capture(const store::Batch& batch) { departures_.capture(batch); }

  // Answers a waiting Poll if there is work.
  void tick(Host& host);
  std::optional<Millis> next_deadline() const;

 private:
  struct Preparer;
  struct Applier;

  void erase(const Queue& queue, const Command& command);

  State& state_;
  Administration& administration_;
  Bridging& bridging_;
  Moving& moving_;
  Exports& exports_;
  Departures departures_;
  Arrivals arrivals_;
  std::optional<Token> poll_;
  Millis next_check_ = 0;
};

}  // namespace canopy::queue
