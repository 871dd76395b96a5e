// The answers that `canopy join` has read ahead, and that wait for its command or its output.
//
// Beyond 256 KiB, or 4 MiB from a remote daemon, it asks the daemon to hold further events. It
// keeps reading, up to 32 MiB, so that recalls, losses and the end of the connection are seen at
// once. Work that the daemon can take back does not count, because it has a window of its own. Not
// thread-safe.
#pragma once

#include <deque>

#include "canopy/daemon/client.hpp"

namespace canopy::tools {

class Backlog {
 public:
  struct Entry {
    std::size_t member = 0;  // the caller's index
    control::AnswerEnvelope answer;
    bool returnable = false;  // it is work that the daemon can take back
    bool earlier = false;     // it came on an earlier connection
  };

  // The entry that is being handled.
  struct Current {
    std::optional<std::size_t> member = {};
    std::uint32_t messages = 0;  // that are not done
    bool returnable = false;
    bool earlier = false;
    bool returned = false;
  };

  explicit Backlog(Client& client) : client_(client) {}

  bool empty() const noexcept { return entries_.empty(); }
  const std::deque<Entry>& entries() const noexcept { return entries_; }
  void push(Entry entry);
  Entry pop();
  void erase_if(const std::function<bool(const Entry&)>& selects);
  // Other workers have this member's jobs now.
  void drop_returned(std::size_t member);

  Current& current() noexcept { return current_; }
  // Notices that overtake the entries.
  std::deque<Entry>& urgent() noexcept { return urgent_; }
  bool has_answers() const noexcept { return !empty() || !urgent_.empty(); }
  bool has_earlier() const { return current_.earlier || (!empty() && entries_.front().earlier); }

  // Daemons up to 0.4.0 cannot hold events. Reading then stops instead, unless an answer is
  // awaited.
  void set_daemon_can_hold(bool can) noexcept { daemon_can_hold_ = can; }
  void set_awaits_answer(bool awaits) noexcept { awaits_answer_ = awaits; }
  // Call it when the client has a new connection.
  void reconnected();

 private:
  void regulate();

  Client& client_;
  std::deque<Entry> entries_;
  std::deque<Entry> urgent_;
  Current current_;
  std::size_t bytes_ = 0;
  bool daemon_can_hold_ = false;
  bool awaits_answer_ = false;
  bool held_ = false;
  bool paused_ = false;
};

}  // namespace canopy::tools
