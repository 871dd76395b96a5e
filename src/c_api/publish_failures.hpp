// Decides which flush reports a failed publish, and logs those that none reports.
//
// A publisher always learns of its own failures. Another one's flush also reports them, once, if
// their publisher is not expected to flush, or if the flusher has published nothing itself.
//
// A helper is a thread that has ended or has never flushed. It may have published for any other
// publisher, so each of those that existed when a flush reported its failure learns of it once.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/time.hpp"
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

// A thread that uses a node, or a handle of canopy_publisher_open().
struct Publisher {
  enum class State : std::uint8_t {
    relies_on_others,  // a thread that has never flushed
    flushes,
    ended,
  };

  std::atomic<State> state = State::relies_on_others;
  std::atomic<bool> has_published = false;  // since its last flush
  bool is_thread = true;
  // PublishFailures guards these.
  std::optional<MonoTime> flushed_at;  // a handle begins with the time of its opening
  FailureCount own;                    // since its last flush
  FailureCount unreported;             // by any flush
  FailureCount unlogged;               // and unreported
  std::shared_ptr<JobResults> results;
};

// Ends the publisher when it is destroyed, although its messages may still be in flight.
class PublisherOwner {
 public:
  PublisherOwner() = default;
  ~PublisherOwner() { publisher->state = Publisher::State::ended; }
  PublisherOwner(const PublisherOwner&) = delete;
  PublisherOwner& operator=(const PublisherOwner&) = delete;

  const std::shared_ptr<Publisher> publisher = std::make_shared<Publisher>();
};

// Thread-safe. It keeps an entry for each live publisher that has failures, and merges those of the
// ended ones four times a second.
class PublishFailures {
 public:
  explicit PublishFailures(boost::asio::io_context& context) : timer_(context) {}

  // Those to which the publisher's next message belongs.
  std::shared_ptr<JobResults> open_results(Publisher& publisher);
  // Null if it has published nothing since the last call.
  std::shared_ptr<JobResults> take_results(Publisher& publisher);

  // `results` may be null.
  void add(const std::shared_ptr<Publisher>& publisher, const CallError& error,
           JobResults* results);
  // `mark` is that of canopy_flush(), or 0. Flushes that share one count a failure once.
  FailureCount collect(Publisher& flusher, std::uint64_t mark);
  // Only the helpers' failures that collect() would repeat.
  FailureCount collect_repeated(Publisher& flusher);
  // Collects all failures that no flush has reported, and stops logging.
  FailureCount close(Publisher& closer);

 private:
  struct HelperFailure {
    FailureCount failures;
    std::weak_ptr<Publisher> helper;
    MonoTime reported_at;    // for the first time
    std::uint64_t mark = 0;  // of the latest flush that has reported it
  };

  FailureCount take_reported(Publisher& flusher, std::uint64_t mark);
  FailureCount take_unreported(Publisher& flusher, std::uint64_t mark);
  void schedule_log();
  void log_overdue();

  std::mutex mutex_;
  std::vector<std::shared_ptr<Publisher>> failed_;  // those with unreported failures
  std::deque<HelperFailure> reported_;              // oldest first
  boost::asio::steady_timer timer_;
  bool is_scheduled_ = false;
  bool is_closed_ = false;
};

}  // namespace canopy::c_api
