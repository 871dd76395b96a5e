// Operations that gateways perform on a partition when queues are spread over several. Each
// travels as an ExtensionCall about one queue, and clients can send none of them. The comment of
// an operation names its result, if it has one. Some are logged: see archive.hpp for how these
// structs may change.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/codec/archive.hpp"
#include "storage/queue/api/actions.hpp"
#include "storage/queue/format/position.hpp"
#include "storage/store/key_value_store.hpp"

namespace canopy::queue {

struct PartitionId {
  std::string pool;
  std::uint32_t index = 0;
  friend auto operator<=>(const PartitionId&, const PartitionId&) = default;
};

// Where a queue lives. The generation grows with each move.
struct Home {
  PartitionId partition;
  std::uint64_t generation = 0;
};

namespace op {

inline constexpr std::string_view extension = "partition";

// --- Facts about queues in other partitions ---

// Result: the encoded Definition.
struct Describe {};
// Result: the encoded Definitions of this partition's queues that send dead letters to the queue.
struct DescribeSources {};
struct Learn {
  std::string definition;  // empty: the queue does not exist
};
struct LearnSources {
  std::vector<std::string> definitions;
};

// Result: NamePage, with the names after the call's queue, hidden ones included.
struct ListNames {};
struct NameInfo {
  QueueName name;
  std::uint64_t generation = 0;
  Millis created = 0;
};
struct NamePage {
  std::vector<NameInfo> names;
  bool more = false;
  bool has_arrivals = false;
  bool has_exports = false;
};

// Waits until the partition needs something from others. Result: Work.
struct Poll {};
struct StalledArrival {
  QueueName name;
  std::uint64_t session = 0;
  PartitionId source;
};
struct Work {
  std::vector<QueueName> export_targets;
  std::vector<QueueName> wanted_facts;
  std::vector<StalledArrival> arrivals;
};

// --- Dead letters and move tasks ---

// Result: the Import with the oldest messages that wait for the queue.
struct ReadExports {};
struct ExportedMessage {
  std::uint64_t sequence = 0;
  Buffer record;
};
struct Import {
  std::uint64_t sender = 0;  // identifies the exporting store
  std::vector<ExportedMessage> messages;
};
struct AcknowledgeExports {
  std::vector<std::uint64_t> sequences;
  bool undeliverable = false;  // the queue does not exist, so they return to their sources
};

// --- Shards ---

// Creates or updates a shard from the definition of the queue's first shard.
struct Mirror {
  std::string definition;
};

// --- Migration, at the source ---

// Result: the number of messages.
struct BeginCopy {
  std::uint64_t session = 0;
};
// Result: Copy.
struct ReadCopy {
  std::uint64_t session = 0;
};
// Holds back calls, and completes when all earlier ones are applied.
struct Freeze {
  std::uint64_t session = 0;
};
// The decision: replaces the queue by a redirect.
struct Commit {
  std::uint64_t session = 0;
  Home home;
};
// Aborts the session unless it has committed. Result: whether it has.
struct Resolve {
  std::uint64_t session = 0;
};

// --- Migration, at the target ---

struct BeginArrival {
  std::uint64_t session = 0;
  PartitionId source;
};
// What a frozen queue consists of, apart from the keys that were copied.
struct Handover {
  std::string definition;
  std::string counters;
  std::vector<store::Batch::Write> bridges;
  std::string flights;  // of a standard queue
  std::uint64_t term = 0;
  std::uint64_t receives = 0;
  std::uint64_t tasks = 0;
  Millis time = 0;
  std::uint64_t generation = 0;
};
struct Copy {
  std::uint64_t session = 0;
  std::vector<store::Batch::Write> writes;
  std::uint64_t messages = 0;  // scanned in this step
  bool caught_up = false;
  std::optional<Handover> handover;  // once the queue is frozen and everything is copied
};
struct EndArrival {
  std::uint64_t session = 0;
  bool committed = false;
};
// Makes the target ask the source for its decision now. It fails as not_executed until the arrival
// has ended. Result: whether the queue is there.
struct Conclude {
  std::uint64_t session = 0;
};

// --- Placement ---

// Leaves a redirect for a name without a queue. Result: its Home. Error: queue_name_exists.
struct Vacate {
  PartitionId target;
};
// Removes a redirect that leads to a removed pool.
struct Forget {
  std::uint64_t generation = 0;
};
// A sealed partition accepts no new queues.
struct Seal {
  bool sealed = false;
};

struct Any
    : TaggedUnion<Describe, DescribeSources, Learn, LearnSources, ListNames, Poll, ReadExports,
                  Import, AcknowledgeExports, Mirror, BeginCopy, ReadCopy, Freeze, Commit, Resolve,
                  BeginArrival, Copy, EndArrival, Vacate, Forget, Seal, Conclude> {
  using TaggedUnion::TaggedUnion;
};

Action call(const QueueName& queue, const Any& operation);
std::optional<Any> decode(const Buffer& body);

Outcome packed_reply(std::string bytes);
template <class T>
Outcome reply(const T& value) {
  return packed_reply(pack(value));
}

// Returns nothing if the call failed.
template <class T>
std::optional<T> result(const Outcome& outcome) {
  const auto* bodies = outcome ? get_if<ExtensionResult>(&*outcome) : nullptr;
  if (bodies == nullptr || bodies->bodies.size() != 1) return std::nullopt;
  return unpack<T>(bodies->bodies.front());
}

}  // namespace op

}  // namespace canopy::queue
