#include "files/host/close_batch.hpp"

#include <algorithm>
#include <span>
#include <sys/syscall.h>
#include <utility>

#include <unistd.h>

namespace canopy::files {
namespace {

// ThreadSanitizer does not see close_range, and would report races on the reused descriptors.
#ifdef __SANITIZE_THREAD__
constexpr bool closes_ranges = false;
#else
constexpr bool closes_ranges = true;
#endif

}  // namespace

void CloseBatch::add(int descriptor) {
  if (descriptor < 0) return;
  std::unique_lock lock(mutex_);
  descriptors_.at(size_++) = descriptor;
  if (size_ == size_max) close_all(std::move(lock));
}

void CloseBatch::flush() { close_all(std::unique_lock(mutex_)); }

void CloseBatch::close_all(std::unique_lock<std::mutex> lock) {
  std::array taken = descriptors_;
  const std::span all(taken.data(), std::exchange(size_, 0));
  lock.unlock();
  std::ranges::sort(all);
  for (std::size_t i = 0; i < all.size();) {
    const int first = all[i++];
    int last = first;
    while (i < all.size() && all[i] == last + 1) last = all[i++];
    if (closes_ranges && first != last && ::syscall(SYS_close_range, first, last, 0) == 0) continue;
    // Linux has had that call only since 5.9.
    for (int descriptor = first; descriptor <= last; ++descriptor) ::close(descriptor);
  }
}

}  // namespace canopy::files
