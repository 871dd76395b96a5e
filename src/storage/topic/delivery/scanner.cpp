#include "storage/topic/delivery/scanner.hpp"

#include <cstdlib>

namespace canopy::topic {

Scanner::Scanner(Host& host, Registry& registry) : host_(host), registry_(registry) {
  registry_.on_discard = [this] { scan_soon(); };
  scan_periodically();
}

void Scanner::scan_periodically() {
  refresh([](const queue::Outcome&) {});
  host_.after(30 * second_ms, lifetime_.guard([this] { scan_periodically(); }));
}

void Scanner::scan_soon() {
  last_scan_.reset();
  if (std::exchange(retry_scheduled_, true)) return;
  host_.after(second_ms / 2, lifetime_.guard([this] {
    retry_scheduled_ = false;
    last_scan_.reset();
    // A running scan may already have passed the discarded topic.
    if (!waiting_.empty()) return scan_soon();
    refresh([](const queue::Outcome&) {});
  }));
}

void Scanner::refresh(OnOutcome done) {
  if (last_scan_ && std::abs(host_.now() - *last_scan_) < second_ms) return done(queue::Done{});
  waiting_.push_back(std::move(done));
  if (waiting_.size() == 1) read_page({});
}

void Scanner::read_page(std::string token) {
  host_.call_local({}, queue::ListHiddenQueues{std::move(token)},
                   lifetime_.guard([this](const queue::Outcome& page) {
                     if (page) return open_all(get<queue::ListQueuesResult>(*page));
                     outcome_ = page;
                     finish();
                   }));
}

void Scanner::open_all(const queue::ListQueuesResult& page) {
  const auto step = [this, token = page.next_token] {
    if (--outstanding_ != 0) return;
    if (!token.empty()) return read_page(token);
    check_loaded_topics();
    finish();
  };
  outstanding_ = 1;
  for (const queue::QueueName& queue : page.queues) {
    const auto name = topic_of_queue(queue);
    if (!name) continue;
    seen_.insert(name->arn());
    ++outstanding_;
    registry_.open(*name, false, [this, step](const Registry::Opened& opened) {
      // The topic's own error could redirect the listing to another partition.
      if (!opened)
        outcome_ = queue::Error{queue::ErrorCode::service_unavailable, opened.error().message};
      step();
    });
  }
  step();
}

void Scanner::check_loaded_topics() {
  registry_.for_each({}, [this](ActiveTopic& topic) {
    if (seen_.contains(topic.arn))
      topic.remove_expired_subscriptions();
    else
      topic.journal.confirm([] {});  // discards it, unless it was created during the scan
    return true;
  });
}

void Scanner::finish() {
  const queue::Outcome outcome = std::exchange(outcome_, queue::Done{});
  seen_.clear();
  if (outcome)
    last_scan_ = host_.now();
  else
    scan_soon();
  for (const OnOutcome& done : std::exchange(waiting_, {})) done(outcome);
}

}  // namespace canopy::topic
