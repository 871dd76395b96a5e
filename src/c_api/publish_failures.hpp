// Decides which flush reports a failed publish, and logs those that none reports.
//
// A batch gets its own failures and no others. Any other publisher that flushes also gets its own.
// The failures of one that has ended, or of a thread that has never flushed, are counted for the
// node, and a flush reports by how much that count has grown since its caller last looked. A flush
// that follows no publish of its caller also reports whatever no flush has reported.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include "c_api/call.hpp"

namespace canopy::c_api {

struct FailureCount {
  void add(const FailureCount& more);
  CallError error() const;
  // Stores the count unless `place` is null, and throws the error if there is one.
  void report(std::uint64_t* place) const;

  std::uint64_t count = 0;
  // Of the first failure.
  int code = CANOPY_OK;
  std::string text = {};
  Deadline::Clock::time_point time = Deadline::Clock::now();
};

// The messages that a client's publisher has sent since it last finished a job. Each of them owns
// this until it has its outcome, so the destructor tells the observers how all have ended.
struct JobResults {
  JobResults() = default;
  JobResults(const JobResults&) = delete;
  JobResults& operator=(const JobResults&) = delete;
  ~JobResults() {
    for (const auto& observer : observers) observer(failure);
  }

  std::optional<CallError> failure;  // unless their publisher's flush has reported it
  std::vector<std::function<void(const std::optional<CallError>&)>> observers;
};

// A thread that uses a node, or a handle of canopy_publisher_open() or canopy_batch_open().
struct Publisher {
  enum class State : std::uint8_t {
    relies_on_others,  // a thread that has never flushed
    flushes,
    ended,
  };

  // Whether the flushes of others wait for its messages, and report their failures.
  bool counts_for_node() const noexcept { return !is_batch && state != State::flushes; }

  std::atomic<State> state = State::relies_on_others;
  std::atomic<bool> has_published = false;  // since its last flush
  bool is_batch = false;
  // PublishFailures guards these.
  std::uint64_t node_failures_seen = 0;
  FailureCount own;         // since its last flush, unless they have been counted for the node
  FailureCount unreported;  // those of `own` that no flush has reported
  FailureCount unlogged;    // and that are not in the log either
  std::shared_ptr<JobResults> results;
};

// Ends the publisher when it is destroyed, although its messages may still be in flight.
class PublisherOwner {
 public:
  explicit PublisherOwner(std::shared_ptr<Publisher> owned) : publisher(std::move(owned)) {}
  ~PublisherOwner() { publisher->state = Publisher::State::ended; }
  PublisherOwner(const PublisherOwner&) = delete;
  PublisherOwner& operator=(const PublisherOwner&) = delete;

  const std::shared_ptr<Publisher> publisher;
};

// Thread-safe. It keeps an entry for each live publisher that has failures, and merges those of the
// ended ones four times a second.
class PublishFailures {
 public:
  explicit PublishFailures(boost::asio::io_context& context) : timer_(context) {}

  std::shared_ptr<Publisher> new_publisher();
  // Those to which the publisher's next message belongs.
  std::shared_ptr<JobResults> open_results(Publisher& publisher);
  // Null if it has published nothing since the last call.
  std::shared_ptr<JobResults> take_results(Publisher& publisher);

  // `results` may be null.
  void add(const std::shared_ptr<Publisher>& publisher, const CallError& error,
           JobResults* results);
  FailureCount collect(Publisher& flusher);
  // Only those that other flushes have counted for the node.
  FailureCount collect_repeated(Publisher& flusher);
  // Collects all failures that no flush has reported, and stops logging.
  FailureCount close(Publisher& closer);

 private:
  FailureCount take_node_failures(Publisher& flusher) const;
  void schedule_log();
  void log_overdue();

  std::mutex mutex_;
  std::vector<std::shared_ptr<Publisher>> failed_;  // those whose `own` count is not 0
  FailureCount of_node_;                            // all so far, with the text of the latest ones
  boost::asio::steady_timer timer_;
  bool is_scheduled_ = false;
  bool is_closed_ = false;
};

}  // namespace canopy::c_api
