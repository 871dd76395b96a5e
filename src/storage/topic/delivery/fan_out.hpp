// A topic's job queue and its worker. A publish stores one job. The worker reads jobs in order and
// fans them out in rounds, one round at a time. Jobs are erased only after their round, so a round
// that a crash interrupts is repeated; FIFO queues discard the repeats by their deduplication ids.
#pragma once

#include <list>
#include <map>
#include <memory>

#include "storage/topic/delivery/round.hpp"

namespace canopy::topic {

class FanOut {
 public:
  FanOut(Topic& topic, Outboxes& outboxes);

  void restore(const queue::Record& job);
  // Reads jobs, if some are waiting and the worker has room for them.
  void poll();

  std::uint64_t jobs() const noexcept { return jobs_; }
  bool full() const;

  // Gives the message its id, number and time, and adds its job to the journal.
  void add(Message& message);
  // Commits the journal, and then starts on the new jobs.
  void commit();

  // Calls `then` once the current jobs are done, or after 5 s.
  void after_current_jobs(Task then);

 private:
  struct Batch {
    std::unique_ptr<Round> round;
    std::vector<std::string> keys;
    std::size_t bytes = 0;
    Slot slot;
  };

  void read(const Slot& slot);
  void accept(queue::Records& read, const Slot& slot);
  void finish_round();
  void release_waiters(std::uint64_t through);

  Topic& topic_;
  Outboxes& outboxes_;
  std::uint64_t jobs_ = 0;
  Share bytes_;
  // The numbers of the last jobs that were added, committed and read.
  std::uint64_t added_ = 0;
  std::uint64_t committed_ = 0;
  std::uint64_t read_ = 0;
  bool reading_ = false;
  std::list<Batch> batches_;  // the running one and the next
  std::multimap<std::uint64_t, Task> waiters_;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
