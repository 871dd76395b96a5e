// The actions of the queue service, as plain structs: what a gateway has read
// from a request, and what it writes into the answer. Names and meanings are
// those of the Amazon SQS API (2012-11-05); a field that was not given is an
// empty optional. Whatever needs no look at the queue (presence of parameters,
// their types, counts of a batch) is checked by who makes a request; everything
// else by queue::Machine.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <boost/system/result.hpp>

#include <canopy/bridge_counts.hpp>
#include <canopy/flow.hpp>

#include "base/buffer.hpp"
#include "base/id.hpp"
#include "base/tagged_union.hpp"
#include "storage/queue/api/error.hpp"

namespace canopy::queue {

// Twelve digits.
using AccountId = std::string;

// A queue by what its URL or ARN says.
struct QueueName {
  std::string region;
  AccountId account;
  std::string name;
  friend auto operator<=>(const QueueName&, const QueueName&) = default;
};

// A hidden queue holds the state of an extension. Its region is "EXTENSION/REGION", and it exists
// only for local callers.
inline bool is_hidden_region(std::string_view region) { return region.find('/') != region.npos; }
inline bool is_hidden(const QueueName& queue) { return is_hidden_region(queue.region); }

// Who calls. Permissions are checked against the queue's policy (authorization.hpp).
struct Caller {
  AccountId account;
  std::string principal;  // the access key's user, as SenderId shows it
  std::string source_ip = {};
  bool secure_transport = false;
  bool local = false;                // the control socket, a bridge or the daemon itself
  std::string source_arn = {};       // the topic that delivers a message; `account` is then empty
  bool creates_on_first_use = true;  // if the gateway that takes the call has that option

  static Caller local_root(const AccountId& id) { return {id, id, {}, true, true}; }
};

using Attributes = std::map<std::string, std::string>;
using Tags = std::map<std::string, std::string>;

// Of a message. `type` is the data type with its custom part, as "Number.int".
struct MessageAttribute {
  std::string type;
  bool binary = false;  // decides which of the two values it has
  std::string value;    // text, or bytes
  friend bool operator==(const MessageAttribute&, const MessageAttribute&) = default;
};
using MessageAttributes = std::map<std::string, MessageAttribute>;

// --- Queues ---

struct CreateQueue {
  QueueName queue;
  Attributes attributes;
  Tags tags;
};
struct CreateQueueResult {
  QueueName queue;
};

struct DeleteQueue {
  QueueName queue;
};

struct GetQueueUrl {
  QueueName queue;
};
struct GetQueueUrlResult {
  QueueName queue;
};

struct ListQueues {
  std::string region;
  AccountId account;
  std::string prefix;
  std::optional<std::uint32_t> results_max;  // 1 to 1,000
  std::string next_token;
  bool containing_messages_only = false;  // an addition of Comcast's CMB
  bool with_counts = false;               // for local callers
};
struct ListQueuesResult {
  std::vector<QueueName> queues;  // by name
  std::string next_token;         // empty: these were all
  // "VISIBLE IN_FLIGHT DELAYED" by name, for the queues that one partition can count alone.
  Attributes counts = {};
};

struct GetQueueAttributes {
  QueueName queue;
  std::vector<std::string> names;  // "All" for all
};
struct GetQueueAttributesResult {
  Attributes attributes;
};

struct SetQueueAttributes {
  QueueName queue;
  Attributes attributes;
};

struct PurgeQueue {
  QueueName queue;
};

struct TagQueue {
  QueueName queue;
  Tags tags;
};
struct UntagQueue {
  QueueName queue;
  std::vector<std::string> keys;
};
struct ListQueueTags {
  QueueName queue;
};
struct ListQueueTagsResult {
  Tags tags;
};

struct AddPermission {
  QueueName queue;
  std::string label;
  std::vector<AccountId> accounts;
  std::vector<std::string> actions;
};
struct RemovePermission {
  QueueName queue;
  std::string label;
};

// --- Messages ---

struct SendEntry {
  std::string id;  // of a batch entry; empty otherwise
  Buffer body;     // UTF-8
  MessageAttributes attributes;
  std::optional<std::string> trace_header;  // the system attribute AWSTraceHeader
  std::optional<std::int64_t> delay_seconds;
  std::optional<std::string> deduplication_id;
  std::optional<std::string> group_id;
  std::optional<std::string> trace_of_request = {};  // for want of a trace header
};
struct Sent {
  std::string id;
  std::string message_id;      // a UUID
  std::string body_md5;        // hexadecimal, as the others
  std::string attributes_md5;  // empty: no attributes
  std::string system_attributes_md5;
  std::string sequence_number;  // FIFO only
};

struct BatchFailure {
  std::string id;
  Error error;
};

struct SendMessage {
  QueueName queue;
  SendEntry entry;
};
struct SendMessageBatch {
  QueueName queue;
  std::vector<SendEntry> entries;
  bool dead_letters = false;  // of a topic; the queue's limit on size does not apply to them
};
struct SendMessageBatchResult {
  std::vector<Sent> successful;
  std::vector<BatchFailure> failed;
};

struct ReceiveMessage {
  QueueName queue;
  std::optional<std::int64_t> messages_max;        // 1 to 10; 1 by default
  std::optional<std::int64_t> visibility_timeout;  // seconds
  std::optional<std::int64_t> wait_time_seconds;
  std::optional<std::string> attempt_id;             // ReceiveRequestAttemptId
  std::vector<std::string> system_attribute_names;   // "All" for all
  std::vector<std::string> message_attribute_names;  // "All", ".*", "prefix.*"
  // Set between gateways: the answer ends with the message that reaches this size.
  std::optional<std::uint64_t> bytes_max = {};
  // A bridge's own calls are exempt from the limits on batches and times, and get redeliveries
  // first.
  bool for_bridge = false;
};
struct Message {
  std::string message_id;
  std::string receipt_handle;
  Buffer body;
  std::string body_md5;
  Attributes attributes;  // system attributes asked for
  MessageAttributes message_attributes;
  std::string attributes_md5;  // of those above; empty: none
};
struct ReceiveMessageResult {
  std::vector<Message> messages;
};

// An addition of Comcast's CMB: looks without receiving.
struct PeekMessage {
  QueueName queue;
  std::optional<std::int64_t> messages_max;
  bool show_invisible = false;  // those in flight, or behind one in their group, as well;
  bool show_delayed = false;    // which are which is in the attributes IsVisible, IsDelayed
  bool any_region = false;      // the URL named no region, so queue.region is only the first choice
};

struct DeleteEntry {
  std::string id;
  std::string receipt_handle;
};
struct DeleteMessage {
  QueueName queue;
  std::string receipt_handle;
};
struct DeleteMessageBatch {
  QueueName queue;
  std::vector<DeleteEntry> entries;
  bool for_bridge = false;  // see ReceiveMessage
};

struct VisibilityEntry {
  std::string id;
  std::string receipt_handle;
  std::optional<std::int64_t> visibility_timeout;  // seconds
};
struct ChangeMessageVisibility {
  QueueName queue;
  std::string receipt_handle;
  std::int64_t visibility_timeout = 0;
};
struct ChangeMessageVisibilityBatch {
  QueueName queue;
  std::vector<VisibilityEntry> entries;
  bool for_bridge = false;  // see ReceiveMessage
};

// Of DeleteMessageBatch and ChangeMessageVisibilityBatch.
struct BatchResult {
  std::vector<std::string> successful;
  std::vector<BatchFailure> failed;
};

// --- Dead letters ---

struct ListDeadLetterSourceQueues {
  QueueName queue;
  std::optional<std::uint32_t> results_max;
  std::string next_token;
};

struct StartMessageMoveTask {
  std::string source_arn;
  std::string destination_arn;  // empty: back to where each message came from
  std::optional<std::int64_t> messages_per_second_max;  // 1 to 500
};
struct StartMessageMoveTaskResult {
  std::string task_handle;
};

struct CancelMessageMoveTask {
  std::string task_handle;
};
struct CancelMessageMoveTaskResult {
  std::uint64_t moved = 0;
};

struct ListMessageMoveTasks {
  std::string source_arn;
  std::optional<std::uint32_t> results_max;  // 1 to 10; 1 by default
};
struct MessageMoveTask {
  std::string task_handle;  // only while it runs
  std::string status;       // RUNNING, COMPLETED, CANCELLING, CANCELLED, FAILED
  std::string source_arn;
  std::string destination_arn;
  std::optional<std::int64_t> messages_per_second_max;
  std::uint64_t moved = 0;
  std::optional<std::uint64_t> to_move;
  std::string failure_reason;
  std::int64_t started_ms = 0;  // since 1970
};
struct ListMessageMoveTasksResult {
  std::vector<MessageMoveTask> tasks;  // newest first
};

// --- Bridges: queues that subscribe to groups of the overlay. None of these is an
// action of Amazon's; they come from within the process alone. ---

struct BridgedGroup {
  std::string name;
  std::string creator;  // always filled in
  friend auto operator<=>(const BridgedGroup&, const BridgedGroup&) = default;
};
struct BridgeName {
  QueueName queue;
  BridgedGroup group;
  friend auto operator<=>(const BridgeName&, const BridgeName&) = default;
};

struct Bridge {
  BridgeName name;
  BridgeCounts counts;
  StreamPosition position = {};  // in its group, after the last event stored; zero if unknown
  std::string cursor = {};       // at that position, as in JoinOptions; not in the result of a send
};

// Again: changes nothing. The result is a Bridge.
struct AddBridge {
  BridgeName bridge;
  StreamPosition position = {};  // with which a new bridge is stored
  std::string cursor = {};
};
struct RemoveBridge {
  BridgeName bridge;
};
struct ListBridges {};
struct ListBridgesResult {
  std::vector<Bridge> bridges;  // in the order of their queues' creation, then by group
};

struct MulticastId {
  Id publisher;
  std::uint64_t incarnation = 0;
  std::uint64_t sequence = 0;
};
struct Multicast {
  MulticastId id;
  std::vector<std::pair<std::string, std::string>> headers;
  Buffer body;
  std::string shown_group = {};  // if it is not that of the bridge
  std::uint64_t position = 0;    // in the log of a durable group, or else 0
};
// Each becomes at most one message, whatever is asked again. The result is a
// Bridge, with these counted. An action that has nothing to store only reads the bridge.
struct SendMulticasts {
  BridgeName bridge;
  std::string shown_group;  // as people call it, for an attribute
  std::vector<Multicast> multicasts;
  std::uint64_t lost = 0;        // since the last time
  StreamPosition position = {};  // after these; zero leaves the stored one
  std::string cursor = {};       // at that position
  BridgeCounts counted = {};     // by a bridge into a group, since the last time
};

// --- Extensions: services that run beside the queues of a partition
// (storage/partition/partition.hpp). ---

struct ExtensionCall {
  std::string extension;
  QueueName queue;  // selects the partition; with an empty name, every partition is called
  Buffer body;
  bool creates = false;  // the call may create `queue`
};
struct ExtensionResult {
  std::vector<Buffer> bodies;  // one from each partition that was called
};

// A hidden queue has an ordered table of records. These actions are never forwarded. A nonzero
// `number` must be the queue's, which protects a queue that was deleted and created again.
struct Record {
  std::string key;
  std::string value;
};
struct RecordChange {
  std::string key;
  std::optional<std::string> value;  // without a value, the record is erased
  std::string end = {};              // if set, all records in [key, end) are erased
};
// Applies the changes atomically and in order, even while storage space is low.
struct WriteRecords {
  QueueName queue;
  std::uint64_t number = 0;
  std::vector<RecordChange> changes;
};
// Reads those of `keys` that exist, and then the records in [first, end) up to the limits.
struct ReadRecords {
  std::string first = {};
  std::string end = {};
  std::size_t count_max = 0;
  std::size_t bytes_max = 0;  // the record that exceeds this is the last one
  std::vector<std::string> keys = {};
  QueueName queue = {};
  std::uint64_t number = 0;
};
struct Records {
  std::vector<Record> records;
  std::string next;  // the first unread key of the range, if any
  std::uint64_t number = 0;
};
// The result is a ListQueuesResult. A page can be empty although more follow.
struct ListHiddenQueues {
  std::string next_token;
};

struct Done {};

struct Action
    : TaggedUnion<CreateQueue, DeleteQueue, GetQueueUrl, ListQueues, GetQueueAttributes,
                  SetQueueAttributes, PurgeQueue, TagQueue, UntagQueue, ListQueueTags,
                  AddPermission, RemovePermission, SendMessage, SendMessageBatch, ReceiveMessage,
                  PeekMessage, DeleteMessage, DeleteMessageBatch, ChangeMessageVisibility,
                  ChangeMessageVisibilityBatch, ListDeadLetterSourceQueues, StartMessageMoveTask,
                  CancelMessageMoveTask, ListMessageMoveTasks, AddBridge, RemoveBridge, ListBridges,
                  SendMulticasts, ExtensionCall, ReadRecords, WriteRecords, ListHiddenQueues> {
  using TaggedUnion::TaggedUnion;
};

struct Result
    : TaggedUnion<Done, CreateQueueResult, GetQueueUrlResult, ListQueuesResult,
                  GetQueueAttributesResult, ListQueueTagsResult, Sent, SendMessageBatchResult,
                  ReceiveMessageResult, BatchResult, StartMessageMoveTaskResult,
                  CancelMessageMoveTaskResult, ListMessageMoveTasksResult, Bridge,
                  ListBridgesResult, ExtensionResult, Records> {
  using TaggedUnion::TaggedUnion;
};

// An action that failed as a whole has no result.
using Outcome = boost::system::result<Result, Error>;

}  // namespace canopy::queue
