// Decides when Roots reviews its records, and which of them come next.
//
// A review is one pass over the registry in the order of ids. It runs in slices, so that heartbeats
// and clients are served in between, and records may come and go meanwhile. The next review never
// begins before the present one has ended. No I/O and no clock. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <vector>

#include "overlay/scribe/root/root_registry.hpp"

namespace canopy::scribe {

class ReviewSchedule {
 public:
  static constexpr Duration pause = std::chrono::milliseconds(10);

  // The time between two periodic reviews. A change of the ring starts one at once, so a node with
  // many records can afford to wait longer.
  static Duration interval(std::size_t records, Duration heartbeat);

  MonoTime next_review_at() const { return next_review_at_; }
  void set_next_review(MonoTime time) { next_review_at_ = time; }
  bool is_review_due(MonoTime now) const { return !is_under_way() && next_review_at_ <= now; }

  void begin_review() { continue_from_ = Id{}; }
  void abandon_review() { continue_from_.reset(); }
  bool is_under_way() const { return continue_from_.has_value(); }

  bool is_slice_due(MonoTime now) const { return is_under_way() && paused_until_ <= now; }
  // Returns the next ids of the review that is under way. Taking the last slice ends the review.
  std::vector<Id> take_slice(const RootRegistry::Map& records);
  // Gives back the rest of the latest slice, from this id on, and continues after the pause.
  void pause_at(const Id& id, MonoTime now);

  MonoTime next_deadline(MonoTime now) const;

 private:
  MonoTime next_review_at_ = never;
  std::optional<Id> continue_from_;
  MonoTime paused_until_{};
};

}  // namespace canopy::scribe
