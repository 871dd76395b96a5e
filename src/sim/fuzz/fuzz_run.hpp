// Carries a FuzzPlan out and judges what comes of it.
//
// While the ring grows without faults: a node that becomes active knows its
// active neighbours and they know it, and no key has two active deliverers.
// Always: no member gets a message twice, ordered groups keep their promises
// (order_checker.hpp), so do tracked publishes (track_checker.hpp), and so do anycasts and requests
// (request_checker.hpp). Once faults have ended and
// time to mend has passed: leaf sets exact, one deliverer per key (ties included), trees acyclic
// and reaching every member, nobody with too many children or in the way of one alone, roots and
// watchers know how many members there are (presence_checker.hpp), what is published then reaches
// every member once, and after the death of a root can still be asked for as the last message. The
// judgement uses global knowledge, never the protocol's.
#pragma once

#include <cstdint>

#include "sim/check/checkers.hpp"
#include "sim/check/guarantee_checker.hpp"
#include "sim/engine/simulation.hpp"

namespace canopy::sim {

struct FuzzOptions {
  std::uint64_t seed = 1;
  bool hard = false;  // half of the schedules are
  bool encode = false;
  std::ostream* trace = nullptr;  // must outlive the run
  bool overload_only = false;     // skip the schedule of faults; see fuzz_overload.hpp
  bool plans = false;             // relay plans for all traffic; the overload part has them anyway
  bool patterns_only = false;     // see fuzz_whole.hpp
  bool turnover_only = false;     // see fuzz_turnover.hpp
  bool names_only = false;        // see fuzz_names.hpp
  bool without_clients = false;   // see fuzz_clients.hpp
  bool streams_only = false;      // see fuzz_streams.hpp
};

struct FuzzOutcome {
  Findings findings;  // nothing if all is well
  std::uint64_t trace_hash = 0;
  std::uint64_t events = 0;
  Duration virtual_time{};
  std::uint64_t ordered_deliveries = 0;
  std::uint64_t ordered_gaps = 0;
  std::uint64_t tracked_answers = 0;
  std::uint64_t tracked_complete = 0;
  std::uint64_t anycasts_taken = 0;
  std::uint64_t replies = 0;
  std::uint64_t overload_deliveries = 0;
  std::uint64_t pattern_deliveries = 0;
  std::uint64_t group_changes = 0;  // acknowledged by the parts that use GroupModel
  DeliveryTally guarantees = {};
};

FuzzOutcome run_fuzz(const FuzzOptions& options);

}  // namespace canopy::sim
