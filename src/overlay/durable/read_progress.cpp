#include "overlay/durable/read_progress.hpp"

#include <algorithm>
#include <utility>

namespace canopy::durable {

ReadProgress::ReadProgress(const Head& head, std::uint64_t next)
    : head_(head), next_(next), known_(position_in(head, head.last())) {}

bool ReadProgress::continues(const StreamPosition& first) const {
  return first.sequence <= next_ && first == position_in(head_, first.sequence);
}

void ReadProgress::on_multicast(const StreamPosition& last, bool used) {
  live_ = used;
  if (used) heard_ = true;
  if (last != position_in(head_, last.sequence)) {
    poll();
    return;
  }
  if (!used) dropped_ = std::max(dropped_, last.sequence);
  if (last.sequence > known_.sequence) known_ = last;
}

// After a takeover, the hole may belong to either epoch. Guessing would look like a restore.
void ReadProgress::on_hole_before(const StreamPosition& first) {
  const bool known = first == position_in(head_, first.sequence);
  on_multicast(known ? position_in(head_, first.sequence - 1) : first, false);
}

void ReadProgress::tick() {
  if (heard_) {
    heard_ = false;
    return;
  }
  live_ = false;
  request_fetch(FetchRequest::idle_check);
}

std::uint64_t ReadProgress::last_wanted() const {
  if (!live_ && !stalled_) return head_.last();
  return std::min(std::max(dropped_, dropped_earlier_), head_.last());
}

bool ReadProgress::begin_fetch() {
  const FetchRequest request = std::exchange(request_, FetchRequest::none);
  const bool lacks_messages = next_ <= std::max({dropped_, dropped_earlier_, last_wanted()});
  const bool needed = request == FetchRequest::ordinary || lacks_messages;
  if (!needed && request == FetchRequest::none) return false;
  checking_ = !needed && next_ > head_.last();
  dropped_earlier_ = std::max(dropped_earlier_, dropped_);
  dropped_ = 0;
  length_at_fetch_ = known_length();
  return true;
}

std::uint64_t ReadProgress::on_fetched(const Head& head, bool has_messages) {
  const bool same_log = head.epoch() == head_.epoch() && head.identity() == head_.identity();
  const std::uint64_t shared = same_log ? shared_length(head, known_) : 0;
  const bool forked = !same_log || shared < std::min(known_.sequence, head.last());
  // Multicasts can overtake the answer, so only what was known before the fetch must be in it.
  const bool went_back = forked || head.last() < length_at_fetch_;
  const std::uint64_t kept = forked ? shared : head.last();
  const std::uint64_t lost = went_back ? known_length() - kept : 0;
  head_ = head;
  if (went_back || head.last() >= known_.sequence) known_ = position_in(head, head.last());
  if (checking_ && dropped_ == 0) live_ = true;
  if (went_back) {
    next_ = std::min(next_, kept + 1);
    live_ = false;
  }
  stalled_ = !went_back && !has_messages && head.first() <= next_;
  dropped_earlier_ = stalled_ ? 0 : std::min(dropped_earlier_, head.last());
  return lost;
}

}  // namespace canopy::durable
