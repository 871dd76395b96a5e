#include "node/client/feed_queue.hpp"

#include <mutex>

namespace canopy::client {
namespace {

// The daemon applies the limits.
JoinOptions unlimited(JoinOptions options) {
  options.queue_messages_max = options.queue_bytes_max = SIZE_MAX / 2;
  options.shared_room = nullptr;
  options.until.reset();
  return options;
}

}  // namespace

FeedQueue::FeedQueue(boost::asio::any_io_executor executor, GroupName group,
                     const JoinOptions& options, std::size_t window, Hooks hooks)
    : SharedQueue(std::move(executor), std::move(group), unlimited(options)),
      hooks_(std::move(hooks)),
      urgent_bytes_(window / 8) {
  on_hand_back([this](const auto&, Handback work) { hooks_.abandoned(std::move(work.runs)); });
}

void FeedQueue::on_asked_for_more() noexcept {
  if (confirmation_ != Confirmation::by_receiving) return;
  if (std::exchange(progress_.jobs_done, progress_.jobs_started) != progress_.jobs_started)
    tell(Told::urgently);
}

void FeedQueue::confirm(std::uint64_t number) {
  const std::lock_guard guard(*this);
  if (confirmation_ == Confirmation::in_order)
    progress_.jobs_done = number;
  else
    progress_.jobs_done += progress_.unfinished.erase(number);
  tell(Told::urgently);
}

void FeedQueue::abandon(NumberedJobs jobs) {
  const std::lock_guard guard(*this);
  abandoned_.merge(jobs);
}

FeedQueue::NumberedJobs FeedQueue::take_abandoned() {
  const std::lock_guard guard(*this);
  return std::exchange(abandoned_, {});
}

bool FeedQueue::has_running_job() {
  const std::lock_guard guard(*this);
  return progress_.jobs_done != progress_.jobs_started;
}

std::uint64_t FeedQueue::hold_confirmations() {
  const std::lock_guard guard(*this);
  return *holds_.insert(progress_.jobs_done);
}

void FeedQueue::release_confirmations(std::uint64_t hold) {
  const std::lock_guard guard(*this);
  holds_.erase(holds_.find(hold));
}

bool FeedQueue::may_confirm(std::uint64_t jobs_done) {
  const std::lock_guard guard(*this);
  return holds_.empty() || *holds_.begin() >= jobs_done;
}

void FeedQueue::charge(const Message& run, std::uint32_t count, std::size_t bytes) {
  const std::lock_guard guard(*this);
  if (is_exclusive(run)) return free_bytes(bytes);
  charges_.push({count, bytes});
  charged_ += bytes;
}

void FeedQueue::on_taken(const Message& first, std::uint32_t count) noexcept {
  if (is_exclusive(first)) {
    if (first.anycast && first.request) return;
    for (std::uint32_t i = 1; confirmation_ == Confirmation::singly && i <= count; ++i)
      progress_.unfinished.insert(progress_.jobs_started + i);
    progress_.jobs_started += count;
    return;
  }
  Charge& run = charges_.front();
  const std::size_t bytes = run.bytes * count / run.count;
  run.bytes -= bytes;
  run.count -= count;
  if (run.count == 0) charges_.pop();
  charged_ -= bytes;
  free_bytes(bytes);
}

void FeedQueue::free_bytes(std::size_t bytes) {
  progress_.freed_bytes += bytes;
  tell(progress_.freed_bytes >= urgent_bytes_ ? Told::urgently : Told::progress);
}

void FeedQueue::tell(Told level) {
  if (level <= told_) return;
  told_ = level;
  hooks_.progressed(level == Told::urgently);
}

FeedQueue::Progress FeedQueue::take_progress() {
  const std::lock_guard guard(*this);
  told_ = Told::nothing;
  return {std::exchange(progress_.freed_bytes, 0), progress_.jobs_started, progress_.jobs_done,
          progress_.unfinished};
}

std::vector<FeedQueue::Delivery> FeedQueue::take_jobs() {
  std::vector<Delivery> jobs = withdraw_work();
  unseal();
  return jobs;
}

void FeedQueue::drop_ended_requests() {
  const std::lock_guard guard(*this);
  deliverable();
}

}  // namespace canopy::client
