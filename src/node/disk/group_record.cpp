#include "node/disk/group_record.hpp"

#include <algorithm>
#include <utility>

#include "io/log.hpp"

namespace canopy::node {

GroupRecord::GroupRecord(std::string name, TimerQueue& timers, Keep keep, Written written)
    : name_(std::move(name)),
      timers_(timers),
      keep_(std::move(keep)),
      written_(std::move(written)) {}

void GroupRecord::keep(const wire::GroupState& state) { change(state.group, state); }

void GroupRecord::forget(const Id& id) { change(id, std::nullopt); }

void GroupRecord::change(const Id& id, std::optional<wire::GroupState> state) {
  const auto [entry, is_new] = waiting_by_id_.try_emplace(id);
  if (!is_new) waiting_.erase(entry->second);
  entry->second = waiting_.insert(waiting_.begin(), {id, std::move(state)});
  if (under_way_.empty()) write();
}

void GroupRecord::write() {
  retry_ = TimerQueue::none;
  while (!waiting_.empty() && under_way_.size() < batch_max) {
    waiting_by_id_.erase(waiting_.front().id);
    under_way_.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  if (!under_way_.empty())
    keep_(under_way_, [this](boost::system::error_code error) { tried(error); });
}

void GroupRecord::tried(boost::system::error_code error) {
  const bool was_failing = error_.failed();
  error_ = error;
  if (error) {
    ++failures_;
    if (!was_failing) log::error("{}: cannot save groups: {}: retrying", name_, error.message());
    retry_ = timers_.after(backoff_.next(), [this] { write(); });
    return;
  }
  if (was_failing) log::info("{}: saved groups after an earlier failure", name_);
  backoff_.reset();
  for (const GroupFiles::Change& change : std::exchange(under_way_, {}))
    if (change.state) written_(*change.state);
  // What has come within these calls may be under way by now.
  if (under_way_.empty()) write();
}

}  // namespace canopy::node
