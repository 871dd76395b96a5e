#include "overlay/node/diagnostics/counter_table.hpp"

namespace canopy::node {
namespace {

constexpr std::string_view path_remedy =
    "Look for failed or lagging peers in the log. Use a durable group for messages that must not "
    "be lost.";
constexpr std::string_view files_remedy = "Raise the limit on open files.";
constexpr std::string_view links_remedy =
    "Let programs connect to daemons as clients, so that fewer peers use one group.";
constexpr std::string_view load_remedy = "Check the network, and the load of the other peers.";
constexpr std::string_view rate_remedy =
    "Slow the publisher down, or raise --limit-publish-messages and --limit-publish-bytes.";
constexpr std::string_view waiting_remedy =
    "Check the speed of the storage, add gateways, or raise --limit-requests-waiting.";

constexpr WatchedCounter watched_counter_rows[] = {
    {"tree.multicasts_missed", "loss", "best-effort messages were lost on the way to this peer",
     path_remedy},
    {"tree.order_gaps", "loss", "ordered groups had gaps that no peer could fill",
     "Look for failed peers in the log. Raise --limit-history, or use a durable group."},
    {"tree.root_states_lost", "loss", "a merge after a split discarded the state of groups",
     "The log names the groups. Check their modes and access lists."},
    {"node.messages_lost", "loss", "subscribers lost messages by reading too slowly",
     "Speed up the subscribers, let them join with --flow wait, or use a durable group with enough "
     "retention."},
    {"node.malformed_contents", "loss",
     "received messages were discarded as malformed or too large",
     "Give all peers the same --limit-payload."},
    {"link.not_encodable", "loss", "messages exceeded a limit of the protocol and were dropped",
     "The log names their type. Please report this as a bug."},
    {"nats.messages_lost", "loss", "subscriptions of NATS clients missed messages",
     "Speed up slow clients, and look for failed peers in the log."},
    {"nats.publishes_failed", "loss", "messages from NATS clients could not be published",
     "The log gives the reason. NATS clients are not always told of such a failure."},
    {"nats.slow_clients", "loss", "NATS clients were disconnected for reading too slowly",
     "Speed up the clients, or share their work in a queue group."},
    {"http.stalled", "loss", "HTTP clients were disconnected for not reading",
     "Speed up the clients, or let them resume from a durable group."},
    {"bridge.lost", "loss", "bridges missed messages of their groups",
     "Bridge from a durable group with enough retention. See `canopy bridge list`."},
    {"bridge.late", "loss", "bridges skipped messages that were too old to check for duplicates",
     "Bridge from a durable group. See `canopy bridge list`."},
    {"bridge.refused", "loss",
     "bridges refused messages that were empty or too large for their queues",
     "Correct the publisher, or raise the queue's MaximumMessageSize. See `canopy bridge list`."},
    {"topic.dropped", "loss", "topics dropped messages that they could not deliver",
     "Repair the endpoint, and give the subscription a RedrivePolicy."},
    {"topic.unsupported", "loss", "topics skipped deliveries by a protocol that Canopy lacks",
     "End these subscriptions with `canopy topic unsubscribe`."},

    {"link.accepts_refused", "limit",
     "connections to the peer port were refused, because too many handshakes were under way",
     "Find out what connects to the peer port, and admit only peers to it."},
    {"link.accept_errors", "limit", "connections to the peer port could not be accepted",
     files_remedy},
    {"link.links_over_limit", "limit", "links were refused, because this peer has too many in use",
     links_remedy},
    {"link.peers_over_limit", "limit",
     "messages were dropped, because this peer was contacting too many peers", links_remedy},
    {"link.dropped_full.control", "limit", "control messages were dropped from a full link buffer",
     load_remedy},
    {"link.dropped_full.bulk", "limit", "data was dropped from a full link buffer", load_remedy},
    {"ring.hop_limit_drops", "limit", "routed messages were dropped after too many hops",
     "Run `canopy doctor` on the other peers, to find those that cannot reach each other."},
    {"flow.peers_lagging", "limit", "publishers stopped waiting for a lagging peer",
     "The log names the group and the peer. Check that peer's link and load."},
    {"flow.subscribers_lagging", "limit", "publishers stopped waiting for a lagging subscriber",
     "The log names the subscriber. Speed it up, or let it join with --flow wait."},
    {"tree.child_limits_met", "limit", "other peers' joins were refused",
     "Raise --limit-child-entries."},
    {"tree.publishes_over_rate", "limit", "publishes exceeded the rate limit", rate_remedy},
    {"tree.anycasts_over_rate", "limit", "messages to one member exceeded the rate limit",
     rate_remedy},
    {"tree.anycasts_cut_short", "limit", "searches for a member ended at their limit",
     "Add members that take work, or use a queue group."},
    {"tree.tracked_refused", "limit",
     "deliveries were not confirmed, because too many confirmations were under way",
     "Keep fewer publishes with --ack members in flight."},
    {"tree.requests_refused", "limit", "requests were refused, because too many awaited a reply",
     "Speed up the responders, or add some on other peers."},
    {"node.calls_refused", "limit", "operations were refused, because the mailbox was full",
     "Keep fewer publishes in flight, or raise --limit-mailbox."},
    {"node.joins_over_limit", "limit", "subscriptions were refused",
     "Raise --limit-groups, or spread the subscribers over more daemons."},
    {"control.clients_over_limit", "limit", "canopy commands were refused",
     "Raise --limit-clients."},
    {"control.accept_errors", "limit", "connections to the control socket could not be accepted",
     files_remedy},
    {"http.connections_refused", "limit", "HTTP connections or streams were refused",
     "Raise --limit-http-streams, or the limit on open files."},
    {"nats.connections_refused", "limit", "NATS clients were refused",
     "Raise --limit-nats-connections, or the limit on open files."},
    {"gateway.accepts_refused", "limit", "connections to the gateway were refused",
     "Raise --limit-connections, or the limit on open files."},
    {"gateway.shed", "limit", "requests to the gateway were refused for lack of memory",
     "Raise --limit-requests-arriving."},
    {"queue.overloaded", "limit", "calls were refused, because too many waited for the store",
     waiting_remedy},
    {"storage.refused", "limit", "calls were refused, because too many waited for a partition",
     waiting_remedy},
    {"queue.receives_not_waited", "limit", "long polls were answered at once",
     "Raise --limit-receives-waiting."},
    {"bridge.headers_left_out", "limit",
     "bridges left out headers that cannot be message attributes",
     "Send fewer headers, with names that SQS allows, or raise --sqs-attributes."},
    {"topic.throttled", "limit", "publishes to topics were throttled",
     "Repair slow subscribers, or raise --sns-jobs-size."},

    {"node.disk_failures", "disk", "the identity, the known peers or groups could not be saved",
     "The log gives the reason. Repair the data directory before the next restart."},
};

}  // namespace

std::span<const WatchedCounter> watched_counters() { return watched_counter_rows; }

}  // namespace canopy::node
