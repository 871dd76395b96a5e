// What a gateway knows of the free space in one database. Statements report to it, and the space
// keeper turns that into an allowance for new messages. Thread-safe.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <limits>
#include <mutex>

#include "base/time.hpp"

namespace canopy::postgres {

class Room {
 public:
  static constexpr std::int64_t unlimited = std::numeric_limits<std::int64_t>::max();

  struct News {
    bool commits = false;
    bool shortage = false;
  };

  bool accepts_messages() const { return allowance_ > 0; }
  // Whether a write has failed for lack of space since the reserves were last complete.
  bool is_short() const { return is_short_; }

  void note_commit(std::size_t bytes);
  // Refuses messages until the next allowance.
  void note_shortage();

  // --- For the space keeper ---
  // Returns after `time_max`, the first shortage, much writing or interrupt().
  News wait(Duration time_max);
  void interrupt();
  // Has no effect after a shortage that wait() has not yet returned.
  void allow(std::int64_t bytes);

 private:
  std::atomic<std::int64_t> allowance_ = unlimited;
  std::atomic<bool> is_short_ = false;
  std::mutex mutex_;
  std::condition_variable woken_;
  News news_;
  std::size_t written_ = 0;  // since wait() returned
  bool is_urgent_ = false;
};

}  // namespace canopy::postgres
