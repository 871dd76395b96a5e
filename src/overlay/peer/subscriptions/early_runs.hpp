// The multicasts of a durable group that have reached a subscription before their turn.
//
// Concurrent publishers overtake each other, and a reader that catches up is behind the stream.
// If it dropped those multicasts, it would fetch them as well and fall further behind. No I/O.
#pragma once

#include <map>
#include <utility>

#include <canopy/subscription.hpp>

#include "base/quota.hpp"

namespace canopy::node {

class EarlyRuns {
 public:
  struct Run {
    Message message;
    std::uint32_t count = 0;
    std::size_t bytes = 0;
    std::uint64_t tick = 0;  // how many ticks its reader had counted when the run arrived

    StreamPosition first() const { return {message.epoch, message.position}; }
    StreamPosition last() const { return {message.epoch, message.position + count - 1}; }
  };

  // The budget must outlive this object. The runs leave `reserve` bytes of it for fetching.
  EarlyRuns(Quota& budget, std::size_t reserve) : budget_(budget), reserve_(reserve) {}
  ~EarlyRuns() {
    while (!empty()) pop();
  }
  EarlyRuns(const EarlyRuns&) = delete;
  EarlyRuns& operator=(const EarlyRuns&) = delete;

  bool empty() const { return runs_.empty(); }
  // The run with the lowest position. There must be one.
  const Run& front() const { return runs_.begin()->second; }
  bool has_room_for(std::size_t bytes) const { return budget_.has_room_for(bytes + reserve_); }

  // Returns false if there is no room, or if another run starts at the same position.
  bool add(Run run) {
    const std::uint64_t position = run.message.position;
    if (!has_room_for(run.bytes) || runs_.contains(position)) return false;
    budget_.take(run.bytes);
    runs_.emplace(position, std::move(run));
    return true;
  }

  Run pop() {
    budget_.give_back(front().bytes);
    return std::move(runs_.extract(runs_.begin()).mapped());
  }

 private:
  Quota& budget_;
  std::size_t reserve_;
  std::map<std::uint64_t, Run> runs_;
};

}  // namespace canopy::node
