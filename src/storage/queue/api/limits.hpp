// Limits of the queue service. The defaults are Amazon's; the later ones are our
// own bounds on memory. Plain values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include <canopy/queue_limits.hpp>

namespace canopy::queue {

// Milliseconds since 1970, or a span of them: what commands and the store hold.
using Millis = std::int64_t;

inline constexpr Millis second_ms = 1000;

struct Range {
  std::int64_t min = 0;
  std::int64_t max = 0;
  std::int64_t usual = 0;  // when it is not given

  bool contains(std::int64_t value) const noexcept { return value >= min && value <= max; }
};

// The configurable limits, the ranges that follow from them, and the fixed limits.
struct Limits : QueueLimits {
  Range maximum_message_size() const {
    return capped(1'024, static_cast<std::int64_t>(message_bytes_max), 1'048'576);
  }
  Range visibility_timeout_s() const { return capped(0, visibility_timeout_max.count(), 30); }
  Range delay_s() const { return capped(0, delay_max.count(), 0); }
  Range retention_s() const {
    return capped(retention_min.count(), retention_max.count(), 345'600);
  }
  Range wait_s() const { return capped(0, wait_max.count(), 0); }
  Range kms_reuse_s() const { return {60, 86'400, 300}; }
  Millis deduplication_ms() const { return deduplication.count() * second_ms; }
  Millis purge_interval_ms() const { return purge_interval.count() * second_ms; }
  Millis deleted_recently_ms() const { return deleted_recently.count() * second_ms; }

  // A configured maximum also lowers the minimum and the default.
  static Range capped(std::int64_t min, std::int64_t max, std::int64_t usual) {
    return {std::min(min, max), max, std::min(std::max(usual, min), max)};
  }

  Range receives_before_dead{1, 1'000, 10};
  std::size_t queue_name_max = 80;
  std::size_t group_id_max = 128;  // also of deduplication and attempt ids
  std::size_t attribute_name_max = 256;
  std::size_t tag_key_max = 128;
  std::size_t tag_value_max = 256;
  std::size_t permission_statements_max = 20;
  std::size_t permission_actions_max = 7;
  std::size_t redrive_sources_max = 10;  // of a RedriveAllowPolicy
  std::int64_t moves_per_second_max = 500;
  std::int64_t moves_per_second_usual = 2'000;  // of a task that names no rate
  std::uint32_t list_max = 1'000;
  // A change of the deduplication scope takes effect this much later.
  Millis scope_change_ms = 60 * second_ms;
  Millis attempt_ms = 300 * second_ms;

  std::size_t bridges_max = 64;
  // Publishers whose multicasts a bridge remembers: the last of them, and up to as
  // many again.
  std::size_t bridge_publishers_max = 8'192;

  // Of the messages that one command moves between queues, or that pass it by the last one: a
  // record of the log holds as much.
  std::size_t move_bytes_max = 4'194'304;
  std::size_t waiters_max = 65'536;
  std::size_t queues_loaded_max = 16'384;
  std::size_t load_bytes_max = std::size_t{1} << 30;  // read to count a queue's delayed messages
  std::size_t firsts_max = 10'000;         // FIFO groups whose first message is remembered
  std::size_t lanes_max = 200'000;         // message groups of a standard queue kept in memory
  std::size_t lanes_read_ahead_max = 256;  // those whose messages are read ahead
  std::int64_t peek_max = 1'000;           // messages of a look at a queue
  std::size_t peek_bytes_max = 8'388'608;  // it ends with the message that passes this,
  std::size_t peek_steps_max = 50'000;     // or when it has passed so many, hidden ones too
  std::size_t ready_max = 128;             // messages of a queue read ahead
  std::size_t ready_bytes_max = 128 * 1'024;
  // While this many messages of a standard queue wait for redelivery, it delivers no new ones.
  std::size_t redeliveries_max = 500'000;
  // A migration passes this many received messages in its last step, and more through the store.
  std::size_t handover_flights_max = 150'000;

  std::size_t queue_attribute_bytes_max = 4'096;  // of attributes without a limit of their own
  std::size_t arn_bytes_max = 2'048;              // also of a KMS key id
  std::size_t trace_header_bytes_max = 4'096;
  // Set when anonymous requests are accepted: see authorization.hpp.
  bool relaxed_policies = false;
  // Whether queues and topics may claim server-side encryption, which is up to the disk.
  bool accepts_encryption = true;
  // Whether topics accept protocols and policies that have no effect, as an emulator does.
  bool accepts_inert_settings = true;
};

}  // namespace canopy::queue
