#include "overlay/wire/control_messages.hpp"

#include <algorithm>

namespace canopy::control {
namespace {

template <class Array>
Array array_of(const std::string& bytes) {
  Array array{};
  CANOPY_ASSERT(bytes.size() == array.size());
  std::copy(bytes.begin(), bytes.end(), array.begin());
  return array;
}

}  // namespace

std::string to_proto(const Id& id) {
  const Id::Bytes raw = id.to_bytes();
  return {raw.begin(), raw.end()};
}

GroupName to_proto(const wire::GroupName& group) {
  GroupName out;
  out.set_name(group.name);
  out.set_creator(group.creator);
  return out;
}

MessageId to_proto(const wire::MessageId& id) {
  MessageId out;
  out.set_publisher(to_proto(id.publisher));
  out.set_incarnation(id.incarnation);
  out.set_sequence(id.sequence);
  return out;
}

Id id_of(const std::string& bytes) { return Id::from_bytes(array_of<Id::Bytes>(bytes)); }

wire::GroupName from_proto(const GroupName& group) { return {group.name(), group.creator()}; }

wire::MessageId from_proto(const MessageId& id) {
  return {id_of(id.publisher()), id.incarnation(), id.sequence()};
}

wire::GroupMode mode_of(std::uint32_t mode) {
  return mode == 0 ? wire::GroupMode::best_effort : static_cast<wire::GroupMode>(mode);
}

LossCause cause_of(std::uint32_t cause) {
  const bool known = cause <= static_cast<std::uint32_t>(LossCause::restored);
  return known ? static_cast<LossCause>(cause) : LossCause::unknown;
}

void set_mark(Answer& answer, const wire::CursorMark& mark) {
  answer.set_mark_stream(mark.stream);
  answer.set_mark_index(mark.index);
  answer.set_mark_time_ms(static_cast<std::uint64_t>(mark.time.time_since_epoch().count()));
  answer.set_mark_is_current(mark.is_current);
}

wire::CursorMark mark_of(const Answer& answer) {
  const std::uint64_t time_ms = std::min(answer.mark_time_ms(), wire::Cursor::time_ms_max);
  return {answer.mark_stream(), answer.mark_index(), WallTime(WallClock::duration(time_ms)),
          answer.mark_is_current()};
}

}  // namespace canopy::control
