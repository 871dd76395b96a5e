#include "gateway/durable/chunk_times.hpp"

#include <algorithm>

namespace canopy::durable {

ChunkTimes::ChunkTimes(durable::Answer answer, std::uint64_t hint)
    : answer_(std::move(answer)),
      low_(answer_.head().first_time()),
      high_(std::max(low_, answer_.head().last_time())),
      guess_(std::clamp(hint, low_, high_)) {
  durable::Chunk chunk;
  for (int index = 0; index < answer_.chunks_size(); ++index)
    if (durable::parse(answer_.chunks(index), chunk) && chunk.time() == 0)
      missing_[chunk.position()] = index;
}

// While the search goes on, one entry shows which way.
queue::ReadRecords ChunkTimes::next_read() const {
  const bool is_midpoint = low_ < guess_ && guess_ == low_ + (high_ - low_) / 2;
  return read_table(extent_key(guess_, missing_.begin()->first), is_midpoint ? 1 : missing_.size());
}

void ChunkTimes::take(const std::vector<queue::Record>& extents) {
  const std::uint64_t wanted = missing_.begin()->first;
  std::uint64_t reached = 0;  // the first position of the last entry
  durable::Extent extent;
  for (const queue::Record& record : extents) {
    if (!durable::parse(record.value, extent)) return missing_.clear();
    // The guess was too late, and the entries of the missing chunks may lie before it.
    if (reached == 0 && extent.first() > wanted && guess_ > low_) break;
    reached = extent.first();
    low_ = extent.time();
    if (const auto found = missing_.find(reached); found != missing_.end()) {
      durable::Chunk time;
      time.set_time(extent.time());
      *answer_.mutable_chunks(found->second) += time.SerializeAsString();  // Protobuf merges them
    }
  }
  if (reached >= wanted) {
    missing_.erase(missing_.begin(), missing_.upper_bound(reached));
    high_ = std::max(low_, answer_.head().last_time());
    guess_ = low_;
    return;
  }
  if (reached == 0 && guess_ == low_) return missing_.clear();  // the log has been emptied
  high_ = reached == 0 ? guess_ - 1 : std::max(low_, high_);
  guess_ = low_ + (high_ - low_) / 2;
}

}  // namespace canopy::durable
