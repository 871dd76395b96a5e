// How far a subscriber of best-effort messages has got in each publisher's stream. With its cursor,
// any peer can fetch what it has missed (overlay/scribe/recovery/README.md). Plain values.
//
// This is a stored format, because bridges and clients keep it.
// Bytes that were written once must stay readable.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <boost/container/small_vector.hpp>

#include "base/time.hpp"

namespace canopy::wire {

// What one event of a subscription adds to its cursor.
struct CursorMark {
  // The values of `stream` that name no stream.
  static constexpr std::uint64_t only_time = 0;  // The event only advances the cursor's time.
  static constexpr std::uint64_t not_kept = 1;   // No publisher can resend the message.
  static constexpr std::uint64_t begins = 2;     // The subscription is owed nothing earlier.
  // Until the time in `index`, publishers may yet report that they had not known the pattern.
  static constexpr std::uint64_t unknown_until = 3;
  static constexpr std::uint64_t first_stream = 4;

  std::uint64_t stream = only_time;  // The hash of the stream's id, or one of the values above.
  std::uint64_t index = 0;           // The index of the event's last message in that stream.
  WallTime time = {};                // When the event was queued, or zero if it has no mark.
  bool is_current = false;           // The subscriber was not known to lack anything then.

  explicit operator bool() const noexcept { return time != WallTime{}; }
  // Returns the mark of the message that has `later` messages after it in the same event.
  CursorMark before(std::uint64_t later) const noexcept {
    return {stream, index > later ? index - later : 0, time, is_current};
  }
};

class Cursor {
 public:
  struct Entry {
    std::uint64_t stream = 0;
    std::uint64_t index = 0;
    WallTime time = {};
  };

  static constexpr std::size_t streams_max = 2048;
  // This is later than any clock, and small enough to be converted to microseconds.
  static constexpr std::uint64_t time_ms_max = std::uint64_t{1} << 46;
  // A cursor keeps a stream for longer than any root lists it. Otherwise a resuming subscriber
  // would get the stream's messages again.
  static constexpr std::chrono::seconds memory{135};

  // Marks before the first one with CursorMark::begins are ignored.
  void note(const CursorMark& mark);
  // Returns by how much to shift times for a clock that reads `own` when the `other` clock's
  // reading arrives. The delay of that reading must not make a subscription look younger, or it
  // would miss its first messages. So clocks that may agree are taken to agree.
  static WallClock::duration offset(WallTime other, WallTime own);
  void shift(WallClock::duration offset);

  // When the subscription began.
  WallTime since() const noexcept { return since_; }
  // When it last lacked nothing, as far as its peer knew.
  WallTime current_at() const noexcept { return current_at_; }
  // Returns the last index that the subscriber has had, or nothing if it has had none of the
  // stream.
  std::optional<std::uint64_t> index_in(std::uint64_t stream) const;

  // Returns an empty string if the subscriber cannot resume with this cursor, or if it has more
  // than `listed_max` streams.
  std::string encode(std::size_t listed_max = streams_max) const;
  static std::optional<Cursor> decode(std::string_view bytes);

 private:
  bool is_expired(const Entry& entry) const noexcept { return entry.time + memory < latest_; }

  WallTime since_ = {};
  WallTime current_at_ = {};
  WallTime latest_ = {};
  boost::container::small_vector<Entry, 1> entries_;  // They are sorted by stream.
};

}  // namespace canopy::wire
