#include "canopy/publisher/line_backlog.hpp"

#include <iterator>

namespace canopy::tools {
namespace {

wire::Batch lines_of(const wire::Batch& batch, std::uint64_t offset, std::uint32_t count) {
  return {wire::slice_batch(batch.body, batch.count, static_cast<std::uint32_t>(offset), count),
          count};
}

}  // namespace

void LineBacklog::sent(std::uint64_t first, const wire::Batch& batch) {
  in_flight_[first] = {batch, LineSet(line_range(first, batch.count))};
  lines_ += batch.count;
}

Buffer LineBacklog::content(std::uint64_t line) const {
  const auto found = std::prev(in_flight_.upper_bound(line));
  return lines_of(found->second.batch, line - found->first, 1).body;
}

void LineBacklog::settle(std::uint64_t first, std::uint32_t count) {
  const auto found = std::prev(in_flight_.upper_bound(first));
  lines_ -= count;
  found->second.unanswered -= line_range(first, count);
  if (found->second.unanswered.empty()) in_flight_.erase(found);
}

void LineBacklog::retry(std::uint64_t first, std::uint32_t count) {
  const auto found = std::prev(in_flight_.upper_bound(first));
  hold(first, lines_of(found->second.batch, first - found->first, count));
  settle(first, count);
}

void LineBacklog::retry_all() {
  while (!in_flight_.empty()) {
    const auto range = *in_flight_.begin()->second.unanswered.begin();
    retry(first(range), static_cast<std::uint32_t>(length(range)));
  }
}

std::pair<std::uint64_t, wire::Batch> LineBacklog::take_waiting(bool one_line) {
  const auto [first, batch] = *waiting_.begin();
  waiting_.erase(waiting_.begin());
  if (!one_line || batch.count == 1) return {first, batch};
  hold(first + 1, lines_of(batch, 1, batch.count - 1));
  return {first, lines_of(batch, 0, 1)};
}

}  // namespace canopy::tools
