#include "node/client/connection/publish_backlog.hpp"

#include <iterator>

namespace canopy::client {
namespace {

auto number_range(std::uint64_t first, std::uint64_t count) {
  return boost::icl::interval<std::uint64_t>::right_open(first, first + count);
}

}  // namespace

wire::Batch messages_of(const wire::Batch& batch, std::uint64_t offset, std::uint32_t count) {
  return {wire::slice_batch(batch.body, batch.count, static_cast<std::uint32_t>(offset), count),
          count};
}

void PublishBacklog::sent(std::uint64_t first, const wire::Batch& batch) {
  in_flight_[first] = {batch, Numbers(number_range(first, batch.count))};
  messages_ += batch.count;
}

bool PublishBacklog::is_in_flight(std::uint64_t first, std::uint32_t count) const {
  const auto after = in_flight_.upper_bound(first);
  return count != 0 && after != in_flight_.begin() &&
         contains(std::prev(after)->second.unanswered, number_range(first, count));
}

void PublishBacklog::for_each_in_flight(
    const std::function<void(std::uint64_t, std::uint32_t)>& visit) const {
  for (const auto& [number, sent] : in_flight_)
    for (const auto& range : sent.unanswered)
      visit(first(range), static_cast<std::uint32_t>(length(range)));
}

void PublishBacklog::settle(std::uint64_t first, std::uint32_t count) {
  const auto found = std::prev(in_flight_.upper_bound(first));
  messages_ -= count;
  found->second.unanswered -= number_range(first, count);
  if (found->second.unanswered.empty()) in_flight_.erase(found);
}

void PublishBacklog::retry(std::uint64_t first, std::uint32_t count) {
  const auto found = std::prev(in_flight_.upper_bound(first));
  hold(first, messages_of(found->second.batch, first - found->first, count));
  settle(first, count);
}

void PublishBacklog::retry_all() {
  while (!in_flight_.empty()) {
    const auto range = *in_flight_.begin()->second.unanswered.begin();
    retry(first(range), static_cast<std::uint32_t>(length(range)));
  }
}

std::map<std::uint64_t, wire::Batch> PublishBacklog::withdraw(std::uint64_t first,
                                                              std::uint32_t count) {
  std::map<std::uint64_t, wire::Batch> taken;
  for (auto next = waiting_.lower_bound(first);
       next != waiting_.end() && next->first < first + count;)
    taken.insert(waiting_.extract(next++));
  return taken;
}

std::pair<std::uint64_t, wire::Batch> PublishBacklog::take_waiting(bool one_message) {
  const auto [first, batch] = *waiting_.begin();
  waiting_.erase(waiting_.begin());
  if (!one_message || batch.count == 1) return {first, batch};
  hold(first + 1, messages_of(batch, 1, batch.count - 1));
  return {first, messages_of(batch, 0, 1)};
}

}  // namespace canopy::client
