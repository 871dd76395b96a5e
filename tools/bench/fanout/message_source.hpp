// Generates a publisher's numbered messages for a fixed time or count, or reads them.
// Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "bench/fanout/line_pipe.hpp"
#include "bench/fanout/settings.hpp"

namespace canopy::fanout {

class MessageSource {
 public:
  // Unless `probes` is 0, the source yields only so many probe messages.
  MessageSource(const Settings& settings, std::size_t probes);
  ~MessageSource();
  MessageSource(const MessageSource&) = delete;
  MessageSource& operator=(const MessageSource&) = delete;

  // The view is valid until the next call. A paced source blocks until the message is due.
  std::string_view next();

  // A source that reads lines blocks until it has one, and invalidates the last view.
  bool done() { return input_ ? input_->at_end() : done_; }
  bool is_probe() const { return probe_; }
  bool paced() const { return timer_ >= 0; }
  std::uint64_t count() const { return count_; }

 private:
  std::optional<LineInput> input_;
  std::string message_;
  std::uint64_t deadline_ns_;
  const std::uint64_t count_max_;  // 0 if the deadline applies
  const bool probe_;
  std::uint64_t count_ = 0;
  std::uint64_t ticks_due_ = 0;
  int timer_ = -1;
  bool done_ = false;
};

}  // namespace canopy::fanout
