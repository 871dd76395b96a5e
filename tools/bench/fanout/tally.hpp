// Counts and verifies what one subscriber receives, or passes it on as lines.
//
// Thread-safe, provided that record() is not called concurrently. In a throughput run it takes no
// lock and rarely reads the clock, so it adds little to a delivery.
#pragma once

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/fanout/line_pipe.hpp"
#include "bench/fanout/settings.hpp"

namespace canopy::fanout {

class Tally {
 public:
  explicit Tally(const Settings& settings)
      : message_bytes_(settings.message_bytes),
        timed_(settings.rate != 0),
        streams_(settings.publishers),
        output_(settings.lines) {
    for (Stream& stream : streams_) stream.highest.resize(settings.order_lanes);
  }

  // `start` holds at least the header of a message of `size` bytes.
  void record(std::string_view start, std::size_t size);

  void record(std::string_view message) {
    if (output_) return output_->add(message);
    record(message, message.size());
  }

  // Lines need whole messages, and a flush after each batch of them.
  bool passes_lines() const { return output_.has_value(); }
  void flush() {
    if (output_) output_->flush();
  }

  // Whether a probe of each publisher has arrived.
  bool connected() const {
    return std::ranges::all_of(streams_, [](const Stream& stream) { return stream.probed.load(); });
  }

  // Blocks until `expected` distinct messages have arrived or none has for four seconds.
  void wait_for(std::uint64_t expected);

  std::uint64_t received() const { return received_; }

  // A binary number in which bit N is set if message N of the first publisher has arrived. Call it
  // only after the last message.
  std::string sequences() const;

  std::string to_json();

 private:
  // The messages of one publisher.
  struct Stream {
    // Returns false for a duplicate.
    bool mark_seen(std::uint64_t sequence);

    // Messages that arrive in order take no memory, which would distort the process's peak.
    std::uint64_t in_order = 0;          // all lower sequences have arrived
    std::vector<bool> seen;              // the others
    std::vector<std::uint64_t> highest;  // per lane
    bool ended = false;                  // the last message has arrived
    std::atomic<bool> probed = false;
  };

  const std::size_t message_bytes_;
  const bool timed_;
  std::vector<Stream> streams_;
  std::optional<LineOutput> output_;
  std::atomic<std::uint64_t> received_ = 0;
  std::atomic<std::uint64_t> duplicates_ = 0;
  std::atomic<std::uint64_t> reordered_ = 0;
  std::atomic<std::uint64_t> malformed_ = 0;
  std::atomic<std::uint64_t> end_ns_ = 0;
  std::mutex mutex_;
  std::condition_variable stream_ended_;
  std::vector<std::uint64_t> latencies_ns_;  // guarded by mutex_
};

}  // namespace canopy::fanout
