// Closes files that were only read, many with one system call. That saves an eighth of the time
// for reading a small file. Thread-safe: threads must share a batch for its numbers to be adjacent.
#pragma once

#include <array>
#include <mutex>

namespace canopy::files {

class CloseBatch {
 public:
  static constexpr std::size_t size_max = 32;

  CloseBatch() = default;
  ~CloseBatch() { flush(); }
  CloseBatch(const CloseBatch&) = delete;
  CloseBatch& operator=(const CloseBatch&) = delete;

  // Takes over the descriptor, unless it is negative.
  void add(int descriptor);
  void flush();

 private:
  void close_all(std::unique_lock<std::mutex> lock);

  std::mutex mutex_;
  std::array<int, size_max> descriptors_{};
  std::size_t size_ = 0;
};

}  // namespace canopy::files
