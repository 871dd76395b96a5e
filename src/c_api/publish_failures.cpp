#include "c_api/publish_failures.hpp"

#include <fmt/format.h>

#include "io/log.hpp"

namespace canopy::c_api {
namespace {

constexpr std::chrono::seconds failure_log_delay{1};
constexpr std::chrono::milliseconds failure_log_interval{250};

FailureCount take_own(Publisher& publisher) {
  publisher.unreported = publisher.unlogged = {};
  return std::exchange(publisher.own, {});
}

FailureCount take_unreported(Publisher& publisher) {
  publisher.unlogged = {};
  return std::exchange(publisher.unreported, {});
}

bool has_no_failures(const std::shared_ptr<Publisher>& publisher) {
  return publisher->own.count == 0;
}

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

std::shared_ptr<Publisher> PublishFailures::new_publisher() {
  auto publisher = std::make_shared<Publisher>();
  const std::lock_guard lock(mutex_);
  publisher->node_failures_seen = of_node_.count;
  return publisher;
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
  if (has_no_failures(publisher)) failed_.push_back(publisher);
  const FailureCount failure{1, error.code, error.what()};
  for (FailureCount* each : {&publisher->own, &publisher->unreported, &publisher->unlogged})
    each->add(failure);
  schedule_log();
}

FailureCount PublishFailures::collect(Publisher& flusher) {
  const std::lock_guard lock(mutex_);
  const bool covers_all = !flusher.has_published.exchange(false);
  if (flusher.results) flusher.results->failure.reset();
  FailureCount found = take_own(flusher);
  if (!flusher.is_batch) {
    FailureCount ownerless;
    for (const auto& other : failed_) {
      if (other->counts_for_node())
        ownerless.add(take_own(*other));
      else if (covers_all && !other->is_batch)
        found.add(take_unreported(*other));
    }
    if (ownerless.count != 0) {
      ownerless.count += of_node_.count;
      of_node_ = std::move(ownerless);
    }
    found.add(take_node_failures(flusher));
  }
  std::erase_if(failed_, has_no_failures);
  return found;
}

FailureCount PublishFailures::collect_repeated(Publisher& flusher) {
  const std::lock_guard lock(mutex_);
  return take_node_failures(flusher);
}

FailureCount PublishFailures::take_node_failures(Publisher& flusher) const {
  FailureCount news = of_node_;
  news.count -= std::exchange(flusher.node_failures_seen, of_node_.count);
  return news;
}

FailureCount PublishFailures::close(Publisher& closer) {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  timer_.cancel();
  FailureCount found = take_own(closer);
  for (const auto& other : failed_) found.add(take_unreported(*other));
  std::erase_if(failed_, has_no_failures);
  return found;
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
  FailureCount overdue;
  for (const auto& publisher : failed_) {
    if (publisher->state != Publisher::State::ended) continue;
    // The owner of an abandoned batch has an error of its own, so only the log is told.
    if (publisher->is_batch) {
      overdue.add(publisher->unlogged);
    } else {
      merged->own.add(publisher->own);
      merged->unreported.add(publisher->unreported);
      merged->unlogged.add(publisher->unlogged);
    }
    take_own(*publisher);
  }
  failed_.push_back(merged);
  std::erase_if(failed_, has_no_failures);

  const auto due = Deadline::Clock::now() - failure_log_delay;
  for (const auto& publisher : failed_) {
    if (publisher->unlogged.time <= due) overdue.add(std::exchange(publisher->unlogged, {}));
    if (publisher->unlogged.count != 0) schedule_log();
  }
  lock.unlock();
  if (overdue.count != 0) log::warn("not yet reported by a flush: {}", overdue.error().what());
}

}  // namespace canopy::c_api
