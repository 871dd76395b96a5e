// The part of LogReader that reads a log's table of last messages.
//
// From the start of a scan until the subscriber has caught up, its position is 0, and its messages
// are marked as `last`, which keeps it there. A subscription that resumes at 0 starts over.
#include "base/error_text.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/subscriptions/log_reader.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/wire/value_batch.hpp"

namespace canopy::node {
namespace {

boost::system::error_code missing_table() {
  return with_text(errc::unsupported, ErrorCause::none,
                   "the group does not keep the last message of each name: add that with `canopy "
                   "retention GROUP --keep-last`");
}

}  // namespace

// Decides whether the subscription reads the table. Returns false if it has failed instead.
bool LogReader::choose_table(const durable::Answer& opened) {
  const durable::Head& head = opened.head();
  // A subscription that was taken over gets only the group's own name, and would miss the values.
  if (taken_over_at_ && subscription_->options().last && head.keep_last() &&
      opened.has_subjects()) {
    fail(with_text(errc::conflict, ErrorCause::none,
                   "the group was created with --keep-last after this subscription began: "
                   "subscribe again to read its names"));
    return false;
  }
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
    catches_up_at_ = head.last();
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
  catches_up_at_ = head.last();
  *progress_ = durable::ReadProgress(head, table_->scan_end() + 1);
  // Multicasts are ignored during a scan.
  progress_->poll();
  if (has_gone_back) {
    subscription_->push(Lost{0, true, LossCause::restored});
    scan_table(SyncState::reset);
    return read();
  }
  if (!add_values(answer)) return fail(errc::protocol);
  last_time_ = 0;
  on_drained();
}

// Returns false if a batch is malformed. One stays whole unless it has a restricted name.
bool LogReader::add_values(const durable::Answer& answer) {
  const auto is_restricted = [this](std::string_view name) {
    return name != name_.name && subject_rights_.is_restricted(name);
  };
  for (const durable::ValueBatch& batch : answer.values()) {
    auto [run, count] = run_of_values(name_.creator, Payload(batch.body()), batch.count());
    if (count == 0) return false;
    bool has_restricted = false;
    for (wire::BatchReader reader(batch.body(), count); !reader.done() && !has_restricted;)
      has_restricted = is_restricted(wire::ValueEntry::parse(reader.next()).message.name);
    if (!has_restricted) {
      page_.push_back({std::move(run), count});
      continue;
    }
    for (Event& event : events_of(std::move(run), count)) {
      Run& value = page_.emplace_back(std::get<Message>(std::move(event)), 1);
      if (is_restricted(value.message.group.name))
        value.restricted_subject = value.message.group.name;
    }
  }
  return true;
}

}  // namespace canopy::node
