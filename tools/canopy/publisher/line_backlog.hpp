// The lines of `canopy publish` that have no final outcome yet: those in flight, and those that
// wait to be sent again. A batch is identified by the number of its first line.
#pragma once

#include <map>
#include <utility>

#include "canopy/publisher/line_tally.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::tools {

class LineBacklog {
 public:
  void sent(std::uint64_t first, const wire::Batch& batch);

  // Of a line in flight.
  Buffer content(std::uint64_t line) const;

  // Both take lines of one batch out of flight. retry() keeps them to be sent again.
  void settle(std::uint64_t first, std::uint32_t count);
  void retry(std::uint64_t first, std::uint32_t count);
  void retry_all();

  void hold(std::uint64_t first, const wire::Batch& batch) { waiting_[first] = batch; }
  // Removes the earliest waiting batch, or only its first line.
  std::pair<std::uint64_t, wire::Batch> take_waiting(bool one_line);

  bool has_waiting() const noexcept { return !waiting_.empty(); }
  std::size_t batches_in_flight() const noexcept { return in_flight_.size(); }
  std::size_t lines_in_flight() const noexcept { return lines_; }

 private:
  struct InFlight {
    wire::Batch batch;
    LineSet unanswered;
  };

  std::map<std::uint64_t, InFlight> in_flight_;
  std::map<std::uint64_t, wire::Batch> waiting_;
  std::size_t lines_ = 0;
};

}  // namespace canopy::tools
