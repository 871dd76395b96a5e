// Counts a node's unacknowledged publishes. Thread-safe.
#pragma once

#include <condition_variable>
#include <list>
#include <map>
#include <mutex>

#include "c_api/operation.hpp"
#include "c_api/publish_failures.hpp"

namespace canopy::c_api {

class PublishWindow {
 public:
  // A batch waits only for its own messages, so each has a lane. Plain publishes share one.
  using Lane = std::uint64_t;
  using Round = std::pair<Lane, std::uint64_t>;  // each wait for a lane starts a new round
  struct Ticket {
    Round round;
    std::size_t bytes = 0;
  };

  explicit PublishWindow(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Waits for room. Returns nothing at the timeout, and throws once it is closed.
  std::optional<Ticket> enter(std::size_t bytes, int timeout_ms, const Publisher& publisher);
  // For a caller who waits for the message itself, and so needs no limit.
  Ticket enter_at_once();
  void leave(const Ticket& ticket);
  // Returns 0 once the earlier messages of the publisher's lane have left, and else the number in
  // the window. `mark` is that of canopy_flush().
  std::size_t flush(const Deadline& deadline, std::uint64_t* mark, const Publisher& publisher);
  // Calls `done` without a lock once those messages have left, if `owner` still exists.
  void after_earlier(const Publisher& publisher, std::weak_ptr<void> owner,
                     std::function<void()> done);
  // Likewise, when enter() is worth another try.
  void after_room(std::weak_ptr<void> owner, std::function<void()> done);
  std::size_t size();
  void close();
  // Like flush(), for all lanes.
  std::size_t drain(const Deadline& deadline);

 private:
  struct Waiter {
    std::weak_ptr<void> owner;
    std::function<void()> done;
  };
  using Waiters = std::list<Waiter>;
  struct Open {
    std::size_t messages = 0;
    Waiters waiters;  // for this round and the earlier ones of its lane
  };

  static void enlist(Waiters& waiters, Waiter waiter);
  Ticket add(std::size_t bytes, Lane lane);
  // The lane's last open round before `end`, or null.
  Open* open_before(const Round& end);

  const std::size_t bytes_max_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<Round, Open> rounds_;
  Waiters awaiting_room_;
  bool has_refused_ = false;  // a message, since the last time that room was announced
  std::uint64_t round_ = 1;
  std::size_t messages_ = 0;
  std::size_t bytes_ = 0;
  bool closed_ = false;
};

}  // namespace canopy::c_api
