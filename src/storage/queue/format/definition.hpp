// A queue as it was created and changed, apart from its messages. Plain values.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/format/command.hpp"

namespace canopy::queue {

// What few queues need, mostly those that have migrated or have shards. Packed (archive.hpp).
struct ClusterTraits {
  std::uint64_t generation = 0;  // of its Home
  // Receipt handles keep the key and number of the queue's first partition.
  SecretKey handle_key{};
  QueueNumber handle_number = 0;  // 0: the queue has never migrated
  std::uint64_t term_offset = 0;  // added to the partition's term, modulo 2^64
  std::uint64_t shards = 0;       // the most that it has had
  std::uint64_t revision = 0;     // counts changes, so that shards ignore outdated ones
  Millis delay_changed = 0;  // of a FIFO queue with a delay; 0: with the last change of attributes
  friend bool operator==(const ClusterTraits&, const ClusterTraits&) = default;
};

struct Definition {
  QueueNumber number = 0;
  QueueName name;
  Millis created = 0;
  Millis modified = 0;
  Attributes attributes;  // those that were set
  Tags tags;
  Millis scope_changed = 0;  // when DeduplicationScope was, the last time; 0: never
  ClusterTraits cluster = {};

  bool fifo() const { return name.name.ends_with(".fifo"); }
  Millis delay_changed() const {
    return cluster.delay_changed != 0 ? cluster.delay_changed : modified;
  }
  // How many shards take new messages, and how many may hold messages.
  std::uint64_t write_shards() const;
  std::uint64_t read_shards() const;
  // The attribute NumberOfShards.
  std::uint64_t requested_shards() const;
};

std::string encode(const Definition& definition);
std::optional<Definition> decode_definition(std::string_view bytes);

}  // namespace canopy::queue
