// Counts the jobs of one subscription: a queue member's messages, and anycasts that want no reply.
// The daemon keeps each until it is confirmed, and can hand the rest to other members. The counts
// continue across reconnections, and the owner advances `started` and `done`. No I/O.
#pragma once

#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

struct WorkAccount {
  enum class State : std::uint8_t {
    own,       // no daemon has a copy of the work
    open,      // the daemon keeps what has not been confirmed
    recalled,  // and wants it back
    asked,     // for a hand-back, whose outcome is still to come
    returned,  // what had not been started is no longer this client's
  };

  bool shares = false;  // every message is work
  State state = State::own;
  std::uint64_t join = 0;     // the request
  std::uint64_t earlier = 0;  // received by earlier requests
  std::uint64_t received = 0;
  std::uint64_t started = 0;
  std::uint64_t done = 0;
  std::uint64_t claimed = 0;    // left out of the hand-back
  bool deleted = false;         // its group was, and the daemon counts what is left undone
  std::uint64_t passed_on = 0;  // these two are for the caller to report and reset
  std::uint64_t discarded = 0;

  // Call it for each answer to the Join as it arrives. Returns its number of jobs.
  std::uint32_t note(const control::Answer& answer);
  // No daemon will take the jobs back.
  void keep() noexcept {
    if (state != State::returned) state = State::own;
  }
  void disconnected() noexcept {
    deleted = false;
    keep();
  }

  // Adds the confirmation of `done`, if the daemon waits for one.
  void confirm(control::Progress& report) const;
  // Returns the report that hands back all but the first `count` jobs.
  control::Progress hand_back(std::uint64_t count, bool may_keep);
};

}  // namespace canopy::client
