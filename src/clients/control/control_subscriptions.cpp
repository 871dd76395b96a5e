#include "clients/control/control_subscriptions.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "clients/control/control_values.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::node {

namespace {

constexpr std::size_t work_window_max = std::size_t{4} << 20;

constexpr std::size_t remote_subscription_bytes_max = std::size_t{32} << 20;

std::string on_this_clock(const control::Join& request, WallTime now) {
  std::optional<wire::Cursor> cursor = wire::Cursor::decode(request.cursor());
  const std::uint64_t clock_ms = std::min(request.cursor_clock_ms(), wire::Cursor::time_ms_max);
  if (!cursor) return {};
  cursor->shift(wire::Cursor::offset(WallTime(WallClock::duration(clock_ms)), now));
  return cursor->encode();
}

// Such a pattern is a subscription to one group, which resumes by that group's positions.
bool is_literal_pattern(const control::Join& request) {
  return request.pattern() && !looks_like_pattern(request.name()) &&
         pattern_error(request.name()).empty();
}

class ControlSink final : public clients::Sink {
 public:
  ControlSink(ControlOutbox& outbox, std::uint64_t id, const control::Join& request)
      : outbox_(outbox),
        id_(id),
        pattern_(request.pattern()),
        sends_positions_(!pattern_ || (is_literal_pattern(request) && request.has_cursor())),
        window_(request.window()),
        work_window_(std::min<std::size_t>(request.work_window(), work_window_max)) {}

 private:
  bool congested() const override { return !outbox_.empty(); }
  void when_writable(std::function<void()> resume) override {
    outbox_.when_empty(std::move(resume));
  }

  void on_mark(const wire::CursorMark& mark) override { mark_ = mark; }

  void on_started(boost::system::error_code error, const Subscription& subscription) override {
    if (error) return outbox_.send(id_, control::make_answer(to_answer(error)));
    const GroupName group = subscription.group();
    name_ = group.name;
    const wire::GroupName name{group.name, group.creator};
    control::Joined answer;
    *answer.mutable_group() = control::to_proto(name);
    answer.set_group_id(control::to_proto(scribe::group_id(name, Id::bits)));
    // The messages of a log with subjects have their own names, like those of a pattern.
    answer.set_named(pattern_ || detail::SubscriptionReader::of(subscription).has_subjects());
    answer.set_new_consumer_at(detail::SubscriptionReader::of(subscription).new_consumer_at());
    answer.set_log_end(detail::SubscriptionReader::of(subscription).log_end());
    const auto start = detail::SubscriptionReader::of(subscription).member_start();
    answer.set_jobs_have_waited(start.have_jobs_waited);
    answer.set_may_be_unknown(start.may_be_unknown);
    answer.set_mode(static_cast<std::uint32_t>(subscription.mode()));
    send(control::make_answer(std::move(answer)), subscription.position());
  }

  void on_messages(const Message& run, std::uint32_t count,
                   const StreamPosition& position) override {
    send(count == 1 ? to_answer(run) : to_answer(run, count), position, &run);
  }

  bool on_mixed_run(const Message& run, std::uint32_t count,
                    const StreamPosition& position) override {
    control::AnswerEnvelope answer = to_answer(run, count);
    answer.header.mutable_message_batch()->set_values(is_value_run(run));
    answer.header.mutable_message_batch()->set_named(!is_value_run(run));
    send(std::move(answer), position);
    return true;
  }

  void on_notice(const Event& event, const StreamPosition& position) override {
    if (detail::SubscriptionReader::is_skip(event)) return send({}, position);
    control::AnswerEnvelope answer;
    control::Answer& header = answer.header;
    if (const auto* ended = std::get_if<RequestEnded>(&event))
      *header.mutable_request_ended() = to_answer(*ended);
    const auto* detached = std::get_if<Detached>(&event);
    if (detached && detached->reason) *header.mutable_failure() = to_answer(detached->reason);
    if (detached && !detached->reason) header.mutable_done();
    if (const auto* gap = std::get_if<Gap>(&event)) *header.mutable_gap() = to_answer(*gap);
    if (const auto* lost = std::get_if<Lost>(&event)) *header.mutable_lost() = to_answer(*lost);
    if (const auto* presence = std::get_if<Presence>(&event))
      *header.mutable_presence() = to_answer(*presence);
    if (std::holds_alternative<NoLast>(event)) header.mutable_no_last();
    if (const auto* sync = std::get_if<Sync>(&event))
      header.set_sync(std::to_underlying(sync->state));
    send(std::move(answer), position);
  }

  bool releases_consumer() const override { return true; }
  std::size_t window() const override { return window_; }
  std::size_t work_window() const override { return work_window_; }

  void on_recall() override {
    control::AnswerEnvelope event;
    event.header.set_recall(true);
    outbox_.send_event(id_, std::move(event));
  }

  void on_handed_back(std::uint64_t passed_on, std::uint64_t discarded, bool kept) override {
    control::AnswerEnvelope event;
    control::HandedBack& outcome = *event.header.mutable_handed_back();
    outcome.set_passed_on(passed_on);
    outcome.set_discarded(discarded);
    outcome.set_kept(kept);
    outbox_.send_event(id_, std::move(event));
  }

  void send(control::AnswerEnvelope event, const StreamPosition& position,
            const Message* source = nullptr) {
    if (event.header.has_message() || event.header.has_message_batch())
      uncredited_bytes +=
          wire::flow_bytes(event.body.size(), std::max(event.header.message_batch().count(), 1U));
    if (sends_positions_) {
      event.header.mutable_position()->set_epoch(position.epoch);
      event.header.mutable_position()->set_sequence(position.sequence);
    }
    control::set_mark(event.header, mark_);
    if (source != nullptr && (pattern_ || source->group.name != name_))
      event.header.set_matched_name(source->group.name);
    outbox_.send_event(id_, std::move(event));
  }

  ControlOutbox& outbox_;
  const std::uint64_t id_;
  const bool pattern_;
  const bool sends_positions_;
  const std::size_t window_;
  const std::size_t work_window_;
  std::string name_;       // of the group
  wire::CursorMark mark_;  // of the present event
};

}  // namespace

void ControlSubscriptions::join(std::uint64_t id, const control::Join& request) {
  if (request.has_shared_limits() && !progress_) {
    progress_ = std::make_shared<clients::ReportedProgress>();
    progress_->messages_max = request.shared_limits().messages_max();
    progress_->prefetch = request.shared_limits().prefetch();
    progress_->standby = request.shared_limits().standby();
    session_.track_progress(progress_);
  }
  if (session_.subscribe(std::to_string(id), {request.name(), request.creator()},
                         options_of(request), std::make_shared<ControlSink>(outbox_, id, request)))
    return;
  const std::string text = fmt::format(
      "one connection may join at most {} groups: open another connection", limits_.joins_max);
  outbox_.send(id, control::make_answer(failure_answer(errc::limit, text)));
}

JoinOptions ControlSubscriptions::options_of(const control::Join& request) const {
  JoinOptions options;
  const auto lowered = [](std::size_t limit, std::size_t wanted) {
    return wanted == 0 ? limit : std::min(limit, wanted);
  };
  options.queue_messages_max =
      lowered(limits_.subscription_messages_max, request.queue_messages_max());
  options.queue_bytes_max = lowered(limits_.subscription_bytes_max, request.queue_bytes_max());
  options.prefetch = request.job_prefetch();
  options.at_most_once = request.at_most_once();
  options.direct = request.direct();
  options.origin = scoped_to_client(client_, request.origin());
  options.token_only = request.token_only();
  options.token = request.token();
  options.presence = request.presence();
  options.last = request.last();
  options.tells_caught_up = request.tells_caught_up();
  options.pattern = request.pattern();
  options.queue_group = request.queue_group();

  // Taking an anycast keeps it from every other subscriber.
  options.accept_anycast = !request.no_anycast() && session_.permissions().may_take_work(
                                                        group_named_by(request), request.pattern());
  // A remote client's access to a single group is checked only in a plain join.
  const bool resumes = request.has_resume_after() && request.has_cursor();
  if (is_literal_pattern(request) && (resumes || !session_.client().is_local))
    options.pattern = options.accept_anycast = false;
  options.requests = request.requests();
  // An unknown policy counts as unset.
  const bool has_flow =
      request.flow() != 0 && request.flow() <= static_cast<std::uint32_t>(FlowPolicy::drop);
  options.flow = has_flow ? static_cast<FlowPolicy>(request.flow()) : limits_.flow;
  // While a remote client is out of reach, its messages wait here.
  if (!session_.client().is_local && options.flow != FlowPolicy::drop)
    options.queue_bytes_max = lowered(remote_subscription_bytes_max, request.queue_bytes_max());
  if (request.has_cursor())
    options.cursor = on_this_clock(request, session_.hub().timers.wall_now());
  options.name =
      request.subscriber().empty() ? fmt::format("client {}", client_) : request.subscriber();
  options.consumer = request.consumer();
  options.filter = request.filter();
  options.identity = request.identity();
  options.until_end = request.until_end();
  if (request.from_kind() != 0)
    options.from =
        ReplayStart{static_cast<ReplayStart::Kind>(request.from_kind()), request.from_value()};
  if (request.until_kind() != 0)
    options.until =
        ReplayStart{static_cast<ReplayStart::Kind>(request.until_kind()), request.until_value()};
  if (request.has_resume_after())
    options.resume_after =
        StreamPosition{request.resume_after().epoch(), request.resume_after().sequence()};
  return options;
}

void ControlSubscriptions::on_progress(const control::Progress& report) {
  for (const control::WorkDone& work : report.work()) {
    const std::string id = std::to_string(work.join());
    session_.confirm(id, work.count(),
                     {work.unfinished().data(), static_cast<std::size_t>(work.unfinished_size())},
                     work.finished());
    if (work.credit() != 0) session_.credit(id, work.credit());
    if (work.has_read()) session_.note_read(id, work.read());
    if (work.wants_caught_up()) session_.tell_when_caught_up(id);
    if (work.hand_back()) session_.hand_back(id, work.may_keep(), work.wants_outcome());
  }
  if (report.wants_losses()) session_.report_losses();
  if (!progress_) return;
  progress_->consumed += report.bytes();
  progress_->processed_anycasts(report.anycasts());
}

}  // namespace canopy::node
