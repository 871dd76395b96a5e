// What the network layer counts, for status and metrics.
//
// Totals since the start unless a line says otherwise. Written by the overlay's
// thread only; others get copies.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/text/counter_info.hpp"
#include "overlay/wire/message.hpp"

namespace canopy::net {

#define CANOPY_STREAM_COUNTERS(COUNTER)                                             \
  COUNTER(bytes_in, {"link.bytes_in", "Bytes received from peers."})                \
  COUNTER(bytes_out, {"link.bytes_out", "Bytes sent to peers."})                    \
  COUNTER(frames_in, {"link.frames_in", "Frames received from peers."})             \
  COUNTER(frames_out, {"link.frames_out", "Frames sent to peers."})                 \
  COUNTER(writes, {"link.writes", "System calls that wrote to peers."})             \
  COUNTER(malformed, {"link.malformed", "Links closed because of malformed data."}) \
  COUNTER(truncated, {"link.truncated", "Links that ended within a frame."})

// Traffic of all streams that share it.
struct StreamCounters {
  CANOPY_STREAM_COUNTERS(CANOPY_COUNTER_FIELD)
};

// A count for each class of traffic.
struct ClassCounts {
  std::uint64_t control = 0;
  std::uint64_t bulk = 0;

  std::uint64_t& of(wire::TrafficClass traffic) noexcept {
    return traffic == wire::TrafficClass::control ? control : bulk;
  }
};

#define CANOPY_LINK_COUNTERS(COUNTER)                                                              \
  COUNTER(not_encodable,                                                                           \
          {"link.not_encodable", "Messages that exceeded a limit of the wire format.",             \
           warns("loss", "messages exceeded a limit of the protocol and were dropped",             \
                 "The log names their type. Please report this as a bug.")})                       \
  COUNTER(unknown, {"link.unknown_messages", "Skipped messages of a later protocol version."})     \
  COUNTER(dials, {"link.dials", "Attempts to connect to a peer or seed."})                         \
  COUNTER(dials_failed, {"link.dials_failed", "Failed attempts to connect to a peer or seed."})    \
  COUNTER(dial_attempts, {"link.dial_attempts", "Addresses tried while connecting."})              \
  COUNTER(accepted, {"link.accepted", "Connections accepted on the peer port."})                   \
  COUNTER(accepts_refused,                                                                         \
          {"link.accepts_refused", "Connections refused because of too many handshakes.",          \
           warns("limit",                                                                          \
                 "connections to the peer port were refused, because too many handshakes were "    \
                 "under way",                                                                      \
                 "Find out what connects to the peer port, and admit only peers to it.")})         \
  COUNTER(accept_errors,                                                                           \
          {"link.accept_errors", "Errors while accepting connections.",                            \
           warns("limit", "connections to the peer port could not be accepted", remedies::files)}) \
  COUNTER(links_over_limit,                                                                        \
          {"link.links_over_limit", "Links refused because this peer had too many in use.",        \
           warns("limit", "links were refused, because this peer has too many in use",             \
                 remedies::links)})                                                                \
  COUNTER(                                                                                         \
      peers_over_limit,                                                                            \
      {"link.peers_over_limit",                                                                    \
       "Messages dropped because this peer was contacting too many peers.",                        \
       warns("limit", "messages were dropped, because this peer was contacting too many peers",    \
             remedies::links)})                                                                    \
  COUNTER(established, {"link.established", "Links that completed their handshake."})              \
  COUNTER(handshakes_failed,                                                                       \
          {"link.handshakes_failed", "Incoming handshakes that timed out or were invalid."})       \
  COUNTER(rejects_sent, {"link.rejects_sent", "Handshakes that this peer rejected."})              \
  COUNTER(rejects_received, {"link.rejects_received", "Handshakes that another peer rejected."})   \
  COUNTER(duplicates, {"link.duplicates", "Links closed because the two peers already had one."})  \
  COUNTER(replaced, {"link.replaced", "Links replaced because the peer restarted."})               \
  COUNTER(lost, {"link.lost", "Links that broke."})                                                \
  COUNTER(stalled, {"link.stalled", "Links closed because the peer stopped reading."})             \
  COUNTER(idle_closed, {"link.idle_closed", "Links closed because they were unused."})             \
  COUNTER(foreign_clusters, {"link.foreign_clusters", "Contacts with peers of another cluster."})  \
  COUNTER(handshakes,                                                                              \
          {"link.handshakes", "Unfinished handshakes with peers.", as_gauge("link_handshakes")})   \
  COUNTER(on_io_threads, {"link.on_io_threads", "Busy links that have moved to an I/O thread.",    \
                          as_gauge("links_on_io_threads")})                                        \
  COUNTER(queued_messages, {"link.queued_messages", "Messages waiting to be sent to peers.",       \
                            as_gauge("link_queued_messages")})                                     \
  COUNTER(queued_bytes, {"link.queued_bytes", "Bytes waiting to be sent to peers.",                \
                         as_gauge("link_queued_bytes")})

struct LinkCounters {
  CANOPY_LINK_COUNTERS(CANOPY_COUNTER_FIELD)
  StreamCounters stream;
  ClassCounts dropped_full;         // made room in a full outbox
  ClassCounts dropped_unreachable;  // for a peer that did not answer or has started anew

  // At the moment.
  std::size_t links = 0;      // established
  std::size_t peers = 0;      // dialled, linked or remembered as failing
  std::size_t encrypted = 0;  // established links that use TLS

  void report(const CounterSink& add) const {
    CANOPY_REPORT_COUNTERS(CANOPY_STREAM_COUNTERS, stream, add);
    CANOPY_REPORT_COUNTERS(CANOPY_LINK_COUNTERS, *this, add);
    add(dropped_full.control,
        {"link.dropped_full.control", "Control messages dropped from a full link buffer.",
         warns("limit", "control messages were dropped from a full link buffer", remedies::load)});
    add(dropped_full.bulk,
        {"link.dropped_full.bulk", "Data frames dropped from a full link buffer.",
         warns("limit", "data was dropped from a full link buffer", remedies::load)});
    add(dropped_unreachable.control,
        {"link.dropped_unreachable.control", "Control messages dropped for an unreachable peer."});
    add(dropped_unreachable.bulk,
        {"link.dropped_unreachable.bulk", "Data frames dropped for an unreachable peer."});
  }
};

}  // namespace canopy::net
