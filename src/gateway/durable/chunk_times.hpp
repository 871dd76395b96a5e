// Adds their times to the chunks of a READ's answer that an earlier version has stored without
// one. The time index is keyed by time, so the entry of a position takes a binary search. No I/O:
// the owner passes the result of each next_read() to take().
#pragma once

#include <map>

#include "gateway/durable/layout.hpp"

namespace canopy::durable {

class ChunkTimes {
 public:
  // `hint` is the time of the chunk before these, which saves the search, or any other number.
  ChunkTimes(durable::Answer answer, std::uint64_t hint);

  bool done() const { return missing_.empty(); }
  queue::ReadRecords next_read() const;
  void take(const std::vector<queue::Record>& extents);

  // Only a chunk that has been removed since it was read may still lack its time.
  const durable::Answer& answer() const { return answer_; }

 private:
  durable::Answer answer_;
  std::map<std::uint64_t, int> missing_;  // from a chunk's position to its index in the answer
  // The bounds of the first missing time, and the time to read from next.
  std::uint64_t low_;
  std::uint64_t high_;
  std::uint64_t guess_;
};

}  // namespace canopy::durable
