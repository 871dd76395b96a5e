// The stored traces of migrations: redirects for queues that have left, and arriving queues.
#pragma once

#include <optional>

#include "storage/queue/format/keys.hpp"
#include "storage/queue/format/partition_ops.hpp"
#include "storage/queue/format/transaction.hpp"

namespace canopy::queue {

struct RedirectRecord {
  Home home;
  std::uint64_t session = 0;
};

struct ArrivalRecord {
  std::uint64_t session = 0;
  PartitionId source;
  QueueNumber number = 0;  // under which its keys are stored
  Buffer handover;         // packed; empty while keys are being copied
};

template <class Record>
std::optional<Record> read_record(const Transaction& tx, const std::string& key) {
  auto bytes = tx.get(key);
  if (!bytes) return std::nullopt;
  auto record = unpack<Record>(buffer_from(*std::move(bytes)));
  if (!record) damaged("record of a partition");
  return record;
}

Error being_migrated();

// For a name without a queue: the error that sends the caller elsewhere or makes it wait.
std::optional<Error> relocation_error(const Transaction& tx, const QueueName& name);
// Why this partition does not accept a queue of this name.
std::optional<Error> creation_error(const Transaction& tx, const QueueName& name);

}  // namespace canopy::queue
