// Decides from TCP's state when a new connection would recover sooner than the existing one.
//
// TCP doubles its wait after each unanswered attempt, so a connection can stay unused for as long
// again as an outage has lasted. Replacing it loses the frames in its socket, so that needs both:
//
// - The peer's host has sent nothing for longer than one such wait. The host of a paused process
//   still acknowledges, and the waits grow with the round trip of a slow or distant path.
// - TCP's waits have grown to seconds. It recovers from shorter outages by itself.
//
// A plain value without I/O.
#pragma once

#include <algorithm>
#include <chrono>

#include "base/time.hpp"
#include "node/links/tcp_state.hpp"

namespace canopy::net {

class OutageDetector {
 public:
  enum class State {
    answering,
    retrying,    // TCP has had a timeout
    silent,      // and nothing has arrived for a long time
    backed_off,  // and TCP's next attempt may be seconds away
  };

  // Only an acknowledgement ends the silence, as the peer's own packets do not shorten TCP's wait.
  State update(const PathState& path) noexcept {
    using namespace std::chrono_literals;
    // An acknowledgement of data from before the outage need not make TCP send the rest.
    if (state_ == State::backed_off && path.waited >= 250ms + 2 * path.shortest_round_trip)
      return state_;
    const Duration silence = std::min(path.acknowledgement_silence, path.data_silence);
    const bool is_silent =
        state_ >= State::silent || silence >= std::max<Duration>(2s, path.timeout * 5 / 4);
    if (path.timeouts == 0)
      state_ = State::answering;
    else if (path.timeouts == 1 || !is_silent)  // an idle connection is silent anyway
      state_ = State::retrying;
    else if (path.timeouts < (path.timeout >= 2500ms ? 3U : 4U))
      state_ = State::silent;
    else
      state_ = State::backed_off;
    return state_;
  }

  State state() const noexcept { return state_; }

 private:
  State state_ = State::answering;
};

}  // namespace canopy::net
