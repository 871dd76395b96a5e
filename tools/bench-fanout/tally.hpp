// Counts and verifies what one subscriber receives, or passes it on as lines.
//
// Thread-safe, provided that record() is not called concurrently for the same publisher, or at
// all if it passes lines on. In a throughput run it takes no lock and rarely reads the clock, so it
// adds little to a delivery.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench-fanout/line_pipe.hpp"
#include "bench-fanout/settings.hpp"

namespace canopy::fanout {

class Tally {
 public:
  explicit Tally(const Settings& settings)
      : message_bytes_(settings.message_bytes),
        timed_(settings.rate != 0),
        streams_(settings.publishers),
        output_(settings.lines) {}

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

  // Whether a probe has arrived from every publisher.
  bool connected() const;

  // Blocks until `expected` distinct messages have arrived or none has for four seconds.
  void wait_for(std::uint64_t expected);

  std::string to_json();

 private:
  struct Stream {
    std::vector<bool> seen;
    std::uint64_t highest = 0;
    std::atomic<std::uint64_t> received = 0;
    std::atomic<bool> probed = false;
  };

  std::uint64_t received() const;

  const std::size_t message_bytes_;
  const bool timed_;
  std::vector<Stream> streams_;
  std::optional<LineOutput> output_;
  std::atomic<std::uint64_t> duplicates_ = 0;
  std::atomic<std::uint64_t> reordered_ = 0;
  std::atomic<std::uint64_t> malformed_ = 0;
  std::atomic<std::uint64_t> end_ns_ = 0;
  std::mutex mutex_;
  std::condition_variable stream_ended_;
  std::vector<std::uint64_t> latencies_ns_;  // guarded by mutex_
};

}  // namespace canopy::fanout
