#include "overlay/scribe/common/order_item.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "overlay/scribe/common/time_left.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::scribe {

wire::Position position_of(const OrderItem& item) noexcept {
  if (const auto* multicast = get_if<wire::Multicast>(&item)) {
    return {multicast->epoch, multicast->sequence};
  }
  if (const auto* start = get_if<wire::EpochStart>(&item)) return {start->epoch, 0};
  return get<wire::LostUpTo>(item).position;
}

wire::Position first_position(const OrderItem& item) noexcept {
  wire::Position position = position_of(item);
  if (const auto* batch = get_if<wire::Multicast>(&item)) position.sequence -= batch->count - 1;
  return position;
}

wire::Multicast rest_after(const wire::Multicast& batch, const wire::Position& last) {
  if (last.epoch != batch.epoch || batch.sequence - last.sequence >= batch.count) return batch;
  const auto rest = static_cast<std::uint32_t>(batch.sequence - last.sequence);
  return wire::slice(batch, batch.count - rest, rest);
}

const Id& group_of(const OrderItem& item) noexcept {
  return std::visit([](const auto& any) -> const Id& { return any.group; }, item);
}

wire::Position before(const OrderItem& item) noexcept {
  if (const auto* start = get_if<wire::EpochStart>(&item)) return start->previous;
  wire::Position position = position_of(item);
  if (const auto* batch = get_if<wire::Multicast>(&item)) position.sequence -= batch->count;
  return position;
}

bool follows(const OrderItem& item, const wire::Position& last) noexcept {
  const wire::Position position = position_of(item);
  if (position <= last) return false;
  if (holds_alternative<wire::Multicast>(item)) {
    return position.epoch == last.epoch && before(item) <= last;
  }
  const auto* start = get_if<wire::EpochStart>(&item);
  return !start || last >= start->previous;
}

std::optional<Missed> missed_by(const OrderItem& item, const wire::Position& last) noexcept {
  if (holds_alternative<wire::Multicast>(item)) return std::nullopt;
  if (const auto* start = get_if<wire::EpochStart>(&item)) {
    if (start->exact && start->previous.epoch == last.epoch) return std::nullopt;
    return Missed{last.epoch, last.sequence + 1, 0};
  }
  const wire::Position position = position_of(item);
  const bool within = position.epoch == last.epoch;
  return Missed{last.epoch, last.sequence + 1, within ? position.sequence : 0,
                get<wire::LostUpTo>(item).congestion};
}

std::size_t bytes_of(const OrderItem& item) noexcept {
  const auto* multicast = get_if<wire::Multicast>(&item);
  return sizeof(OrderItem) + (multicast ? multicast->body.size() : 0);
}

void age(OrderItem& item, Duration by) noexcept {
  auto* multicast = get_if<wire::Multicast>(&item);
  if (multicast) multicast->asking.within_ms = left_after(multicast->asking.within_ms, by);
}

wire::Message to_message(const OrderItem& item, Duration age) {
  OrderItem aged = item;
  scribe::age(aged, age);
  return std::visit([](auto& any) -> wire::Message { return std::move(any); }, aged);
}

wire::Multicast multicast_of(const wire::Publish& publish) {
  wire::Multicast message{.group = publish.group, .id = publish.id, .body = publish.body};
  message.count = publish.count;
  message.in_filters = publish.in_filters;
  message.in_routes = publish.in_routes;
  message.chain = publish.chain;
  if (publish.reply_within_ms != 0) message.asking = {publish.origin, publish.reply_within_ms};
  return message;
}

}  // namespace canopy::scribe
