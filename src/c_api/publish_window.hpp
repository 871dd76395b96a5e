// Counts a node's unacknowledged publishes. Thread-safe.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>

#include "c_api/operation.hpp"
#include "c_api/publish_failures.hpp"

namespace canopy::c_api {

class PublishWindow {
 public:
  struct Ticket {
    std::uint64_t round = 0;  // a flush ends one
    std::size_t bytes = 0;
    const Publisher* publisher = nullptr;  // it must outlive the ticket
  };

  explicit PublishWindow(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Waits for room. Returns nothing at the timeout, and throws once it is closed.
  std::optional<Ticket> enter(std::size_t bytes, int timeout_ms, const Publisher& publisher);
  // For a caller who waits for the message itself, and so needs no limit.
  Ticket enter_at_once();
  void leave(const Ticket& ticket);
  // Returns 0 once all earlier messages have left, and else the number in the window. `mark` is
  // that of canopy_flush(). With a `flusher`, it skips the messages that another caller waits for.
  std::size_t flush(const Deadline& deadline, std::uint64_t* mark,
                    const Publisher* flusher = nullptr);
  // The same for a call, which ends successfully when these messages have left.
  void flush(const std::shared_ptr<OperationWith<>>& call, const Publisher* flusher);
  // Ends the call when enter() is worth another try.
  void await_room(const std::shared_ptr<OperationWith<>>& call);
  std::size_t size();
  void close();

 private:
  class Waiter;
  using Waiters = std::vector<std::shared_ptr<Waiter>>;
  using Key = std::pair<std::uint64_t, const Publisher*>;  // with a round
  struct Open {
    std::size_t messages = 0;
    Waiters flushes;
  };

  static void enlist(Waiters& waiters, std::shared_ptr<Waiter> waiter);
  static bool is_awaited(const Publisher* publisher, const Publisher* flusher);
  Ticket add(std::size_t bytes, const Publisher* publisher);

  const std::size_t bytes_max_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<Key, Open> rounds_;
  Waiters awaiting_room_;
  bool has_refused_ = false;  // a message, since the last time that room was announced
  std::uint64_t round_ = 1;
  std::size_t messages_ = 0;
  std::size_t bytes_ = 0;
  bool closed_ = false;
};

}  // namespace canopy::c_api
