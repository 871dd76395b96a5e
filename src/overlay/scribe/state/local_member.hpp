// This node's own membership of one group, and what its subscribers ask of that group. A node that
// only forwards for the group has one too, in the state `absent`. No I/O. Not thread-safe.
#pragma once

#include <cstdint>

#include "base/assert.hpp"

namespace canopy::scribe {

class LocalMember {
 public:
  // The states follow each other in this order, and end() leads back from any of them.
  enum class State : std::uint8_t {
    absent,    // No subscriber is here, so `watches_members` does not matter.
    entering,  // The node has not been in the tree since the membership began, so it is owed
               // nothing.
    entered,   // It has been in the tree since then. It may be looking for a new parent now.
  };

  State state() const noexcept { return state_; }

  void begin(bool is_in_tree) noexcept {
    CANOPY_ASSERT(state_ == State::absent);
    state_ = is_in_tree ? State::entered : State::entering;
    is_full = false;
  }

  // The node has got a place in the tree. Returns whether it is the first of this membership.
  bool enter() noexcept {
    if (state_ != State::entering) return false;
    state_ = State::entered;
    return true;
  }

  void end() noexcept {
    state_ = State::absent;
    watches_members = false;
  }

  bool is_full = false;          // A subscriber has no room, and wants publishers to wait.
  bool drops = false;            // All subscribers have the flow policy `drop`.
  bool watches_members = false;  // A subscriber wants to know who joins and leaves.
  // The watchers have been told that this node joined, and not yet that it left. This outlasts
  // end(), until MemberCounts has reported the change.
  bool is_announced = false;

 private:
  State state_ = State::absent;
};

}  // namespace canopy::scribe
