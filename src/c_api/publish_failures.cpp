#include "c_api/publish_failures.hpp"

#include <fmt/format.h>

#include "io/log.hpp"

namespace canopy::c_api {
namespace {

constexpr std::chrono::seconds failure_log_delay{1};
constexpr std::chrono::milliseconds failure_log_interval{250};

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

FailureCount PublishFailures::collect(Publisher& flusher) {
  const std::lock_guard lock(mutex_);
  const bool covers_all = !flusher.has_published.exchange(false);
  FailureCount found = std::exchange(flusher.own, {});
  if (flusher.results) flusher.results->failure.reset();
  std::erase_if(failed_, [&](const std::shared_ptr<Publisher>& publisher) {
    if (publisher.get() != &flusher) {
      if (!covers_all && publisher->state == Publisher::State::flushes) return false;
      found.add(publisher->unreported);
    }
    publisher->unreported = publisher->unlogged = {};
    return true;
  });
  return found;
}

FailureCount PublishFailures::close(Publisher& closer) {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    timer_.cancel();
  }
  closer.has_published = false;
  return collect(closer);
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
  std::erase_if(failed_, [&](const std::shared_ptr<Publisher>& publisher) {
    if (publisher->state != Publisher::State::ended) return false;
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
