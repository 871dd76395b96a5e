#include "overlay/wire/cumulative.hpp"

#include <algorithm>

namespace canopy::wire {
namespace {

template <class Cumulative>
bool has_next_id(const Cumulative& last, const Cumulative& next) {
  MessageId expected = last.id;
  expected.sequence += last.following + 1;
  return next.id == expected && next.following == 0 && last.following < UINT8_MAX;
}

bool absorb_ack(ReplyAck& last, const ReplyAck& next) {
  if (!has_next_id(last, next) || next.number != last.number || next.state != last.state)
    return false;
  ++last.following;
  return true;
}

bool absorb_receipt(AnycastReceipt& last, const AnycastReceipt& next) {
  const auto takes_one = [](const AnycastReceipt& receipt) {
    return receipt.taken == 1 && receipt.refusal == AnycastRefusal::none;
  };
  if (!has_next_id(last, next) || !takes_one(last) || !takes_one(next) || next.line != last.line ||
      next.serial != last.serial + last.following + 1 || next.processed != last.processed)
    return false;
  // An origin keeps only the largest room that it has been told.
  last.room = std::max(last.room, next.room);
  ++last.following;
  return true;
}

}  // namespace

bool absorb(Message& last, const Message& next) {
  if (last.index() != next.index()) return false;
  if (auto* ack = get_if<ReplyAck>(&last)) return absorb_ack(*ack, get<ReplyAck>(next));
  auto* receipt = get_if<AnycastReceipt>(&last);
  return receipt != nullptr && absorb_receipt(*receipt, get<AnycastReceipt>(next));
}

}  // namespace canopy::wire
