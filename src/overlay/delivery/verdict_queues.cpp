#include "overlay/delivery/verdict_queues.hpp"

namespace canopy::delivery {

void VerdictQueues::add(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end) {
  for (std::uint32_t index = first; index < end; ++index) ++pending.items[index].copies;
  const std::uint64_t name = interest::hash_name(pending.creator, pending.items[first].entry.name);
  queues_[name].push_back({&pending, first, end});
}

void VerdictQueues::review(std::string_view creator, std::string_view name) {
  const auto found = queues_.find(interest::hash_name(creator, name));
  if (found == queues_.end()) return;
  std::deque<Waiting>& queue = found->second;
  while (!queue.empty()) {
    Waiting& oldest = queue.front();
    const auto& items = oldest.pending->items;
    const channel::PendingBatch::Item& head = items[oldest.first];
    if (head.verdict == channel::PendingBatch::Verdict::awaited) return;
    std::uint32_t end = oldest.first + 1;
    while (end < oldest.end && items[end].verdict == head.verdict &&
           items[end].clearance == head.clearance)
      ++end;
    release_(*oldest.pending, oldest.first, end);
    oldest.first = end;
    if (oldest.first == oldest.end) queue.pop_front();
  }
  queues_.erase(found);
}

}  // namespace canopy::delivery
