#include "c_api/publish_failures.hpp"

#include <fmt/format.h>

#include "io/clock.hpp"
#include "io/log.hpp"
#include "io/process_usage.hpp"

namespace canopy::c_api {
namespace {

constexpr std::chrono::seconds failure_log_delay{1};
constexpr std::chrono::milliseconds failure_log_interval{250};
// Beyond this, the oldest are merged, which can only raise the count that a late flush reports.
constexpr std::size_t helper_failures_max = 1024;

}  // namespace

void FailureCount::add(const FailureCount& more) {
  const std::uint64_t total = count + more.count;
  if (more.count != 0 && (count == 0 || more.time < time)) *this = more;
  count = total;
}

CallError FailureCount::error() const {
  return {code, fmt::format("{} {} failed; the first: {}", count,
                            count == 1 ? "publish has" : "publishes have", text)};
}

void FailureCount::report(std::uint64_t* place) const {
  if (place != nullptr) *place = count;
  if (count != 0) throw error();
}

std::shared_ptr<JobResults> PublishFailures::open_results(Publisher& publisher) {
  const std::lock_guard lock(mutex_);
  if (!publisher.results) publisher.results = std::make_shared<JobResults>();
  return publisher.results;
}

std::shared_ptr<JobResults> PublishFailures::take_results(Publisher& publisher) {
  const std::lock_guard lock(mutex_);
  return std::exchange(publisher.results, nullptr);
}

void PublishFailures::add(const std::shared_ptr<Publisher>& publisher, const CallError& error,
                          JobResults* results) {
  const std::lock_guard lock(mutex_);
  if (results != nullptr && !results->failure) results->failure = error;
  if (publisher->unreported.count == 0) failed_.push_back(publisher);
  const FailureCount failure{1, error.code, error.what()};
  for (FailureCount* each : {&publisher->own, &publisher->unreported, &publisher->unlogged})
    each->add(failure);
  schedule_log();
}

FailureCount PublishFailures::collect(Publisher& flusher, std::uint64_t mark) {
  const std::lock_guard lock(mutex_);
  FailureCount found = take_reported(flusher, mark);
  found.add(take_unreported(flusher, mark));
  flusher.flushed_at = net::mono_now();
  return found;
}

FailureCount PublishFailures::collect_repeated(Publisher& flusher) {
  const std::lock_guard lock(mutex_);
  FailureCount found = take_reported(flusher, 0);
  flusher.flushed_at = net::mono_now();
  return found;
}

FailureCount PublishFailures::take_reported(Publisher& flusher, std::uint64_t mark) {
  FailureCount found;
  if (reported_.empty()) return found;
  if (!flusher.flushed_at) {
    // It is no helper after all, and is about to learn of these as its own.
    std::erase_if(reported_,
                  [&](const HelperFailure& each) { return each.helper.lock().get() == &flusher; });
    flusher.flushed_at = node::thread_start_time();
  }
  for (auto each = reported_.rbegin();
       each != reported_.rend() && each->reported_at > *flusher.flushed_at; ++each) {
    if (mark == 0 || std::exchange(each->mark, mark) != mark) found.add(each->failures);
  }
  return found;
}

FailureCount PublishFailures::take_unreported(Publisher& flusher, std::uint64_t mark) {
  const bool covers_all = !flusher.has_published.exchange(false);
  FailureCount found = std::exchange(flusher.own, {});
  if (flusher.results) flusher.results->failure.reset();
  std::erase_if(failed_, [&](const std::shared_ptr<Publisher>& publisher) {
    if (publisher.get() != &flusher) {
      const bool flushes = publisher->state == Publisher::State::flushes;
      if (flushes && !covers_all) return false;
      found.add(publisher->unreported);
      if (!flushes && publisher->is_thread)
        reported_.push_back({publisher->unreported, publisher, net::mono_now(), mark});
    }
    publisher->unreported = publisher->unlogged = {};
    return true;
  });
  for (; reported_.size() > helper_failures_max; reported_.pop_front()) {
    reported_[1].failures.add(reported_[0].failures);
    reported_[1].helper.reset();
  }
  return found;
}

FailureCount PublishFailures::close(Publisher& closer) {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  timer_.cancel();
  closer.has_published = false;
  return take_unreported(closer, 0);
}

void PublishFailures::schedule_log() {
  if (is_closed_ || std::exchange(is_scheduled_, true)) return;
  timer_.expires_after(failure_log_interval);
  timer_.async_wait([this](boost::system::error_code error) {
    if (!error) log_overdue();
  });
}

void PublishFailures::log_overdue() {
  std::unique_lock lock(mutex_);
  is_scheduled_ = false;
  const auto merged = std::make_shared<Publisher>();
  merged->state = Publisher::State::ended;
  merged->is_thread = false;
  std::erase_if(failed_, [&](const std::shared_ptr<Publisher>& publisher) {
    if (publisher->state != Publisher::State::ended) return false;
    merged->is_thread |= publisher->is_thread;
    merged->unreported.add(std::exchange(publisher->unreported, {}));
    merged->unlogged.add(std::exchange(publisher->unlogged, {}));
    publisher->own = {};
    return true;
  });
  if (merged->unreported.count != 0) failed_.push_back(merged);

  FailureCount overdue;
  const auto due = Deadline::Clock::now() - failure_log_delay;
  for (const auto& publisher : failed_) {
    if (publisher->unlogged.time <= due) overdue.add(std::exchange(publisher->unlogged, {}));
    if (publisher->unlogged.count != 0) schedule_log();
  }
  lock.unlock();
  if (overdue.count != 0) log::warn("not yet reported by a flush: {}", overdue.error().what());
}

}  // namespace canopy::c_api
