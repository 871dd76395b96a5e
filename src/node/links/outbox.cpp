#include "node/links/outbox.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "overlay/wire/cumulative.hpp"

namespace canopy::net {
namespace {

// Up to this backlog, all bulk messages leave in the order of their arrival.
constexpr std::size_t in_order_bytes_max = std::size_t{8} << 10;
constexpr std::size_t overtaking_depth_max = 64;
// A round of many busy lanes takes seconds. A few small messages of quiet lanes go before it. A
// lane stops being quiet once in_order_bytes_max are queued in it, so these cannot keep the link
// full.
constexpr std::size_t long_round_lanes_min = 8;
constexpr std::size_t express_bytes_max = std::size_t{1} << 10;
constexpr std::ptrdiff_t express_messages_max = 4;

// Moves the lane's messages, which have `bytes` in all, to turn 0 in their order.
void make_express(auto& turns, const Id& lane, std::size_t bytes) {
  for (auto next = turns.begin(); bytes != 0;) {
    const auto entry = next++;
    if (entry->second.lane != lane) continue;
    bytes -= entry->second.bytes;
    if (entry->first == 0) continue;
    auto moved = turns.extract(entry);
    moved.key() = 0;
    turns.insert(std::move(moved));
  }
}

}  // namespace

void Outbox::push(wire::Message message) {
  const auto traffic = wire::traffic_class(message);
  const bool control = traffic == wire::TrafficClass::control;
  if (control && !control_.items.empty() && wire::absorb(control_.items.back().message, message))
    return;
  const ClassLimits& limits = control ? limits_.control : limits_.bulk;
  const std::size_t bytes = wire::size_estimate(message);
  if (bytes > limits.bytes_max || limits.messages_max == 0) {
    ++dropped_full_.of(traffic);
    return;
  }
  const auto is_full = [&](std::size_t messages, std::size_t queued) {
    return messages >= limits.messages_max || queued + bytes > limits.bytes_max;
  };
  if (control) {
    for (; is_full(control_.items.size(), control_.bytes); ++dropped_full_.control) control_.pop();
    control_.push({std::move(message), bytes});
  } else {
    for (; is_full(bulk_.size(), bulk_bytes_); ++dropped_full_.bulk) take_bulk(bulk_.begin());
    push_bulk(std::move(message), bytes);
  }
}

void Outbox::push_bulk(wire::Message&& message, std::size_t bytes) {
  const Id id = wire::lane_of(message);
  Lane& lane = lanes_[id];
  // If a credit request waited for its lane's next turn, hundreds of lanes would get no credit
  // for a whole round.
  const bool follows = holds_alternative<wire::CreditRequest>(message);
  turn_ = std::max<std::uint64_t>(turn_, 1);  // turn 0 is for express messages
  const bool express = !follows && lane.bytes < in_order_bytes_max && bytes <= express_bytes_max &&
                       lanes_.size() > long_round_lanes_min &&
                       bulk_bytes_ > lanes_.size() * in_order_bytes_max &&
                       std::next(bulk_.begin(), express_messages_max - 1)->first != 0;
  // Otherwise a quiet lane that has missed one chance would wait for the whole round.
  if (express) make_express(bulk_, id, lane.bytes);
  const std::uint64_t next_turn = std::max(turn_, lane.next_turn);
  const std::uint64_t turn = follows ? std::max(turn_, lane.last_turn) : next_turn;
  lane.last_turn = turn;
  bulk_bytes_ += bytes;
  lane.bytes += bytes;
  lane.next_turn = next_turn + (bulk_bytes_ > in_order_bytes_max ? bytes : 0);
  if (!spare_) spare_ = bulk_.extract(bulk_.emplace(0, Bulk()));
  spare_.key() = express ? 0 : turn;
  spare_.mapped().message = std::move(message);
  spare_.mapped().bytes = bytes;
  spare_.mapped().lane = id;
  bulk_.insert(bulk_.end(), std::move(spare_));
}

std::optional<wire::Message> Outbox::take_bulk(Turns::iterator turn) {
  turn_ = std::max(turn_, bulk_.begin()->first);
  Bulk& bulk = turn->second;
  std::optional<wire::Message> message = std::move(bulk.message);
  const auto lane = lanes_.find(bulk.lane);
  bulk_bytes_ -= bulk.bytes;
  lane->second.bytes -= bulk.bytes;
  if (lane->second.bytes == 0) lanes_.erase(lane);
  spare_ = bulk_.extract(turn);
  return message;
}

std::optional<wire::Message> Outbox::pop() {
  if (!control_.items.empty() || bulk_.empty()) return pop_control();
  return take_bulk(bulk_.begin());
}

std::optional<wire::Message> Outbox::pop_beside(const Id& busy, std::size_t bytes_max) {
  if (!control_.items.empty()) return pop_control();
  std::vector<Id> blocked{busy};
  std::size_t depth = 0;
  for (auto turn = bulk_.begin(); turn != bulk_.end() && depth++ < overtaking_depth_max; ++turn) {
    const Id& lane = turn->second.lane;
    if (std::ranges::find(blocked, lane) != blocked.end()) continue;
    if (turn->second.bytes <= bytes_max) return take_bulk(turn);
    blocked.push_back(lane);
  }
  return std::nullopt;
}

std::size_t Outbox::lane_bytes(const Id& lane) const {
  const auto found = lanes_.find(lane);
  return found == lanes_.end() ? 0 : found->second.bytes;
}

void Outbox::drop_all(ClassCounts& counts) {
  counts.control += control_.items.size();
  control_ = {};
  drop_bulk(counts);
}

void Outbox::drop_bulk(ClassCounts& counts) {
  counts.bulk += bulk_.size();
  bulk_.clear();
  lanes_.clear();
  bulk_bytes_ = 0;
}

std::optional<wire::Message> Outbox::pop_from(Queue& queue) {
  if (queue.items.empty()) return std::nullopt;
  return queue.pop().message;
}

void Outbox::Queue::push(Waiting item) {
  bytes += item.bytes;
  items.push(std::move(item));
}

Outbox::Waiting Outbox::Queue::pop() {
  Waiting item = items.pop();
  bytes -= item.bytes;
  return item;
}

}  // namespace canopy::net
