// The threads that pump busy links, and the rule that says which links are busy.
//
// A hand-over costs a wake-up in each direction, which pays only if it takes many bytes of copying
// and encryption from the protocol's thread. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/time.hpp"
#include "io/event_loop.hpp"
#include "node/links/options.hpp"

namespace canopy::net {

class IoThreads {
 public:
  // The thread with the fewest links. A new one starts only if all have some. The caller keeps the
  // pointer while it uses the thread. Null if there can be no thread.
  std::shared_ptr<node::EventLoop> choose(const IoThreadOptions& options);

 private:
  std::vector<std::shared_ptr<node::EventLoop>> loops_;
  bool has_warned_ = false;
};

// Measures one link's traffic, in both directions together. No I/O and no clock.
class LinkLoad {
 public:
  enum class Level : std::uint8_t { quiet, busy };

  Level level() const noexcept { return level_; }
  bool is_due(const IoThreadOptions& options, MonoTime now) const noexcept {
    return now >= since_ + options.period;
  }
  // `bytes` is the link's total.
  void update(const IoThreadOptions& options, std::uint64_t bytes, MonoTime now) noexcept;

 private:
  Level level_ = Level::quiet;
  std::uint64_t bytes_before_ = 0;
  MonoTime since_{};
};

}  // namespace canopy::net
