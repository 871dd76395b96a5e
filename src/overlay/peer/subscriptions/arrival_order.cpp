#include "overlay/peer/subscriptions/arrival_order.hpp"

#include <mutex>
#include <utility>

namespace canopy::detail {
namespace {

// A smaller part of a frame is copied if it has to wait, so that it does not keep the frame alive.
constexpr std::size_t shared_frame_bytes_min = std::size_t{16} << 10;

std::size_t cost_of(const ArrivalOrder::Arrival& arrival) {
  return arrival.batch.count == 0 ? 0 : arrival.batch.body.size() + sizeof(arrival);
}

}  // namespace

void ArrivalOrder::switch_to(Collector* collector) {
  if (collector_ == collector) return;
  Collector* const previous = std::exchange(collector_, collector);
  if (previous) {
    previous->flush();
  } else {
    commit();
  }
}

void ArrivalOrder::stage(std::uint64_t tag, const wire::Batch& batch) {
  if (collector_) switch_to(nullptr);
  const Buffer& body = batch.body;
  if (staged_.empty()) frame_ = body;
  const bool may_borrow = body.size() < borrowed_bytes_max && body.slab() == frame_.slab();
  if (!may_borrow) {
    staged_.push_back({tag, 0, batch});
    return;
  }
  // This pointer has no owner, so copying it counts no reference.
  const std::shared_ptr<const char[]> unowned(std::shared_ptr<void>(), body.data());
  staged_.push_back({tag, 0, {Buffer(unowned, 0, body.size()), batch.count}});
}

void ArrivalOrder::commit() {
  if (staged_.empty()) return;
  std::size_t bytes = 0;
  std::uint64_t messages = 0;
  for (const Arrival& arrival : staged_) {
    bytes += cost_of(arrival);
    messages += arrival.batch.count;
  }
  if (bytes < shared_frame_bytes_min && bytes_ != 0) {
    for (Arrival& arrival : staged_)
      arrival.batch.body = Buffer::copy_of(arrival.batch.body.view());
  } else {
    // This empty arrival owns the frame. It comes last, and so outlives those that borrow from it.
    staged_.push_back({0, 0, {frame_.slice(0, 0)}});
  }
  frame_ = {};
  std::unique_lock lock(*this);
  bytes_ += bytes;
  backlog_ += {messages, messages};
  std::ranges::move(staged_, std::back_inserter(arrivals_));
  const bool wakes = std::exchange(awaited_, false);
  lock.unlock();
  staged_.clear();
  if (wakes) on_ready();
}

void ArrivalOrder::note(std::uint64_t tag, std::uint64_t number) {
  std::unique_lock lock(*this);
  arrivals_.push_back({tag, number});
  const bool wakes = std::exchange(awaited_, false);
  lock.unlock();
  if (wakes) on_ready();
}

std::uint64_t ArrivalOrder::overflow() {
  if (overflowed_) return 0;
  overflowed_ = true;
  commit();
  const std::lock_guard lock(*this);
  std::erase_if(arrivals_, [](const Arrival& arrival) { return arrival.batch.count != 0; });
  bytes_ = 0;
  return std::exchange(backlog_.unread, 0);
}

node::Backlog ArrivalOrder::backlog() {
  const std::lock_guard lock(*this);
  return backlog_;
}

void ArrivalOrder::take(std::size_t bytes_max, std::vector<Arrival>& taken) {
  const std::lock_guard lock(*this);
  awaited_ = arrivals_.empty();
  std::size_t bytes = 0;
  std::size_t flow_bytes = 0;
  while (!arrivals_.empty() && bytes + taken.size() * sizeof(Arrival) < bytes_max) {
    const Arrival& arrival = taken.emplace_back(std::move(arrivals_.front()));
    arrivals_.pop_front();
    bytes += cost_of(arrival);
    backlog_.unread -= arrival.batch.count;
    flow_bytes += wire::flow_bytes(arrival.batch.body.size(), arrival.batch.count);
  }
  bytes_ -= bytes;
  consumed += flow_bytes;
}

}  // namespace canopy::detail
