// What subscriptions cost in a ring of whole peers: canopy-sim subscriptions.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "sim/engine/progress.hpp"

namespace canopy::sim {

enum class Workload : std::uint8_t {
  // On each peer, a NATS client subscribes to one subject that all share, ten of its own, a pattern
  // and an inbox, and joins a queue group.
  agents,
  groups,   // each peer joins the same names as plain groups
  churn,    // random peers subscribe to new patterns, and leave them again
  pattern,  // one peer subscribes to one pattern
  matched,  // the same, and the pattern matches a group that another peer has joined
};

struct SubscriptionsOptions {
  Workload workload = Workload::agents;
  std::uint32_t peers = 400;
  std::uint64_t seed = 1;
  double start_seconds = 2;   // within which the agents start
  std::uint32_t rate = 1000;  // of churn: new patterns in each second
  double churn_seconds = 10;
  double lifetime_seconds = 1;  // of each of those patterns
  std::uint32_t killed = 0;     // peers that crash just before the workload
  // The processor time for sending or receiving one message, during the workload.
  std::uint32_t message_microseconds = 0;
  std::function<std::uint64_t()> heap_bytes = [] { return 0; };
};

// Messages and bytes are those sent, by every layer, from the first subscription until all have
// completed and the ring has settled.
struct SubscriptionsResult {
  std::uint64_t subscriptions = 0;
  double seconds = 0;          // that the counts cover
  double ready_seconds = 0;    // until the last subscription had completed
  double slowest_seconds = 0;  // of one subscription
  double messages_per_peer = 0;
  std::uint64_t messages_busiest = 0;
  // In the whole ring, beyond what it sends when it is idle.
  double messages_added = 0;
  double bytes_per_peer = 0;
  double bytes_added_per_peer = 0;  // beyond what it sends when it is idle
  // The peers that one has exchanged messages with.
  double links_per_peer = 0;
  std::uint64_t links_busiest = 0;
  std::uint64_t rounds = 0;
  std::uint64_t rounds_incomplete = 0;
  std::uint64_t entries_per_peer = 0;
  std::uint64_t memory_bytes = 0;  // of the whole ring
  // For each second and peer, over a minute afterwards.
  double idle_messages = 0;
  double idle_bytes = 0;
  std::vector<std::string> findings;  // subscriptions that failed, and messages that did not arrive
};

SubscriptionsResult run_subscriptions(const SubscriptionsOptions& options,
                                      const Progress& progress);

}  // namespace canopy::sim
