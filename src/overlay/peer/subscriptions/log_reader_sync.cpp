// The part of LogReader that tells the subscriber when its log is out of reach, and when it has
// caught up.
#include "overlay/peer/subscriptions/log_reader.hpp"

namespace canopy::node {
namespace {

// The subscriber is told that the log is unreachable after more ticks without an answer.
constexpr std::uint64_t unanswered_ticks_max = 3;

}  // namespace

// Waiting for room bounds the number of Sync events in the queue.
void LogReader::announce_if_current() {
  if (!catches_up_at_ || contact_ == Contact::unreachable || is_in_scan() ||
      progress_->next() <= *catches_up_at_ || !subscription_->has_room())
    return;
  catches_up_at_.reset();
  if (!table_) return subscription_->push(Sync{SyncState::caught_up});
  table_->complete();
  const std::uint64_t last = progress_->next() - 1;
  subscription_->push(Sync{SyncState::caught_up}, durable::position_in(progress_->head(), last));
  if (options_.until_end) end_ = last;
}

// The client forgets a gateway when a call to it fails. While it knows one, the link is only slow.
void LogReader::watch_log() {
  if (subscription_->wants_caught_up.exchange(false)) {
    contact_ = Contact::unreachable;  // until the poll has its answer
    progress_->poll();
  }
  if (contact_ != Contact::asking || ticks_ <= asked_at_tick_ + unanswered_ticks_max ||
      client_.gateway_of(group_))
    return;
  contact_ = Contact::unreachable;
  subscription_->push(Sync{SyncState::log_unreachable});
}

void LogReader::on_log_answered(const durable::Head& head) {
  if (contact_ == Contact::unreachable) catches_up_at_ = head.last();
  contact_ = Contact::answered;
}

}  // namespace canopy::node
