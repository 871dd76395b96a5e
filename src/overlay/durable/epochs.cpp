#include "overlay/durable/epochs.hpp"

#include <algorithm>

#include "overlay/durable/calls.hpp"

namespace canopy::durable {

namespace {

// An epoch is the time at which it began, so that a reader can place an epoch that a restore has
// removed from the list. This resolution satisfies is_log_epoch() until the year 2109.
constexpr std::uint64_t epochs_per_second = 250;

std::uint64_t creation_epoch(const Head& head) {
  return (head.epoch() - head.life()) * epochs_per_second;
}

}  // namespace

void begin_epoch(Head& head, std::uint64_t writer, std::uint64_t now) {
  auto& epochs = *head.mutable_epochs();
  if (!epochs.empty() && head.writer() == writer) return;
  const std::uint64_t latest = epochs.empty() ? creation_epoch(head) - 1 : epochs.rbegin()->epoch();
  const std::uint64_t by_clock = now * epochs_per_second / 1000;
  Epoch& begun = *epochs.Add();
  // If the clock is behind, the random step keeps two copies of the log apart.
  begun.set_epoch(by_clock > latest ? by_clock : latest + 1 + writer % epochs_per_second);
  begun.set_first(head.last() + 1);
  head.set_writer(writer);
  // The oldest epoch is dropped if the list is full, or if retention has removed all its messages.
  while (epochs.size() > epochs_max || (epochs.size() > 1 && epochs[1].first() < head.first()))
    epochs.erase(epochs.begin());
}

StreamPosition position_in(const Head& head, std::uint64_t sequence) {
  StreamPosition position{head.epoch(), sequence};
  for (const Epoch& epoch : head.epochs())
    if (epoch.first() <= std::max<std::uint64_t>(sequence, 1)) position.epoch = epoch.epoch();
  return position;
}

bool is_of_log(const Head& head, std::uint64_t epoch) {
  if (epoch == head.epoch()) return true;
  if (!is_log_epoch(epoch) || epoch < creation_epoch(head)) return false;
  return head.epochs().empty() || head.epochs(0).first() > 1 || epoch >= head.epochs(0).epoch();
}

std::uint64_t shared_length(const Head& head, const StreamPosition& end) {
  if (!is_of_log(head, end.epoch)) return 0;
  const std::uint64_t length = std::min(end.sequence, head.last());
  const auto& epochs = head.epochs();
  const auto later =
      std::ranges::find_if(epochs, [&](const Epoch& epoch) { return epoch.epoch() > end.epoch; });
  if (later != epochs.end() && later->first() <= end.sequence) return later->first() - 1;
  // The log has gone back to before its first epoch, and has grown again without starting one.
  if (epochs.empty() && end.epoch != head.epoch() && end.sequence <= head.last()) return 0;
  if (later == epochs.begin() || std::prev(later)->epoch() == end.epoch) return length;
  // The epoch is not listed, so it is lost. If the log has not yet reached `end`, nothing may have
  // been appended since. Otherwise the restored gateway's clock was behind, and the latest epoch
  // before `end` is the best estimate of where the histories part.
  return end.sequence > head.last() ? length : std::min(length, std::prev(later)->first() - 1);
}

std::uint64_t resumable_length(const Head& head, const StreamPosition& end) {
  return end.epoch == head.epoch() ? std::min(end.sequence, head.last()) : shared_length(head, end);
}

bool contains(const Head& head, const StreamPosition& position) {
  return is_of_log(head, position.epoch) && resumable_length(head, position) == position.sequence;
}

}  // namespace canopy::durable
