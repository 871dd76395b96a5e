#include "storage/topic/state/journal.hpp"

#include <stdexcept>

#include "storage/topic/state/records.hpp"

namespace canopy::topic {

Journal::Journal(Host& host, queue::QueueName queue, Task on_failure)
    : host_(host),
      queue_(std::move(queue)),
      on_failure_(std::move(on_failure)),
      failure_(
          std::make_shared<queue::Error>(queue::Error{queue::ErrorCode::service_unavailable, {}})) {
}

void Journal::put(std::string key, std::string value) {
  uncommitted_.push_back({std::move(key), std::move(value)});
}

void Journal::erase(std::string key) { uncommitted_.push_back({std::move(key), std::nullopt}); }

void Journal::erase_range(std::string first, std::string end) {
  uncommitted_.push_back({std::move(first), std::nullopt, std::move(end)});
}

void Journal::commit(Task then) {
  constexpr std::size_t write_bytes_max = std::size_t{512} << 10;
  if (writes_.empty()) {
    // Commits of the same turn share the write.
    writes_.emplace_back();
    host_.after(0, lifetime_.guard([this] { write_next(); }));
  } else if (!uncommitted_.empty() &&
             ((writing_ && writes_.size() == 1) || writes_.back().bytes >= write_bytes_max)) {
    writes_.emplace_back();
  }
  Write& write = writes_.back();
  for (queue::RecordChange& change : std::exchange(uncommitted_, {})) {
    write.bytes += change.key.size() + (change.value ? change.value->size() : 0);
    write.changes.push_back(std::move(change));
  }
  if (then) write.waiting.push_back(std::move(then));
}

void Journal::confirm(Task then) {
  if (!writes_.empty() || !uncommitted_.empty()) return commit(std::move(then));
  read({}, [then = std::move(then)](queue::Records&) { then(); });
}

void Journal::write_next() {
  if (writing_ || writes_.empty()) return;
  writing_ = true;
  std::vector<queue::RecordChange> changes = std::move(writes_.front().changes);
  if (std::exchange(stored_number_, last_number_) != last_number_)
    changes.push_back({record_key(Table::counter), encode(last_number_)});
  call(queue::WriteRecords{queue_, queue_number_, std::move(changes)}, [this](queue::Result&) {
    const std::vector<Task> waiting = std::move(writes_.front().waiting);
    writes_.pop_front();
    writing_ = false;
    for (const Task& task : waiting) task();
    write_next();
  });
}

void Journal::read(queue::ReadRecords request, std::function<void(queue::Records&)> done) {
  request.queue = queue_;
  request.number = queue_number_;
  call(std::move(request), [this, done = std::move(done)](queue::Result& result) {
    auto& records = get<queue::Records>(result);
    queue_number_ = records.number;
    done(records);
  });
}

void Journal::call(queue::Action action, std::function<void(queue::Result&)> done) {
  if (!on_failure_) return;
  host_.call_local(queue_.account, std::move(action),
                   lifetime_.guard([this, done = std::move(done)](queue::Outcome outcome) {
                     if (!on_failure_) return;
                     if (outcome.has_error()) return fail(outcome.error());
                     try {
                       done(*outcome);
                     } catch (const std::runtime_error& error) {
                       fail({queue::ErrorCode::internal_failure, error.what()});
                     }
                   }));
}

void Journal::fail(queue::Error error) {
  if (!on_failure_) return;
  if (error.code == queue::ErrorCode::internal_failure)
    host_.warn(queue_.name + ": " + error.message);
  *failure_ = std::move(error);
  host_.after(0, lifetime_.guard(std::exchange(on_failure_, nullptr)));
}

}  // namespace canopy::topic
