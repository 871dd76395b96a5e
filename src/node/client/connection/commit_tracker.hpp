// Decides when a consumer's position has to be sent. Only one commit is in flight, so an earlier
// position never overwrites a later one. No I/O.
#pragma once

#include <optional>
#include <utility>

#include <canopy/flow.hpp>

namespace canopy::client {

class CommitTracker {
 public:
  void move_to(const StreamPosition& position) {
    unsent_ |= std::exchange(position_, position) != position;
  }

  bool is_due() const noexcept { return unsent_ && !in_flight_; }
  bool is_in_flight() const noexcept { return in_flight_; }
  bool is_stored() const noexcept { return !unsent_ && !in_flight_; }

  // Returns the position to send. A commit must be due.
  StreamPosition begin() {
    unsent_ = false;
    in_flight_ = true;
    return position_.value();
  }
  void succeeded() noexcept { in_flight_ = false; }
  // The commit in flight, if any, was refused or has lost its connection.
  void failed() noexcept { unsent_ |= std::exchange(in_flight_, false); }

 private:
  std::optional<StreamPosition> position_;
  bool unsent_ = false;
  bool in_flight_ = false;
};

}  // namespace canopy::client
