#include "storage/postgres/room.hpp"

#include <utility>

namespace canopy::postgres {

namespace {
// Fast senders could fill a small disk within one interval.
constexpr std::size_t unexamined_bytes_max = std::size_t{2} << 20;
}  // namespace

void Room::note_commit(std::size_t bytes) {
  const std::lock_guard lock(mutex_);
  news_.commits = true;
  if (allowance_ != unlimited) allowance_ -= static_cast<std::int64_t>(bytes);
  if ((written_ += bytes) >= unexamined_bytes_max) woken_.notify_one();
}

void Room::note_shortage() {
  const std::lock_guard lock(mutex_);
  is_urgent_ |= !is_short_.exchange(true);
  news_.shortage = true;
  allowance_ = 0;
  woken_.notify_one();
}

Room::News Room::wait(Duration time_max) {
  std::unique_lock lock(mutex_);
  woken_.wait_for(lock, time_max,
                  [this] { return is_urgent_ || written_ >= unexamined_bytes_max; });
  written_ = 0;
  is_urgent_ = false;
  return std::exchange(news_, {});
}

void Room::interrupt() {
  const std::lock_guard lock(mutex_);
  is_urgent_ = true;
  woken_.notify_one();
}

void Room::allow(std::int64_t bytes) {
  const std::lock_guard lock(mutex_);
  if (news_.shortage) return;
  is_short_ = bytes != unlimited;
  allowance_ = is_short_ ? bytes - static_cast<std::int64_t>(written_) : bytes;
}

}  // namespace canopy::postgres
