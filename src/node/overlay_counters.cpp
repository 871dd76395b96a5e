#include "node/overlay_counters.hpp"

#include "base/for_each_name.hpp"

// Adds members of `source` under their own names, which are public as metric names.
#define ADD_COUNTERS(group, source, ...)           \
  {                                                \
    const std::string prefix = (group);            \
    const auto& from = (source);                   \
    CANOPY_FOR_EACH_NAME(ADD_COUNTER, __VA_ARGS__) \
  }
#define ADD_COUNTER(name) names.push_back({prefix + #name, from.name})

namespace canopy::node {
namespace {

using Names = std::vector<Counter>;

void add_links(Names& names, const net::LinkCounters& links) {
  ADD_COUNTERS("link.", links.stream, bytes_in, bytes_out, frames_in, frames_out, writes);
  ADD_COUNTERS("link.", links, established, duplicates, replaced, lost, stalled, idle_closed, dials,
               dials_failed, dial_attempts, accepted, accepts_refused, accept_errors,
               handshakes_failed, handshakes, foreign_clusters, rejects_sent, rejects_received);
  ADD_COUNTERS("link.", links.stream, malformed, truncated);
  names.push_back({"link.unknown_messages", links.unknown});
  ADD_COUNTERS("link.", links, not_encodable, links_over_limit, peers_over_limit, queued_messages,
               queued_bytes);
  names.push_back({"link.dropped_full.control", links.dropped_full.control});
  names.push_back({"link.dropped_full.bulk", links.dropped_full.bulk});
  names.push_back({"link.dropped_unreachable.control", links.dropped_unreachable.control});
  names.push_back({"link.dropped_unreachable.bulk", links.dropped_unreachable.bulk});
}

void add_ring(Names& names, const pastry::Counters& ring) {
  ADD_COUNTERS("ring.", ring, originated, forwarded, delivered, rare_case, reroutes,
               retransmissions, duplicate_hops, unacked_hops, hop_limit_drops, undelivered_drops,
               held, lease_waits, held_drops, heartbeats_sent, probes_sent, leaf_probes_sent,
               entry_probes, probes_delayed, probes_extended, probe_drops, suspicions, evictions,
               departures, replaced, stale_senders, stalls, peers_relayed, relayed, relay_drops,
               join_requests_sent, join_restarts, joins_helped, joins_queued, joins_deferred,
               join_help_timeouts, table_repairs, measurements, rows_announced, malformed);
}

void add_trees(Names& names, const scribe::Counters& trees) {
  ADD_COUNTERS("tree.", trees, joins_sent, joins_received, joins_refused, joins_denied,
               loops_refused, loops_found, leaves_sent, parents_lost, quiet_parents_asked,
               mute_parents_left, children_expired, children_struck, children_dropped,
               drops_in_vain, collapses_started, relocations, heartbeats_sent,
               heartbeats_suppressed, set_mismatches, set_pages_sent, publishes, publish_retries,
               publishes_forwarded, publishes_unknown_group, publishes_shed, publishes_denied,
               publishes_over_rate, multicasts_sent, multicasts_delivered, multicasts_missed,
               duplicates_dropped, strays_dropped, tracked_rounds, member_words_sent,
               member_words_again, member_names_dropped, last_given, last_refused, last_dropped,
               tracked_refused, tracked_repeated, tracked_given_up, order_held, order_held_drops,
               order_old, order_unplaced, order_refilled, order_gaps, order_gaps_open, order_lost,
               order_overtaken, refills_requested, refills_sent, publishes_early, children_paused);
  names.push_back({"flow.publishes_held", trees.publishes_held});
  names.push_back({"flow.peers_lagging", trees.children_lagging});
  names.push_back({"flow.congestion_drops", trees.congestion_drops});
  names.push_back({"recovery.messages_resent", trees.messages_resent});
  names.push_back({"recovery.messages_recovered", trees.messages_recovered});
  names.push_back({"route.loans_taken", trees.loans_taken});
  names.push_back({"route.loans_revoked", trees.loans_revoked});
  names.push_back({"route.messages_numbered", trees.loan_messages});
  names.push_back({"plan.started", trees.plans_started});
  names.push_back({"plan.places_sent", trees.plan_places_sent});
  names.push_back({"plan.peers_lost", trees.plan_peers_lost});
  names.push_back({"plan.chunks_sent", trees.chunks_sent});
  names.push_back({"plan.bytes_sent", trees.chunk_bytes_sent});
  names.push_back({"plan.duplicate_chunks", trees.chunks_duplicate});
  names.push_back({"plan.requests_repeated", trees.chunk_requests_repeated});
  names.push_back({"plan.chunks_fetched", trees.chunks_fetched});
  ADD_COUNTERS("tree.", trees, epochs_begun, anycasts_handled, anycast_offers, anycast_calls,
               anycasts_cut_short, anycasts_taken, anycasts_repeated, anycasts_over_rate,
               anycasts_late, changes_late, anycasts_known, requests, requests_moved, requests_had,
               requests_refused, requests_over, replies_sent, replies_received, replies_late,
               replies_dropped, roots_founded, takeovers, handovers, replica_updates_sent,
               replica_mismatches, roots_merged, root_states_lost, groups_forgotten, groups_deleted,
               changes_denied, access_conflicts, malformed, limits_met, child_limits_met);
  ADD_COUNTERS("tree.", trees, groups_refused, deletions_forgotten, losses_unknown,
               groups_under_replicated);
}

}  // namespace

std::vector<Counter> protocol_counters(const net::LinkCounters& links,
                                       const scribe::OverlayPeer& peer) {
  Names names;
  add_links(names, links);
  add_ring(names, peer.pastry().counters());
  add_trees(names, peer.scribe().counters());
  return names;
}

}  // namespace canopy::node

#undef ADD_COUNTERS
#undef ADD_COUNTER
