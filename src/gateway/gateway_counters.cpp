// What a gateway counts, under the names that people see.
#include "gateway/aws/http_server.hpp"
#include "gateway/gateway_core.hpp"
#include "io/counter_registry.hpp"

namespace canopy::detail {
namespace {

void add_http(const CounterSink& add, const gateway::HttpCounters& http) {
  add(http.accepted, {"gateway.accepted", "Connections accepted by the gateway."});
  add(http.refused, {"gateway.accepts_refused", "Gateway connections refused at the limit.",
                     warns("limit", "connections to the gateway were refused",
                           "Raise --limit-connections, or the limit on open files.")});
  add(http.requests, {"gateway.requests", "HTTP requests to the gateway."});
  add(http.malformed, {"gateway.malformed", "Malformed or oversized gateway requests."});
  add(http.shed, {"gateway.shed", "Gateway requests refused for lack of memory.",
                  warns("limit", "requests to the gateway were refused for lack of memory",
                        "Raise --limit-requests-arriving.")});
  add(http.timed_out, {"gateway.timed_out", "Gateway connections that timed out."});
  add(http.hung_up, {"gateway.hung_up", "Clients that disconnected before their response."});
}

void add_actions(const CounterSink& add, const gateway::Statistics& statistics) {
  std::uint64_t calls = 0, failures = 0;
  for (std::size_t action = 0; action < gateway::action_names.size(); ++action) {
    calls += statistics.of(action).calls;
    failures += statistics.of(action).failures;
  }
  add(calls, {"gateway.calls", "Calls of all actions."});
  add(failures, {"gateway.calls_failed", "Calls of all actions that failed."});
}

void add_queues(const CounterSink& add, const node::QueueService::Counters& queues) {
  add(queues.host.commands, {"queue.commands", "Commands applied to the store."});
  add(queues.machine.retries,
      {"queue.commands_repeated", "Repeated commands that were recognized."});
  add(queues.host.batches, {"queue.batches", "Batches of commands applied to the store."});
  add(queues.log_ends_discarded,
      {"queue.log_ends_discarded", "Incomplete ends of the embedded log that a start discarded.",
       warns("loss", "the start discarded an incomplete record at the end of the embedded log",
             "This is harmless after a crash during a write; otherwise check the disk. The"
             " daemon's log has the file and the offset.")});
  add(queues.host.refused + queues.refused,
      {"queue.refused", "Actions refused because the store was busy or unavailable."});
  add(queues.host.discards.expired,
      {"queue.expired", "Messages discarded at the end of their retention period.",
       warns("loss", "messages were discarded at the end of their queue's retention",
             "The log names the queue. Add receivers, or raise its MessageRetentionPeriod.")});
  add(queues.host.discards.moves_dropped,
      {"queue.moves_dropped", "Moving messages discarded because both queues were deleted.",
       warns("loss", "moving messages were discarded, because both of their queues were deleted",
             "Delete a queue only after its moves have finished.")});
  add(queues.machine.in_flight_limited,
      {"queue.in_flight_limited", "Receives that found a queue at its in-flight limit.",
       warns("limit", "receives found a queue at its limit of messages in flight",
             "Delete messages after processing them, or raise --sqs-in-flight or "
             "--sqs-in-flight-fifo.")});
  add(queues.machine.redeliveries_limited,
      {"queue.redeliveries_limited", "Receives that got only redeliveries because too many wait.",
       warns("limit", "a queue held back new messages, because too many await redelivery",
             "Repair the receivers, or give the queue a RedrivePolicy.")});
  add(queues.refused, {"queue.overloaded", "Actions refused at --limit-requests-waiting.",
                       warns("limit", "calls were refused, because too many waited for the store",
                             remedies::waiting)});
  add(queues.machine.waiters_refused,
      {"queue.receives_not_waited", "Long polls answered at once because of the limit.",
       warns("limit", "long polls were answered at once", "Raise --limit-receives-waiting.")});
  add(queues.clock_steps,
      {"queue.clock_steps", "Times that the storage's clock stepped forward by more than 2 s.",
       warns("clock", "the system clock was set forward, and the storage has followed it",
             "Earlier messages keep their timestamps and their full retention. Synchronise the "
             "clock before the daemon starts.")});
  add(queues.host.restarts, {"queue.recoveries", "Restarts of the store after an error."});
}

void add_bridges(const CounterSink& add, const BridgeCounts& bridges) {
  add(bridges.sent, {"bridge.sent", "Messages that bridges stored, or published to a group."});
  add(bridges.duplicates, {"bridge.duplicates", "Duplicate messages that bridges skipped."});
  add(bridges.late,
      {"bridge.late", "Messages skipped as too old to check for duplicates.",
       warns("loss", "bridges skipped messages that were too old to check for duplicates",
             "Bridge from a durable group. See `canopy bridge list`.")});
  add(bridges.unseen,
      {"bridge.unseen", "Gaps in publishers' sequence numbers, which need not be losses."});
  add(bridges.lost,
      {"bridge.lost", "Group messages that bridges missed.",
       warns("loss", "bridges missed messages of their groups",
             "Bridge from a durable group with enough retention. See `canopy bridge list`.")});
  add(bridges.refused,
      {"bridge.refused",
       "Messages that were too large for a bridge's group, and stayed in the queue."});
  add(bridges.encoded, {"bridge.encoded", "Messages that bridges stored as Base64."});
  add(bridges.headers_left_out,
      {"bridge.headers_left_out", "Headers that could not become message attributes.",
       warns("limit", "bridges left out headers that cannot be message attributes",
             "Send fewer headers, with names that SQS allows, or raise --sqs-attributes.")});
}

}  // namespace

std::vector<Counter> GatewayCore::counters() const {
  std::vector<Counter> all;
  const CounterSink add = counter_sink(all);
  add_http(add, server_->counters());
  if (const auto expiry = server_->certificate_expiry())
    add(expiry, {"gateway.certificate_expiry", "When --gateway-certificate expires.",
                 as_gauge("gateway_certificate_expiry_timestamp_seconds")});
  add_actions(add, server_->statistics());
  add(server_->shared().refusals.count(),
      {"gateway.refused", "Gateway requests refused, such as for a signature or policy."});
  add_queues(add, queues_->queue_counters());
  for (const Counter& counter : queues_->storage_counters()) all.push_back(counter);
  add_bridges(add, bridges()->counted());
  topics_->add_counters(add);
  return all;
}

}  // namespace canopy::detail
