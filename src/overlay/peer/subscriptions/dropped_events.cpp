#include "overlay/peer/subscriptions/dropped_events.hpp"

#include <algorithm>

#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::detail {
namespace {

// Returns the cause if the event reports a loss of unknown size.
std::optional<LossCause> unknown_loss(const Event& event) {
  if (const auto* lost = std::get_if<Lost>(&event); lost && lost->count == 0) return lost->cause;
  const auto* gap = std::get_if<Gap>(&event);
  if (gap && gap->last == 0 && !SubscriptionReader::is_skip(event)) return gap->cause;
  return std::nullopt;
}

}  // namespace

std::uint64_t DroppedEvents::messages_in(const Event& event) {
  if (const auto* lost = std::get_if<Lost>(&event)) return std::max<std::uint64_t>(lost->count, 1);
  if (std::holds_alternative<NoLast>(event) || SubscriptionReader::is_skip(event)) return 0;
  const auto* gap = std::get_if<Gap>(&event);
  return gap && gap->last > gap->first ? gap->last - gap->first + 1 : 1;
}

std::uint64_t DroppedEvents::add_event(const Event& event) {
  if (const std::optional<LossCause> cause = unknown_loss(event)) {
    const bool is_counted = unknown_cause_.has_value();
    unknown_cause_ = cause;
    if (is_counted) return 0;
  }
  const std::uint64_t messages = messages_in(event);
  add(messages);
  return messages;
}

void DroppedEvents::note_mark(const wire::CursorMark& mark) {
  if (mark.stream < wire::CursorMark::first_stream) return;
  if (!marks_) marks_ = std::make_unique<Marks>();
  if (marks_->size() < wire::Cursor::streams_max || marks_->contains(mark.stream))
    (*marks_)[mark.stream] = {mark.stream, mark.index, mark.time};
}

Lost DroppedEvents::take_report() {
  if (!unknown_cause_) return {std::exchange(count_, 0), false, LossCause::slow_subscriber};
  const Lost report{0, true, *unknown_cause_};
  unknown_cause_.reset();
  --count_;
  return report;
}

}  // namespace canopy::detail
