// What a Scribe node has done and, above all, what it had to drop or refuse.
// Plain numbers that only grow.
#pragma once

#include <cstdint>

#include "base/text/counter_info.hpp"

namespace canopy::scribe {

#define CANOPY_TREE_COUNTERS(COUNTER)                                                              \
  COUNTER(joins_sent, {"tree.joins_sent", "Requests sent to join a tree, including retries."})     \
  COUNTER(joins_received, {"tree.joins_received", "Requests received to join a tree."})            \
  COUNTER(joins_refused,                                                                           \
          {"tree.joins_refused", "Tree joins refused for a name conflict or a limit."})            \
  COUNTER(joins_denied, {"tree.joins_denied", "Tree joins denied by an access list."})             \
  COUNTER(loops_refused,                                                                           \
          {"tree.loops_refused", "Tree joins refused because they would form a loop."})            \
  COUNTER(loops_found, {"tree.loops_found", "Loops detected in a tree."})                          \
  COUNTER(leaves_sent, {"tree.leaves_sent", "Notices sent on leaving a tree."})                    \
  COUNTER(parents_lost, {"tree.parents_lost", "Parents that failed or fell silent."})              \
  COUNTER(quiet_parents_asked,                                                                     \
          {"tree.quiet_parents_asked", "Parents probed after their traffic stopped."})             \
  COUNTER(mute_parents_left,                                                                       \
          {"tree.mute_parents_left", "Parents abandoned after an unanswered probe."})              \
  COUNTER(children_expired, {"tree.children_expired", "Children removed for missing heartbeats."}) \
  COUNTER(children_struck,                                                                         \
          {"tree.children_struck", "Children removed after a failure or repair."})                 \
  COUNTER(children_dropped, {"tree.children_dropped", "Children asked to move below a sibling."})  \
  COUNTER(drops_in_vain, {"tree.drops_in_vain", "Children that did not move when asked."})         \
  COUNTER(collapses_started, {"tree.collapses_started", "Only children asked to move up."})        \
  COUNTER(relocations, {"tree.relocations", "Moves to another parent at the parent's request."})   \
  COUNTER(heartbeats_sent, {"tree.heartbeats_sent", "Tree heartbeats sent."})                      \
  COUNTER(heartbeats_suppressed,                                                                   \
          {"tree.heartbeats_suppressed", "Tree heartbeats made unnecessary by traffic."})          \
  COUNTER(set_mismatches,                                                                          \
          {"tree.set_mismatches", "Disagreements with a neighbour about shared groups."})          \
  COUNTER(set_pages_sent,                                                                          \
          {"tree.set_pages_sent", "Pages of group lists sent to resolve disagreements."})          \
  COUNTER(publishes, {"tree.publishes", "Messages published through this peer."})                  \
  COUNTER(publish_retries, {"tree.publish_retries", "Publishes sent again."})                      \
  COUNTER(publishes_forwarded,                                                                     \
          {"tree.publishes_forwarded", "Publishes forwarded because the root had moved."})         \
  COUNTER(publishes_unknown_group,                                                                 \
          {"tree.publishes_unknown_group", "Publishes to groups that do not exist."})              \
  COUNTER(publishes_shed,                                                                          \
          {"tree.publishes_shed", "Publishes dropped while a root was being established."})        \
  COUNTER(publishes_denied,                                                                        \
          {"tree.publishes_denied", "Publishes and anycasts denied by an access list."})           \
  COUNTER(publishes_over_rate,                                                                     \
          {"tree.publishes_over_rate", "Publishes that exceeded a rate limit.",                    \
           warns("limit", "publishes exceeded the rate limit", remedies::rate)})                   \
  COUNTER(multicasts_sent, {"tree.multicasts_sent", "Copies of messages sent to children."})       \
  COUNTER(multicasts_delivered,                                                                    \
          {"tree.multicasts_delivered", "Messages delivered to this peer as a member."})           \
  COUNTER(                                                                                         \
      multicasts_missed,                                                                           \
      {"tree.multicasts_missed", "Best-effort messages lost on the way to this peer.",             \
       warns("loss", "best-effort messages were lost on the way to this peer", remedies::path)})   \
  COUNTER(losses_unknown,                                                                          \
          {"tree.losses_unknown", "Possible losses of unknown size in best-effort groups.",        \
           warns("loss", "best-effort messages may have been lost with their group's root",        \
                 remedies::path)})                                                                 \
  COUNTER(duplicates_dropped, {"tree.duplicates_dropped", "Duplicate messages dropped."})          \
  COUNTER(strays_dropped,                                                                          \
          {"tree.strays_dropped", "Messages dropped because the sender was not the parent."})      \
  COUNTER(anycasts_handled, {"tree.anycasts_handled", "Anycast searches that visited this peer."}) \
  COUNTER(anycast_offers, {"tree.anycast_offers",                                                  \
                           "Batches of anycasts, and requests, sent directly to a member."})       \
  COUNTER(anycast_calls,                                                                           \
          {"tree.anycast_calls", "Times that a waiting sender was told of room at this peer."})    \
  COUNTER(anycasts_cut_short,                                                                      \
          {"tree.anycasts_cut_short", "Anycast searches that reached their limit.",                \
           warns("limit", "searches for a member ended at their limit",                            \
                 "Add members that take work, or use a queue group.")})                            \
  COUNTER(anycasts_taken, {"tree.anycasts_taken", "Anycasts accepted by local subscribers."})      \
  COUNTER(anycasts_repeated, {"tree.anycasts_repeated", "Anycast searches started again."})        \
  COUNTER(anycasts_over_rate,                                                                      \
          {"tree.anycasts_over_rate", "Anycasts that exceeded a rate limit.",                      \
           warns("limit", "messages to one member exceeded the rate limit", remedies::rate)})      \
  COUNTER(anycasts_late, {"tree.anycasts_late", "Anycasts dropped after their deadline."})         \
  COUNTER(changes_late, {"tree.changes_late", "Group changes dropped after their deadline."})      \
  COUNTER(anycasts_known,                                                                          \
          {"tree.anycasts_known", "Anycasts received again after being accepted."})                \
  COUNTER(publishes_held,                                                                          \
          {"flow.publishes_held", "Messages that waited at this root for slow subscribers."})      \
  COUNTER(children_lagging,                                                                        \
          {"flow.peers_lagging", "Times a child peer was declared lagging.",                       \
           warns("limit", "publishers stopped waiting for a lagging peer",                         \
                 "The log names the group and the peer. Check that peer's link and load.")})       \
  COUNTER(slow_root_waits,                                                                         \
          {"flow.slow_root_waits", "Messages that waited for seconds on the link to their root.",  \
           warns("limit", "messages waited for seconds on the link to their group's root",         \
                 "The log names the group and its root. If that host has a slow link, stop its "   \
                 "daemon, and run its programs as clients of another one.")})                      \
  COUNTER(congestion_drops,                                                                        \
          {"flow.congestion_drops", "Best-effort messages not sent to a congested child."})        \
  COUNTER(requests, {"tree.requests", "Requests sent through this peer."})                         \
  COUNTER(requests_moved, {"tree.requests_moved", "Requests passed on to another responder."})     \
  COUNTER(requests_had, {"tree.requests_had", "Requests received for local responders."})          \
  COUNTER(requests_refused,                                                                        \
          {"tree.requests_refused", "Received requests refused for lack of room.",                 \
           warns("limit", "requests were refused, because too many awaited a reply",               \
                 "Speed up the responders, or add some on other peers.")})                         \
  COUNTER(requests_over, {"tree.requests_over", "Received requests that ended without a reply."})  \
  COUNTER(replies_sent, {"tree.replies_sent", "Replies sent, including declines."})                \
  COUNTER(replies_received, {"tree.replies_received", "Replies received."})                        \
  COUNTER(replies_late, {"tree.replies_late", "Replies that arrived after their request ended."})  \
  COUNTER(replies_dropped, {"tree.replies_dropped", "Replies dropped for lack of room."})          \
  COUNTER(member_words_sent, {"tree.member_words_sent", "Membership reports sent to parents."})    \
  COUNTER(member_words_again, {"tree.member_words_again", "Membership reports sent again."})       \
  COUNTER(member_names_dropped,                                                                    \
          {"tree.member_names_dropped", "Names left out of presence events because of a limit."})  \
  COUNTER(last_given, {"tree.last_given", "Retained last messages sent to other peers."})          \
  COUNTER(last_refused,                                                                            \
          {"tree.last_refused", "Last messages refused for being ahead of the root."})             \
  COUNTER(last_dropped, {"tree.last_dropped", "Retained last messages evicted for lack of room."}) \
  COUNTER(tracked_rounds,                                                                          \
          {"tree.tracked_rounds", "Rounds of delivery confirmation (--ack members)."})             \
  COUNTER(tracked_refused,                                                                         \
          {"tree.tracked_refused", "Confirmation rounds refused for lack of room.",                \
           warns("limit",                                                                          \
                 "deliveries were not confirmed, because too many confirmations were under way",   \
                 "Keep fewer publishes with --ack members in flight.")})                           \
  COUNTER(tracked_repeated,                                                                        \
          {"tree.tracked_repeated", "Messages sent again to children that had not confirmed."})    \
  COUNTER(tracked_given_up, {"tree.tracked_given_up", "Children that did not confirm in time."})   \
  COUNTER(order_held, {"tree.order_held", "Ordered messages that waited for earlier ones."})       \
  COUNTER(order_held_drops,                                                                        \
          {"tree.order_held_drops", "Early ordered messages dropped for lack of room."})           \
  COUNTER(order_old, {"tree.order_old", "Ordered messages received twice."})                       \
  COUNTER(order_unplaced,                                                                          \
          {"tree.order_unplaced", "Ordered messages received before the start was known."})        \
  COUNTER(order_refilled, {"tree.order_refilled", "Gaps filled by retransmission."})               \
  COUNTER(order_gaps,                                                                              \
          {"tree.order_gaps", "Gaps that could not be filled.",                                    \
           warns("loss", "ordered groups had gaps that no peer could fill",                        \
                 "Look for failed peers in the log. Raise --limit-history, or use a durable "      \
                 "group.")})                                                                       \
  COUNTER(order_gaps_open, {"tree.order_gaps_open", "Gaps of unknown size."})                      \
  COUNTER(order_lost, {"tree.order_lost", "Ordered messages lost in gaps of known size."})         \
  COUNTER(order_overtaken,                                                                         \
          {"tree.order_overtaken", "Ordered messages dropped to keep their publisher's order."})   \
  COUNTER(refills_requested, {"tree.refills_requested", "Retransmissions requested."})             \
  COUNTER(refills_sent, {"tree.refills_sent", "Items retransmitted to other peers."})              \
  COUNTER(publishes_early,                                                                         \
          {"tree.publishes_early", "Publishes that arrived ahead of an earlier one."})             \
  COUNTER(children_paused,                                                                         \
          {"tree.children_paused", "Times sending to a child paused for a full link."})            \
  COUNTER(epochs_begun, {"tree.epochs_begun", "Epochs of ordered groups started here."})           \
  COUNTER(plans_started, {"plan.started", "Relay plans that this peer started as a root."})        \
  COUNTER(plan_places_sent,                                                                        \
          {"plan.places_sent", "New or changed places that this root handed out."})                \
  COUNTER(plan_peers_lost,                                                                         \
          {"plan.peers_lost", "Reports to this root that a peer of a plan had left or failed."})   \
  COUNTER(chunks_sent, {"plan.chunks_sent", "Chunks sent to other peers of a relay plan."})        \
  COUNTER(chunk_bytes_sent,                                                                        \
          {"plan.bytes_sent", "Bytes of the chunks sent to other peers of a relay plan."})         \
  COUNTER(chunks_duplicate, {"plan.duplicate_chunks", "Chunks that arrived a second time."})       \
  COUNTER(chunk_requests_repeated,                                                                 \
          {"plan.requests_repeated", "Times a source was asked again for a missing chunk."})       \
  COUNTER(chunks_fetched, {"plan.chunks_fetched",                                                  \
                           "Chunks served to tree children whose sources had not delivered."})     \
  COUNTER(paths_started, {"route.loans_taken", "Direct paths that this peer has started."})        \
  COUNTER(paths_expired,                                                                           \
          {"route.loans_revoked", "Direct paths whose publishers stopped answering this root."})   \
  COUNTER(direct_messages,                                                                         \
          {"route.messages_numbered", "Messages sent straight to the members on direct paths."})   \
  COUNTER(messages_resent, {"recovery.messages_resent",                                            \
                            "Published messages that were sent again for subscribers."})           \
  COUNTER(messages_recovered, {"recovery.messages_recovered",                                      \
                               "Missed messages that were fetched from their publishers."})        \
  COUNTER(roots_founded, {"tree.roots_founded", "New groups rooted at this peer."})                \
  COUNTER(takeovers, {"tree.takeovers", "Groups taken over from another root."})                   \
  COUNTER(handovers, {"tree.handovers", "Groups handed over to another root."})                    \
  COUNTER(replica_updates_sent,                                                                    \
          {"tree.replica_updates_sent", "Updates sent to the replicas of a root."})                \
  COUNTER(replica_mismatches, {"tree.replica_mismatches", "Replicas found to be out of date."})    \
  COUNTER(roots_merged,                                                                            \
          {"tree.roots_merged", "Merges of two roots of one group, as after a partition."})        \
  COUNTER(root_states_lost,                                                                        \
          {"tree.root_states_lost", "Merges that discarded conflicting state.",                    \
           warns("loss", "a merge after a split discarded the state of groups",                    \
                 "The log names the groups. Check their modes and access lists.")})                \
  COUNTER(groups_forgotten,                                                                        \
          {"tree.groups_forgotten", "Implicit groups removed after their last member left."})      \
  COUNTER(groups_deleted, {"tree.groups_deleted", "Groups deleted at this root."})                 \
  COUNTER(deletions_forgotten,                                                                     \
          {"tree.deletions_forgotten", "Deleted names that were forgotten early to make room."})   \
  COUNTER(changes_denied,                                                                          \
          {"tree.changes_denied", "Group creations, changes and deletions that were denied."})     \
  COUNTER(definitions_missing,                                                                     \
          {"tree.definitions_missing", "Searches that did not find a definition that is needed."}) \
  COUNTER(access_conflicts,                                                                        \
          {"tree.access_conflicts", "Conflicting access lists that were merged."})                 \
  COUNTER(groups_under_replicated,                                                                 \
          {"tree.groups_under_replicated", "Created groups of this root that lack a copy.",        \
           as_gauge("groups_under_replicated")})                                                   \
  COUNTER(malformed, {"tree.malformed", "Tree messages with invalid fields."})                     \
  COUNTER(limits_met, {"tree.limits_met", "Tree operations that reached a limit."})                \
  COUNTER(groups_refused,                                                                          \
          {"tree.groups_refused", "Groups refused because this peer's table of groups was full.",  \
           warns("limit", "groups were refused, because this peer's table of groups is full",      \
                 "Raise --limit-groups, add peers, or delete groups that are no longer needed.")}) \
  COUNTER(child_limits_met,                                                                        \
          {"tree.child_limits_met", "Tree joins refused by --limit-child-entries.",                \
           warns("limit", "other peers' joins were refused", "Raise --limit-child-entries.")})

struct Counters {
  CANOPY_TREE_COUNTERS(CANOPY_COUNTER_FIELD)
  std::uint64_t repairs_overdue = 0;  // groups that have lacked a copy for long
};

}  // namespace canopy::scribe
