#include "overlay/durable/read_ahead.hpp"

#include "overlay/durable/calls.hpp"
#include "overlay/durable/epochs.hpp"

namespace canopy::durable {

namespace {
// Ranges are sized for this many bytes. The page that answers one may have twice as many.
constexpr std::size_t range_bytes_max = std::size_t{512} << 10;
constexpr std::size_t ranges_max = 128;
constexpr int stopped_ticks_max = 5;
constexpr double earlier_pages_weight = 0.75;
}  // namespace

ReadAhead::ReadAhead(LogCaller& caller, Call read, std::function<void()> on_answer)
    : caller_(caller),
      read_(std::move(read)),
      group_(group_of(read_)),
      on_answer_(std::move(on_answer)) {}

void ReadAhead::resume(const Answer& answer) {
  enabled_ = true;
  head_ = answer.head();
  from_ = 0;
  if (!ranges_.empty() || head_.first() > head_.last()) return;
  // The first estimate of a message's size is the mean over the whole log.
  recent_bytes_ = static_cast<double>(head_.bytes());
  recent_bytes_ /= static_cast<double>(head_.last() - head_.first() + 1);
  recent_messages_ = 1;
}

std::size_t ReadAhead::page_bytes() const {
  return std::min(window_.call_bytes(), range_bytes_max);
}

bool ReadAhead::fetch(std::uint64_t next, std::uint64_t last, std::uint64_t time) {
  skip_to(next);
  read_.set_time(time);
  std::uint64_t position = from_;
  std::size_t ahead = 0;
  for (auto range = ranges_.begin(); enabled_ && position <= last && ahead < window_.bytes();
       ++range) {
    if (range == ranges_.end() || range->first > position) {
      const bool has_room =
          ranges_.size() < ranges_max && caller_.budget().has_room_for(page_bytes());
      // The first range needs no room, so that every reader makes progress.
      if (!has_room && position != from_) break;
      const std::uint64_t next_range = range == ranges_.end() ? UINT64_MAX : range->first;
      range = request(position, std::min(last + 1, next_range));
    }
    position = range->second.end;
    ahead += range->second.bytes;
  }
  return !ranges_.empty() && ranges_.begin()->first <= from_;
}

ReadAhead::Ranges::iterator ReadAhead::request(std::uint64_t first, std::uint64_t end_max) {
  const double message_bytes = std::max(recent_bytes_ / std::max(recent_messages_, 1.0), 1.0);
  const auto fitting =
      static_cast<std::uint64_t>(static_cast<double>(page_bytes()) / message_bytes);
  const std::uint64_t count = std::min(fitting + 1, end_max - first);
  const auto bytes = static_cast<std::size_t>(static_cast<double>(count) * message_bytes);
  caller_.budget().take(bytes);
  Call call = read_;
  call.set_position(first);
  call.set_end(first + count);
  call.set_page_bytes(static_cast<std::uint32_t>(2 * page_bytes()));
  ++calls_;
  caller_.call_once(std::move(call),
                    [weak = weak_from_this(), first, number = calls_](Answer&& answer) {
                      if (const auto self = weak.lock())
                        self->answered(first, number, std::move(answer));
                    });
  return ranges_.emplace(first, Range{first + count, calls_, bytes, window_.start(caller_.now())})
      .first;
}

void ReadAhead::answered(std::uint64_t first, std::uint64_t call, Answer&& answer) {
  const auto found = ranges_.find(first);
  if (found == ranges_.end() || found->second.call != call) return;
  if (answer.error() != 0) {
    enabled_ = false;
    erase(found);
    on_answer_();
    return;
  }
  Range& range = found->second;
  window_.answered(range.start, caller_.now());
  if (answer.rest() > first) range.end = std::min(range.end, answer.rest());
  caller_.budget().give_back(range.bytes);
  range.bytes = answer.ByteSizeLong();
  caller_.budget().take(range.bytes);
  // A full page shows that the messages have become larger.
  const double weight = answer.rest() != 0 ? 0 : earlier_pages_weight;
  recent_bytes_ = recent_bytes_ * weight + static_cast<double>(range.bytes);
  recent_messages_ = recent_messages_ * weight + static_cast<double>(range.end - first);
  range.page = std::move(answer);
  on_answer_();
}

std::optional<Answer> ReadAhead::take(std::uint64_t next) {
  skip_to(next);
  if (ranges_.empty()) return std::nullopt;
  auto& [first, range] = *ranges_.begin();
  if (first > from_ || !range.page) return std::nullopt;
  std::optional<Answer> page;
  if (is_usable(range, next)) {
    window_.completed(range.start, range.bytes, caller_.round_trip(group_), caller_.now());
    from_ = range.end;
    page = std::move(range.page);
  } else {
    enabled_ = false;
  }
  erase(ranges_.begin());
  return page;
}

// The log must have had the whole range, in the history that the reader knows.
bool ReadAhead::is_usable(const Range& range, std::uint64_t next) const {
  const Head& head = range.page->head();
  const std::uint64_t shared = std::min(head.last(), head_.last());
  return head.life() == head_.life() && head.epoch() == head_.epoch() && head.first() <= next &&
         range.end - 1 <= shared && position_in(head, shared) == position_in(head_, shared);
}

void ReadAhead::skip_to(std::uint64_t next) {
  from_ = std::max(from_, next);
  while (!ranges_.empty() && ranges_.begin()->second.end <= from_) erase(ranges_.begin());
}

void ReadAhead::erase(Ranges::iterator range) {
  caller_.budget().give_back(range->second.bytes);
  ranges_.erase(range);
  stopped_ticks_ = 0;
}

void ReadAhead::clear() {
  while (!ranges_.empty()) erase(ranges_.begin());
  from_ = 0;
}

void ReadAhead::tick() {
  if (ranges_.empty() || !ranges_.begin()->second.page) return;
  stopped_ticks_ = std::min(stopped_ticks_ + 1, stopped_ticks_max);
  if (stopped_ticks_ < stopped_ticks_max || caller_.budget().has_room_for(LogWindow::bytes_min))
    return;
  clear();
  window_ = LogWindow(LogWindow::bytes_min);
  enabled_ = false;
}

}  // namespace canopy::durable
