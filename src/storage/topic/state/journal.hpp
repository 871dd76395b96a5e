// Reads and writes the records of one topic. Commits are atomic and are stored in order; those that
// arrive during a write share the next one.
//
// A topic changes its memory first and responds after the commit. After any storage error, memory
// and store may differ, so the journal stops, drops its callbacks and reports the failure. The
// owner then discards the topic and loads it again.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <vector>

#include "storage/topic/state/host.hpp"
#include "storage/topic/state/lifetime.hpp"

namespace canopy::topic {

class Journal {
 public:
  // `on_failure` may destroy the journal.
  Journal(Host& host, queue::QueueName queue, Task on_failure);

  // Numbers rise, also across restarts.
  std::uint64_t next_number() noexcept { return ++last_number_; }
  void restore_number(std::uint64_t last) noexcept { last_number_ = stored_number_ = last; }

  void put(std::string key, std::string value);
  void erase(std::string key);
  void erase_range(std::string first, std::string end);
  // Calls `then` once all changes so far are durable.
  void commit(Task then = {});
  // Like commit(), but also checks that this partition still holds the topic if nothing changed.
  void confirm(Task then);

  // Sees all commits that completed before this call. An exception in `done` counts as a failure.
  void read(queue::ReadRecords request, std::function<void(queue::Records&)> done);
  // Runs another action on the topic's hidden queue.
  void call(queue::Action action, std::function<void(queue::Result&)> done);

  void fail(queue::Error error);
  // The error for requests that the topic leaves unanswered. It outlives the journal.
  std::shared_ptr<const queue::Error> failure() const { return failure_; }

 private:
  struct Write {
    std::vector<queue::RecordChange> changes;
    std::size_t bytes = 0;
    std::vector<Task> waiting;
  };

  void write_next();

  Host& host_;
  const queue::QueueName queue_;
  std::uint64_t queue_number_ = 0;
  Task on_failure_;  // empty after a failure
  std::shared_ptr<queue::Error> failure_;
  std::uint64_t last_number_ = 0;
  std::uint64_t stored_number_ = 0;
  std::vector<queue::RecordChange> uncommitted_;
  std::list<Write> writes_;
  bool writing_ = false;  // the first of `writes_` is under way
  Lifetime lifetime_;
};

}  // namespace canopy::topic
