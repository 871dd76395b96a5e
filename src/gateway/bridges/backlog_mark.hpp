// Remembers across a crash whether any bridge held messages that it had not stored yet.
//
// A daemon that has always been alone misses nothing while it is down, so its bridges report no
// loss after a restart. This mark tells them when they must. It is the file DIR/bridge-backlog,
// which holds a flag and the kernel's boot id, and which a clean stop removes. Changes of the flag
// are not synced, so a file from an earlier boot counts as set. Thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <string>

namespace canopy::detail {

class BacklogMark {
 public:
  // Keeps the mark set from its activation until its destruction.
  class Hold {
   public:
    explicit Hold(std::shared_ptr<BacklogMark> mark) : mark_(std::move(mark)) {}
    ~Hold();
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

    void activate();

   private:
    const std::shared_ptr<BacklogMark> mark_;
    bool is_active_ = false;  // guarded by the mark's mutex
  };

  // Without a directory nothing is known about the previous run, so was_set() is true.
  explicit BacklogMark(std::string directory);
  ~BacklogMark();
  BacklogMark(const BacklogMark&) = delete;
  BacklogMark& operator=(const BacklogMark&) = delete;

  // Whether the previous run may have ended with a backlog.
  bool was_set() const noexcept { return was_set_; }

  // Leaves the mark set for the next run, because this one has dropped a backlog.
  void keep_set();
  // Call it once the bridges have stopped. Removes the file unless the mark is set.
  void finish();

 private:
  void write_flag(bool is_set);

  const std::string directory_;
  bool was_set_ = true;

  std::mutex mutex_;
  int file_ = -1;
  std::size_t holds_ = 0;
  bool is_set_ = true;
};

}  // namespace canopy::detail
