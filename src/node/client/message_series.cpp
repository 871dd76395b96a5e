#include "node/client/message_series.hpp"

#include "node/client/connection/reconnecting.hpp"

namespace canopy::client {
namespace {

// A job's worker may be behind an outage, which ends by itself.
constexpr std::chrono::seconds worker_outage_allowance{10};

}  // namespace

struct MessageSeries::Flight final : node::BatchObserver {
  Flight(std::weak_ptr<MessageSeries> owner, std::uint64_t first, const SeriesWindow::Ticket& sent)
      : series(std::move(owner)), number(first), ticket(sent), unanswered(sent.count) {}

  void report(node::BatchOutcome&& outcome) override {
    if (const auto owner = series.lock()) owner->on_outcome(*this, outcome);
  }
  void on_unconfirmed(std::uint32_t offset, std::uint32_t count) override {
    if (const auto owner = series.lock()) owner->events_.on_unconfirmed(number + offset, count);
  }

  const std::weak_ptr<MessageSeries> series;
  const std::uint64_t number;
  const SeriesWindow::Ticket ticket;
  std::uint32_t unanswered;
};

MessageSeries::MessageSeries(Client& client, Terms terms, Events& events)
    : client_(client),
      terms_(std::move(terms)),
      events_(events),
      window_(terms_.publication.to_one, terms_.publication.wait_for_member),
      connection_(client.uplink().connections()) {
  terms_.publication.options.chain = 1;
}

bool MessageSeries::may_send(std::size_t gathered) const {
  return !stopped_ && !retry_delay_ && !awaits_comparison() &&
         window_.has_room(backlog_.messages_in_flight() + gathered);
}

bool MessageSeries::has_room(std::size_t gathered) const {
  return !backlog_.has_waiting() && may_send(gathered);
}

void MessageSeries::add(const wire::Batch& batch) {
  const std::uint64_t number = added_ + 1;
  added_ += batch.count;
  if (stopped_ || retry_delay_ || awaits_comparison() || backlog_.has_waiting())
    return backlog_.hold(number, batch);
  if (is_idle()) refusals_end_at_ = client_.uplink().now() + terms_.refusal_time_max;
  throttled_ = false;
  send(number, batch);
}

void MessageSeries::send(std::uint64_t number, const wire::Batch& batch) {
  backlog_.sent(number, batch);
  Publication publication = terms_.publication;
  publication.first_number = number;
  publication.done = std::make_shared<Flight>(
      weak_from_this(), number,
      window_.sent(batch, backlog_.messages_in_flight(), client_.uplink().now()));
  client_.publish(std::move(publication), batch);
}

void MessageSeries::on_outcome(Flight& flight, node::BatchOutcome& outcome) {
  const MonoTime now = client_.uplink().now();
  flight.unanswered -= outcome.count;
  if (flight.unanswered == 0) window_.answered(flight.ticket, now);
  // After a reconnection, the subscribers may still be on their way back too.
  if (const std::uint64_t latest = client_.uplink().connections(); connection_ != latest) {
    connection_ = latest;
    refusals_end_at_ = now + terms_.refusal_time_max;
    subscribers_due_ = now + terms_.subscriber_wait.value_or(Duration());
  }
  const std::uint64_t number = flight.number + outcome.offset;
  if (outcome.error == errc::no_member) no_member_ = outcome.error;
  if (outcome.error && !stopped_ && plan_retry(outcome.error)) {
    if (outcome.error == errc::timed_out) events_.on_unconfirmed(number, outcome.count);
    backlog_.retry(number, outcome.count);
  } else {
    settle(flight, number, outcome);
  }
  resume();
}

void MessageSeries::settle(const Flight& flight, std::uint64_t number,
                           node::BatchOutcome& outcome) {
  const bool breaks_chain = outcome.error.failed();
  // A created group accepts messages again once it has forgotten its last worker.
  if (!outcome.error && node::has_reached_nobody(outcome.first) && terms_.subscriber_wait)
    outcome.error = no_member_;
  if (!outcome.error) {
    no_member_ = {};
    token_.on_accepted();
    has_stored_ |= outcome.first.persisted;
    had_recipient_ = true;
    terms_.may_repeat &= outcome.first.duplicate;
    note_progress();
  }
  if (events_.on_outcome(number, outcome) == Verdict::stop) stopped_ = true;
  backlog_.settle(number, outcome.count);
  if (breaks_chain && !retry_delay_) retry_delay_ = Duration();
  const bool is_discarded = outcome.error == errc::no_such_group && !terms_.subscriber_wait;
  if (!outcome.error || is_discarded)
    window_.accepted(flight.ticket, outcome.count, outcome.first.persisted,
                     backlog_.messages_in_flight());
}

void MessageSeries::note_progress() {
  subscribers_due_ = never;
  refusals_end_at_ = client_.uplink().now() + terms_.refusal_time_max;
}

// Returns false if the failure is final.
bool MessageSeries::plan_retry(error_code error) {
  switch (static_cast<errc>(error.value())) {
    case errc::chain_broken: return retry_delay_.has_value();
    case errc::limit:
    case errc::queue_full:
      if (client_.uplink().now() >= refusals_end_at_) return false;
      if (!retry_delay_) window_.throttle();
      throttled_ = true;
      break;
    case errc::denied: {
      std::string& token = terms_.publication.options.token;
      const auto renewed = token_.on_refused(token, client_.uplink().now());
      if (!renewed) return false;
      token = *renewed;
      break;
    }
    case errc::timed_out:  // a job may run twice, but other messages must not repeat
      if (!terms_.publication.to_one || !outlives_subscribers()) return false;
      [[fallthrough]];
    case errc::no_such_group:
    case errc::no_member:
      if (!awaits_subscribers(error)) return false;
      break;
    default: return false;
  }
  retry_delay_ = retry_pause;
  return true;
}

bool MessageSeries::awaits_subscribers(error_code error) {
  if (!terms_.subscriber_wait || (subscribers_due_ == never && !had_recipient_)) return false;
  const MonoTime now = client_.uplink().now();
  if (subscribers_due_ == never) {
    subscribers_due_ = now + *terms_.subscriber_wait;
    if (terms_.publication.to_one && error != errc::no_such_group && outlives_subscribers())
      subscribers_due_ += worker_outage_allowance;
  }
  return now < subscribers_due_;
}

// The client reports outcomes in the middle of its own work, so nothing is published from there.
void MessageSeries::resume() {
  if (std::exchange(resuming_, true)) return;
  client_.host().post_always([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->go_on();
  });
}

void MessageSeries::go_on() {
  resuming_ = false;
  if (stopped_) return;
  if (retry_delay_ && is_idle() && pause_ == node::TimerQueue::none) {
    pause_ = client_.uplink().timers().after(*retry_delay_, [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self) return;
      self->pause_ = node::TimerQueue::none;
      self->retry_delay_.reset();
      ++self->terms_.publication.options.chain;
      self->resume();
    });
  }
  while (backlog_.has_waiting() && may_send()) {
    const auto [number, batch] = backlog_.take_waiting(throttled_);
    send(number, batch);
  }
  if (has_room(0) && window_.has_room_for_burst(backlog_.messages_in_flight())) events_.on_room();
}

void MessageSeries::abandon(const std::function<void(std::uint64_t, std::uint32_t)>& unsent) {
  stopped_ = true;
  while (backlog_.has_waiting()) {
    const auto [number, batch] = backlog_.take_waiting(false);
    unsent(number, batch.count);
  }
}

}  // namespace canopy::client
