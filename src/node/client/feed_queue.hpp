// The queue of a client's subscription. It drops nothing, because the daemon sends only a window
// ahead. It counts what the subscriber takes, and says when the daemon should hear of that.
// Thread-safe.
#pragma once

#include <map>
#include <set>

#include "node/client/shared_queue.hpp"

namespace canopy::client {

class FeedQueue final : public node::SharedQueue {
 public:
  using NumberedJobs = std::map<std::uint64_t, Message>;  // from 1, in the order of taking

  // What finishes a job that the subscriber has taken.
  enum class Confirmation : std::uint8_t {
    by_receiving,  // asking for more
    singly,        // confirm() with its number
    in_order,      // confirm() with its number or a later one
  };

  // They run on any thread, and must not block or call back.
  struct Hooks {
    std::function<void(bool urgent)> progressed;
    std::function<void()> drain;
    // The subscriber has left these jobs in the queue.
    std::function<void(std::vector<Delivery>)> abandoned;
  };

  struct Progress {
    std::size_t freed_bytes = 0;  // since the last call
    std::uint64_t jobs_started = 0;
    std::uint64_t jobs_done = 0;
    std::set<std::uint64_t> unfinished = {};  // with Confirmation::singly
  };

  FeedQueue(boost::asio::any_io_executor executor, GroupName group, const JoinOptions& options,
            std::size_t window, Hooks hooks);

  void drain() override { hooks_.drain(); }

  // Call it before the run is queued. Its `bytes` are freed as it is taken.
  void charge(const Message& run, std::uint32_t count, std::size_t bytes);
  std::size_t charged_bytes() const noexcept { return charged_; }
  Progress take_progress();

  // Call it before any job is taken.
  void set_confirmation(Confirmation kind) noexcept { confirmation_ = kind; }
  Confirmation confirmation() const noexcept { return confirmation_; }
  void confirm(std::uint64_t number);
  // Call it before leave() with the unconfirmed jobs, of which the daemon may have no copies. The
  // client itself sends one with the number `changed_job` to the others, and its original is done.
  static constexpr std::uint64_t changed_job = 0;
  void abandon(NumberedJobs jobs);
  NumberedJobs take_abandoned();

  bool has_running_job();
  // Jobs that are finished from now on stay with the daemon until this hold is released.
  std::uint64_t hold_confirmations();
  void release_confirmations(std::uint64_t hold);
  // Whether no hold concerns the first `jobs_done` jobs that were finished.
  bool may_confirm(std::uint64_t jobs_done = UINT64_MAX);

  // Removes the jobs that the subscriber has not taken. Later ones are accepted.
  std::vector<Delivery> take_jobs();
  void drop_ended_requests();
  using SubscriptionState::count_lost;

 private:
  enum class Told : std::uint8_t { nothing, progress, urgently };

  struct Charge {
    std::uint32_t count = 0;
    std::size_t bytes = 0;
  };

  // Jobs and requests to one member may leave the queue out of turn, and have limits of their own.
  bool is_exclusive(const Message& run) const {
    return run.anycast || !options().queue_group.empty();
  }
  void on_asked_for_more() noexcept override;
  void on_taken(const Message& first, std::uint32_t count) noexcept override;
  void free_bytes(std::size_t bytes);
  void tell(Told level);

  const Hooks hooks_;
  const std::size_t urgent_bytes_;
  std::atomic<std::size_t> charged_ = 0;
  std::atomic<Confirmation> confirmation_ = Confirmation::by_receiving;
  // Guarded by lock().
  NumberedJobs abandoned_;
  std::multiset<std::uint64_t> holds_;  // jobs_done at the start of each
  Fifo<Charge> charges_;
  Progress progress_;
  Told told_ = Told::nothing;
};

}  // namespace canopy::client
