#include "overlay/wire/cursor.hpp"

#include <algorithm>

#include "base/codec/bytes.hpp"

namespace canopy::wire {
namespace {

constexpr std::uint8_t cursor_version = 1;

}  // namespace

void Cursor::note(const CursorMark& mark) {
  if (!mark) return;
  if (mark.stream == CursorMark::begins) {
    *this = {};
    since_ = mark.time;
  }
  if (since_ == WallTime{}) return;
  latest_ = std::max(latest_, mark.time);
  if (mark.is_current) current_at_ = latest_;
  if (mark.stream == CursorMark::only_time || mark.stream == CursorMark::begins) return;

  const auto known = std::ranges::lower_bound(entries_, mark.stream, {}, &Entry::stream);
  if (known != entries_.end() && known->stream == mark.stream) {
    known->index = std::max(known->index, mark.index);
    known->time = latest_;
    return;
  }
  entries_.insert(known, {mark.stream, mark.index, latest_});
  const auto expired =
      std::ranges::remove_if(entries_, [this](const Entry& entry) { return is_expired(entry); });
  entries_.erase(expired.begin(), expired.end());
  // A cursor that forgot a stream would repeat it, so it becomes unusable until this entry expires.
  if (entries_.size() > streams_max) entries_ = {{CursorMark::not_kept, 0, latest_}};
}

WallClock::duration Cursor::offset(WallTime other, WallTime own) {
  constexpr WallClock::duration delay_max = std::chrono::seconds(5);
  const WallClock::duration seen = own - other;
  return seen - std::clamp(seen, WallClock::duration::zero(), delay_max);
}

void Cursor::shift(WallClock::duration offset) {
  for (WallTime* time : {&since_, &current_at_, &latest_})
    if (*time != WallTime{}) *time += offset;
  for (Entry& entry : entries_) entry.time += offset;
}

std::optional<std::uint64_t> Cursor::index_in(std::uint64_t stream) const {
  const auto found = std::ranges::lower_bound(entries_, stream, {}, &Entry::stream);
  if (found == entries_.end() || found->stream != stream) return std::nullopt;
  return found->index;
}

// The latest time is in milliseconds since 1970. The others are ages at that time, and those of the
// streams are rounded down to seconds.
std::string Cursor::encode(std::size_t listed_max) const {
  if (current_at_ == WallTime{}) return {};
  queue::ByteWriter out;
  out.u8(cursor_version);
  for (const auto span : {latest_.time_since_epoch(), latest_ - since_, latest_ - current_at_})
    out.varint(static_cast<std::uint64_t>(span.count()));
  std::size_t listed = 0;
  for (const Entry& entry : entries_) {
    if (is_expired(entry)) continue;
    ++listed;
    if (entry.stream == CursorMark::not_kept || listed > listed_max) return {};
    out.u64(entry.stream);
    out.varint(entry.index);
    out.u8(static_cast<std::uint8_t>((latest_ - entry.time) / std::chrono::seconds(1)));
  }
  return out.take();
}

std::optional<Cursor> Cursor::decode(std::string_view bytes) {
  queue::ByteReader in(bytes);
  const bool is_known = in.u8() == cursor_version;
  const std::uint64_t latest = in.varint();
  const std::uint64_t since_age = in.varint();
  const std::uint64_t current_age = in.varint();
  if (!is_known || latest > time_ms_max || since_age >= latest || current_age > since_age)
    return std::nullopt;
  Cursor cursor;
  cursor.latest_ = WallTime(WallClock::duration(latest));
  cursor.since_ = WallTime(WallClock::duration(latest - since_age));
  cursor.current_at_ = WallTime(WallClock::duration(latest - current_age));
  std::uint64_t previous = CursorMark::begins;
  while (in.ok() && !in.finished()) {
    Entry entry;
    entry.stream = in.u64();
    entry.index = in.varint();
    entry.time = cursor.latest_ - std::chrono::seconds(in.u8());
    if (entry.stream <= previous || cursor.entries_.size() == streams_max) return std::nullopt;
    previous = entry.stream;
    cursor.entries_.push_back(entry);
  }
  if (!in.ok()) return std::nullopt;
  return cursor;
}

}  // namespace canopy::wire
