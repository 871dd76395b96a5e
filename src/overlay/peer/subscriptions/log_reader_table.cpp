// The part of LogReader that reads a log's table of last messages.
//
// From the start of a scan until the subscriber has caught up, its position is 0, and its messages
// are marked as `last`, which keeps it there. A subscription that resumes at 0 starts over.
#include "base/error_text.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/subscriptions/log_reader.hpp"

namespace canopy::node {
namespace {

// The subscriber is told that the log is unreachable after so many ticks without an answer.
constexpr int unanswered_ticks_max = 3;

boost::system::error_code missing_table() {
  return with_text(errc::unsupported, ErrorCause::none,
                   "the group does not keep the last message of each name: add that with `canopy "
                   "retention GROUP --keep-last`");
}

}  // namespace

// Decides whether the subscription reads the table. Returns false if it has failed for lack of one.
bool LogReader::choose_table(const durable::Head& head) {
  if (!wants_table_) return true;
  if (head.keep_last()) {
    table_.emplace();
  } else if (options_.filter.empty()) {
    subscription_->set_takes_work(true);
  } else {
    fail(missing_table());
    return false;
  }
  return true;
}

void LogReader::open_table(const durable::Head& head, const std::optional<StreamPosition>& after) {
  if (!after) {
    subscription_->set_position(durable::position_in(head, 0));
    table_->scan(0, /*with_removals=*/false);
  } else if (after->sequence == 0 || progress_->next() != after->sequence + 1) {
    scan_table(SyncState::reset);
  } else {
    table_->replay_to(head.last());
  }
}

void LogReader::scan_table(SyncState reason) {
  table_->scan(reason == SyncState::reset ? 0 : progress_->next() - 1, /*with_removals=*/true);
  ahead_->clear();
  page_.clear();
  while (!early_.empty()) early_.pop();
  subscription_->push(Sync{reason}, durable::position_in(progress_->head(), 0));
}

// Returns whether the scan goes on.
bool LogReader::read_table() {
  if (reading_ || !page_.empty()) return true;
  if (!table_->needs_page()) {
    table_->end_scan();
    return false;
  }
  reading_ = true;
  durable::Call call = durable::make_call(durable::Call::READ_VALUES, name_, proof_);
  call.set_filter(options_.filter);
  table_->describe_page(call);
  ask(std::move(call), &LogReader::on_values);
  return true;
}

void LogReader::on_values(const durable::Answer& answer) {
  const durable::Head& head = answer.head();
  if (!is_same_life(head)) return;
  if (!head.keep_last()) return fail(missing_table());
  const durable::Head& earlier = progress_->head();
  const bool has_gone_back =
      head.identity() != earlier.identity() ||
      durable::shared_length(head, durable::position_in(earlier, earlier.last())) < earlier.last();
  if (!has_gone_back) table_->on_page(answer);
  *progress_ = durable::ReadProgress(head, table_->scan_end() + 1);
  // Multicasts are ignored during a scan.
  progress_->poll();
  if (has_gone_back) {
    subscription_->push(Lost{0, true, LossCause::restored});
    scan_table(SyncState::reset);
    return read();
  }
  for (const std::string& bytes : answer.chunks()) {
    std::uint64_t any_position = UINT64_MAX;
    if (!add_chunk(bytes, any_position)) return fail(errc::protocol);
  }
  last_time_ = 0;
  on_drained();
}

void LogReader::announce_if_current() {
  if (!table_ || unanswered_ticks_ > unanswered_ticks_max) return;
  if (!table_->becomes_current(progress_->next())) return;
  const std::uint64_t last = progress_->next() - 1;
  subscription_->push(Sync{SyncState::caught_up}, durable::position_in(progress_->head(), last));
  if (options_.until_end) end_ = last;
}

void LogReader::watch_log() {
  if (!unanswered_ticks_ || *unanswered_ticks_ > unanswered_ticks_max) return;
  ++*unanswered_ticks_;
  if (*unanswered_ticks_ > unanswered_ticks_max)
    subscription_->push(Sync{SyncState::log_unreachable});
}

void LogReader::on_log_answered(const durable::Head& head) {
  if (unanswered_ticks_ > unanswered_ticks_max) table_->replay_to(head.last());
  unanswered_ticks_.reset();
}

}  // namespace canopy::node
