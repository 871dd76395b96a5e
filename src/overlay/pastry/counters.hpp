// What a Pastry node has done and, above all, what it had to drop.
// Plain numbers that only grow.
#pragma once

#include <cstdint>

#include "base/text/counter_info.hpp"

namespace canopy::pastry {

#define CANOPY_RING_COUNTERS(COUNTER)                                                              \
  COUNTER(originated, {"ring.originated", "Routed messages that started here."})                   \
  COUNTER(forwarded, {"ring.forwarded", "Routed messages forwarded for other peers."})             \
  COUNTER(delivered, {"ring.delivered", "Routed messages that ended here."})                       \
  COUNTER(rare_case, {"ring.rare_case", "Hops chosen without a matching leaf or table entry."})    \
  COUNTER(reroutes, {"ring.reroutes", "Messages routed around an unresponsive peer."})             \
  COUNTER(retransmissions,                                                                         \
          {"ring.retransmissions", "Routed messages sent again to the same peer."})                \
  COUNTER(duplicate_hops, {"ring.duplicate_hops", "Routed messages received twice."})              \
  COUNTER(unacked_hops,                                                                            \
          {"ring.unacked_hops", "Hops sent without acknowledgement because of a limit."})          \
  COUNTER(hop_limit_drops,                                                                         \
          {"ring.hop_limit_drops", "Routed messages dropped at the hop limit.",                    \
           warns("limit", "routed messages were dropped after too many hops",                      \
                 "Run `canopy doctor` on the other peers, to find those that cannot reach each"    \
                 " other.")})                                                                      \
  COUNTER(undelivered_drops,                                                                       \
          {"ring.undelivered_drops", "Routed messages dropped for lack of a next hop."})           \
  COUNTER(held, {"ring.held", "Routed messages that waited for activation or a lease."})           \
  COUNTER(lease_waits, {"ring.lease_waits", "Times a routed message waited for a lease."})         \
  COUNTER(held_drops, {"ring.held_drops", "Routed messages dropped for lack of room to wait."})    \
  COUNTER(heartbeats_sent, {"ring.heartbeats_sent", "Heartbeats sent to ring neighbours."})        \
  COUNTER(probes_sent, {"ring.probes_sent", "Liveness probes sent."})                              \
  COUNTER(leaf_probes_sent, {"ring.leaf_probes_sent", "Leaf set probes sent."})                    \
  COUNTER(entry_probes, {"ring.entry_probes", "Probes of idle routing table entries."})            \
  COUNTER(probes_delayed, {"ring.probes_delayed", "Probes delayed by the rate limit."})            \
  COUNTER(probes_extended, {"ring.probes_extended",                                                \
                            "Probes given more time because of a full link or a busy processor."}) \
  COUNTER(probe_drops, {"ring.probe_drops", "Probes skipped because too many were waiting."})      \
  COUNTER(suspicions, {"ring.suspicions", "Times a peer was suspected of having failed."})         \
  COUNTER(evictions, {"ring.evictions", "Peers declared dead."})                                   \
  COUNTER(departures, {"ring.departures", "Peers that left gracefully."})                          \
  COUNTER(replaced, {"ring.replaced", "Peers seen to have restarted."})                            \
  COUNTER(stale_senders,                                                                           \
          {"ring.stale_senders", "Messages from an earlier incarnation of a peer."})               \
  COUNTER(stalls, {"ring.stalls", "Times this process was paused or starved of processor time."})  \
  COUNTER(peers_relayed,                                                                           \
          {"ring.peers_relayed", "Ring neighbours reachable only through other peers."})           \
  COUNTER(relayed,                                                                                 \
          {"ring.relayed", "Messages relayed between peers that cannot reach each other."})        \
  COUNTER(relay_drops, {"ring.relay_drops", "Messages that could not be relayed."})                \
  COUNTER(join_requests_sent, {"ring.join_requests_sent", "Requests sent to join the ring."})      \
  COUNTER(join_restarts, {"ring.join_restarts", "Attempts to join the ring that were restarted."}) \
  COUNTER(joins_helped, {"ring.joins_helped", "Joins of other peers that this peer assisted."})    \
  COUNTER(joins_queued, {"ring.joins_queued", "Joins of other peers that had to wait."})           \
  COUNTER(joins_deferred, {"ring.joins_deferred", "Joining peers told to retry later."})           \
  COUNTER(join_help_timeouts, {"ring.join_help_timeouts", "Assisted joins that timed out."})       \
  COUNTER(table_repairs, {"ring.table_repairs", "Repairs of the routing table."})                  \
  COUNTER(measurements, {"ring.measurements", "Round trips measured to choose table entries."})    \
  COUNTER(rows_announced, {"ring.rows_announced", "Routing table rows announced to other peers."}) \
  COUNTER(malformed, {"ring.malformed", "Ring messages with invalid fields."})

struct Counters {
  CANOPY_RING_COUNTERS(CANOPY_COUNTER_FIELD)
};

}  // namespace canopy::pastry
