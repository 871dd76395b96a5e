// Generates a publisher's numbered messages for a fixed time. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "bench-fanout/settings.hpp"

namespace canopy::fanout {

class MessageSource {
 public:
  // With `probe`, the source yields a single probe message.
  MessageSource(const Settings& settings, bool probe);
  ~MessageSource();
  MessageSource(const MessageSource&) = delete;
  MessageSource& operator=(const MessageSource&) = delete;

  // The view is valid until the next call. A paced source blocks until the message is due.
  std::string_view next();

  bool done() const { return done_; }
  bool paced() const { return timer_ >= 0; }
  std::uint64_t count() const { return count_; }

 private:
  std::string message_;
  std::uint64_t deadline_ns_;
  std::uint64_t count_ = 0;
  std::uint64_t ticks_due_ = 0;
  int timer_ = -1;
  bool done_ = false;
};

}  // namespace canopy::fanout
