// join: prints what is published to groups, or runs a command for each message.

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "canopy/commands.hpp"
#include "canopy/descriptor_watch.hpp"
#include "canopy/durable/filter_check.hpp"
#include "canopy/durable/replay_end.hpp"
#include "canopy/output.hpp"
#include "canopy/stop_signals.hpp"
#include "canopy/subscriber/consumer_position.hpp"
#include "canopy/subscriber/join_printer.hpp"
#include "canopy/subscriber/loss_text.hpp"
#include "canopy/subscriber/message_command.hpp"
#include "canopy/subscriber/subscriber_output.hpp"
#include "canopy/subscriber/work_ledger.hpp"
#include "canopy/values.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::tools {

namespace asio = boost::asio;

namespace {

// How long a consumer that is exiting waits for a reader that takes nothing.
constexpr std::chrono::seconds reader_patience{30};
// How long a worker that is stopped waits to see whether the signal has ended its reader too.
constexpr std::chrono::milliseconds reader_exit_time{250};
// Bytes of unconfirmed work for each group. A remote daemon needs more to fill a long link.
constexpr std::uint32_t local_work_window = 2U << 20;
constexpr std::uint32_t remote_work_window = 4U << 20;
// Of deferred answers other than work, which the window limits.
constexpr std::size_t deferred_bytes_max = std::size_t{256} << 10;
constexpr std::size_t settling_bytes_max = std::size_t{32} << 20;  // while a hand-back is awaited

class Joining {
 public:
  Joining(Context& context, const JoinCommand& command)
      : context_(context),
        command_(command),
        signals_(context.client.io(), {.on_hangup = command.exec.has_value()}),
        output_(context.client.io(), STDOUT_FILENO, 0),
        format_(command.raw, command.count == 1, context.json),
        lines_(context.client, format_.delimiter()) {
    // Where nobody reads standard output any more, the groups are left before
    // the next message comes.
    if (output_.works()) output_.wait([this] { output_closed_ = true; });
    if (command.exec) exec_.emplace(*command.exec);
    if (exec_ && !command.consumer.empty()) {
      committer_.emplace(context.client.address());
      committer_reconnector_.emplace(*committer_, context.reconnector.window());
    }
  }

  int run() {
    if (context_.timeout) deadline_ = Clock::now() + *context_.timeout;
    if (command_.until_end || !command_.filter.empty())
      context_.client.require_log_labels(command_.until_end ? "--until-end" : "--filter",
                                         context_.deadline());
    for (const std::string& text : command_.groups)
      warn_of_idle_filter(context_, text, command_.token, command_.filter);
    for (const std::string& text : command_.groups) add(parse_group(text));
    if (ReplayEnd::is_by_time(command_)) watch_clock();
    bool in_time = true;
    try {
      in_time = follow(deadline_) && !out_of_time_;
    } catch (const OutputClosed&) {
      output_closed_ = true;
    } catch (const Failure&) {
      lines_.drain();
      leave_work();
      throw;
    }
    // A reader that has gone away by itself may have failed, so nothing more is committed.
    if (output_closed_ && !stop_requested() && !enough() && !all_complete()) {
      leave_work();
      if (failed_on_loss_) return 1;
      throw OutputClosed();
    }
    close();
    if (failed_on_loss_) return 1;
    // The end of the connection leaves the groups.
    const bool endless = command_.count == 0 && !command_.until_end && !command_.until;
    if (enough() || all_complete() || (endless && all_joined())) return 0;
    if (stop_requested()) return 1;
    if (in_time) return 1;  // a membership ended; said already
    const std::string missing = not_in_time();
    if (!missing.empty())
      throw Failure(fmt::format("could not join {} in time: try a longer --timeout", missing));
    if (endless) return 1;  // a membership ended; said already
    if (command_.until) throw Failure("--timeout expired before the replay reached --until");
    if (command_.until_end) throw Failure("--timeout expired before the end of the log");
    throw Failure(fmt::format("{} of {} messages arrived before --timeout expired", received_,
                              command_.count));
  }

 private:
  using Clock = std::chrono::steady_clock;

  struct Membership : JoinedGroup {
    explicit Membership(const JoinCommand& command) : end(command) {}

    ReplayEnd end;
    bool joined = false;
    bool ended = false;
    bool has_last = false;                            // --last has been answered
    std::optional<control::StreamPosition> position;  // to resume after
    std::optional<control::Failure> suspended;        // by the daemon's shutdown
    std::optional<ConsumerPosition> consumer;
    std::uint64_t request = 0;
    bool complete = false;     // it has passed its end
    bool retrying = false;     // it subscribes again when retry_timer_ expires
    std::string retry_reason;  // as last reported
    WorkLedger::Account* work = nullptr;
  };

  // An answer that was read ahead, and waits for the command or the output.
  struct Deferred {
    Membership* member;
    control::AnswerEnvelope answer;
    std::size_t bytes;  // 0 for work
  };

  // Writes the rest of the output, and commits what the reader takes.
  void close() {
    closing_ = true;
    if (command_.consumer.empty() || exec_) {
      try {
        if (!output_closed_ && !lines_.drain() && !shares())
          complain("warning: the output is full, so the last messages were not written");
      } catch (const OutputClosed&) {
        output_closed_ = true;
        leave_work();
        if (failed_on_loss_) return;
        throw;
      }
    } else {
      for (const auto& member : memberships_)
        if (member->work->received == 0) context_.client.cancel(member->request);
      context_.client.set_reading(true);
      await_reader();
    }
    leave_work();
    for (const auto& member : memberships_)
      if (member->consumer && !member->ended) member->consumer->finish();
  }

  void leave_work() {
    closing_ = true;
    // A pipe whose reader has gone reports an error at once.
    pollfd output{STDOUT_FILENO, 0, 0};
    while (!output_closed_ && work_.has_unread_lines()) {
      const bool waits = stop_requested() && !stop_overdue(reader_exit_time);
      output_closed_ = ::poll(&output, 1, waits ? 10 : 0) > 0;
      if (!waits) break;
    }
    const bool may_print = !output_closed_ && lines_.written() == lines_.appended();
    work_.close(output_closed_);
    if (shares() && !enough()) report_deferred_losses(may_print);
    for (const auto& member : memberships_) report_work(*member, may_print);
    // The grace of a stop may be over, so one attempt has to do.
    if (may_print) lines_.write_once();
  }

  // Jobs were dropped behind those that this worker has not got to.
  void report_deferred_losses(bool may_print) {
    for (const Deferred& next : std::exchange(deferred_, {})) {
      const control::Lost& lost = next.answer.header.lost();
      if (lost.count() == 0) continue;
      if (may_print) {
        on(*next.member, lost);
      } else {
        complain(fmt::format("{}: {}", next.member->label, loss_text(lost)));
        failed_on_loss_ = command_.fail_on_loss;
      }
    }
  }

  void report_work(Membership& member, bool may_print) {
    if (const std::uint64_t count = std::exchange(member.work->passed_on, 0); count != 0)
      complain(fmt::format("{}: handed {} {} back to the other workers", member.label, count,
                           count == 1 ? "message" : "messages"));
    const std::uint64_t count = std::exchange(member.work->discarded, 0);
    if (count == 0) return;
    complain(fmt::format("{}: {} {} lost, because no other worker could take over", member.label,
                         count, count == 1 ? "message" : "messages"));
    failed_on_loss_ = command_.fail_on_loss;
    if (!context_.json || !may_print) return;
    control::Lost lost;
    lost.set_count(count);
    lost.set_cause(static_cast<std::uint32_t>(LossCause::not_subscribed));
    on(member, lost);
  }

  void settle_recall() {
    if (!work_.is_recalled()) return;
    settling_ = true;
    work_.settle();
    settling_ = false;
    for (const auto& member : memberships_) report_work(*member, true);
  }

  void await_reader() {
    asio::io_context& io = context_.client.io();
    std::uint64_t consumed = 0;
    for (auto give_up_at = Clock::now() + reader_patience;;) {
      if (stop_requested()) drop_unwritten_messages();
      lines_.count_read();
      if (lines_.consumed() == lines_.appended() || output_closed_) return;
      // The rest of the buffer waits for the reader without a limit, as any output does.
      if (std::exchange(consumed, lines_.consumed()) != lines_.consumed() ||
          lines_.written() < lines_.appended())
        give_up_at = Clock::now() + reader_patience;
      if (stop_overdue() || Clock::now() >= give_up_at)
        return complain("warning: the output has unread messages, which the next run repeats");
      try {
        io.restart();
        io.run_one_for(std::chrono::milliseconds(5));
      } catch (const OutputClosed&) {
        output_closed_ = true;
      }
    }
  }

  // The log still has them. A message that has been written in part is completed.
  void drop_unwritten_messages() {
    for (const auto& member : memberships_)
      lines_.truncate(member->consumer->message_end(lines_.written()));
  }

  // Receives across restarts of the daemon. Returns false if the deadline comes first.
  bool follow(Client::Deadline deadline) {
    while (true) {
      active_ = 0;
      for (const auto& member : memberships_)
        if (!member->ended && !member->complete) subscribe(*member);
      try {
        const bool in_time = serve(deadline);
        if (finished() || !in_time || !outage_) return in_time;
      } catch (const Failure& failure) {
        if (!is_outage(failure)) throw;
        outage_ = failure;
        if (command_.until) drop_deferred();
      }
      for (const auto& member : memberships_) member->retrying = false;
      work_.disconnected();
      if (!context_.reconnector.reconnect(
              *outage_, DaemonService::groups, [this] { return finished(); }, deadline))
        break;
      outage_.reset();
      lines_.reconnected();
      for (const auto& member : memberships_)
        if (member->consumer && !exec_) member->consumer->reconnected();
    }
    for (const auto& member : memberships_) {
      if (!member->suspended) continue;
      if (!finished()) member->suspended->set_text("the daemon has shut down");
      end(*member, *member->suspended);
    }
    if (active_ != 0 && !output_closed_) throw Failure(*outage_);
    return true;
  }

  // Handles the answers of one connection. Returns false if the deadline comes first.
  bool serve(Client::Deadline deadline) {
    Client& client = context_.client;
    const auto has_task = [&] {
      return over() || work_.is_recalled() || member_to_end() != nullptr ||
             (!deferred_.empty() && (can_proceed() || client.hung_up()));
    };
    while (client.run(has_task, deadline)) {
      if (over()) return true;
      if (work_.is_recalled()) {
        settle_recall();
      } else if (Membership* member = member_to_end()) {
        find_until(*member);
      } else if (can_proceed()) {
        receive_deferred();
      } else if (deadline && Clock::now() >= *deadline) {
        break;
      } else {  // the daemon has gone, but its last answers still wait for the output
        client.io().restart();
        client.io().run_one_for(std::chrono::milliseconds(50));
      }
    }
    return false;
  }

  // Wakes serve(), so that the time of --until also ends a group without messages.
  void watch_clock() {
    clock_timer_.expires_after(std::chrono::milliseconds(250));
    clock_timer_.async_wait([this](boost::system::error_code error) {
      if (!error) watch_clock();
    });
  }

  static bool needs_until(const Membership& member) {
    return member.joined && !member.complete && !member.ended && !member.suspended &&
           member.end.needs_until();
  }

  Membership* member_to_end() const {
    if (!ReplayEnd::is_by_time(command_)) return nullptr;
    for (const auto& member : memberships_)
      if (needs_until(*member)) return member.get();
    return nullptr;
  }

  void find_until(Membership& member) {
    const auto stop = [this] {
      out_of_time_ = deadline_ && Clock::now() >= *deadline_;
      return finished();
    };
    about(member.label,
          [&] { member.end.find_until(context_.client.address(), member.group, stop); });
    check_until(member);
  }

  // Ends the membership if everything up to --until has been taken.
  void check_until(Membership& member) {
    if (!member.position || !member.end.reaches_until(member.position->sequence()) ||
        member.complete || finished())
      return;
    reach_end(member);
    member.end.warn_if_empty(member.label);
  }

  // find_until() may fail while answers are waiting. The next subscription brings them again.
  void drop_deferred() {
    deferred_.clear();
    deferred_bytes_ = 0;
  }

  void arrive(Membership& member, const control::AnswerEnvelope& answer) {
    const bool is_work = work_.note(*member.work, answer.header) != 0;
    if (over() && shares() && answer.header.has_lost()) deferred_.push_back({&member, answer, 0});
    if (over() || member.complete) return;
    if (!work_.is_active() || !(exec_ || settling_ || lines_.full() || !deferred_.empty()))
      return receive(member, answer);
    deferred_.push_back({&member, answer, is_work ? 0 : sizeof(Deferred) + answer.body.size()});
    deferred_bytes_ += deferred_.back().bytes;
    if (deferred_bytes_ > (settling_ ? settling_bytes_max : deferred_bytes_max))
      context_.client.set_reading(false);
  }

  static bool has_returned_work(const Membership& member) {
    return member.work->state == WorkLedger::Account::State::returned;
  }

  bool can_proceed() const {
    const Deferred& next = deferred_.front();
    return !lines_.full() || (next.bytes == 0 && has_returned_work(*next.member));
  }

  void receive_deferred() {
    const Deferred next = std::move(deferred_.front());
    deferred_.pop_front();
    if (std::exchange(deferred_bytes_, deferred_bytes_ - next.bytes) > deferred_bytes_max &&
        deferred_bytes_ <= deferred_bytes_max)
      context_.client.set_reading(true);
    if (next.member->complete || (next.bytes == 0 && has_returned_work(*next.member))) return;
    receive(*next.member, next.answer);
  }

  bool enough() const { return command_.count > 0 && received_ >= command_.count; }
  bool finished() const {
    return stop_requested() || out_of_time_ || failed_on_loss_ || output_closed_ || enough();
  }
  bool over() const { return closing_ || finished() || active_ == 0; }

  bool all_complete() const {
    return std::ranges::all_of(memberships_, [](const auto& member) { return member->complete; });
  }

  bool all_joined() const {
    for (const auto& membership : memberships_)
      if (!membership->joined || membership->ended) return false;
    return true;
  }

  std::string not_in_time() const {
    std::string missing;
    for (const auto& membership : memberships_)
      if (!membership->joined && !membership->ended)
        missing += (missing.empty() ? "" : ", ") + membership->label;
    return missing;
  }

  void add(const wire::GroupName& group) {
    auto& membership = memberships_.emplace_back(std::make_unique<Membership>(command_));
    membership->group = group;
    membership->work = &work_.add_account(shares());
    membership->given_creator = group.creator;
    membership->label = display_name(group, "");
    if (command_.consumer.empty()) return;
    auto commit = control::group_request(&control::Request::mutable_commit, group, command_.token);
    commit.header.mutable_commit()->set_consumer(command_.consumer);
    membership->consumer.emplace(committer_ ? *committer_ : context_.client,
                                 committer_ ? *committer_reconnector_ : context_.reconnector,
                                 lines_, std::move(commit));
  }

  void subscribe(Membership& member) {
    member.suspended.reset();
    ++active_;
    if (member.end.needs_log_end()) return find_end(member);
    start_join(member);
  }

  void find_end(Membership& member) {
    member.request = context_.client.start(
        control::group_request(&control::Request::mutable_history, member.group, command_.token),
        [this, &member](const control::AnswerEnvelope& answer, bool) {
          if (over() || !member.end.needs_log_end()) return;
          // A token may watch without seeing the history. The daemon's end then applies.
          if (answer.header.failure().error() == static_cast<unsigned>(errc::denied))
            return start_join(member);
          if (answer.header.has_failure()) return on(member, answer.header.failure());
          member.end.set_log_end(answer.header.history().last());
          start_join(member);
        });
  }

  void start_join(Membership& member) {
    auto request =
        control::group_request(&control::Request::mutable_join, member.group, command_.token);
    control::Join& join = *request.header.mutable_join();
    join.set_pattern(command_.pattern);
    join.set_queue_group(command_.queue_group);
    join.set_no_positions(command_.no_positions);
    join.set_presence(command_.presence);
    join.set_last(command_.last);
    if (command_.last && !member.has_last) member.position.reset();
    join.set_until_end(command_.until_end);
    if (member.position && !shares()) *join.mutable_resume_after() = *member.position;
    join.set_no_anycast(command_.no_anycast);
    if (command_.flow) join.set_flow(static_cast<std::uint32_t>(*command_.flow));
    join.set_batches(true);
    join.set_consumer(command_.consumer);
    join.set_named_batches(true);
    join.set_filter(command_.filter);
    if (command_.from) {
      join.set_from_kind(static_cast<std::uint32_t>(command_.from->kind));
      join.set_from_value(command_.from->value);
    }
    join.set_subscriber(command_.name.empty() ? fmt::format("canopy join, pid {}", ::getpid())
                                              : command_.name);
    join.set_identity(command_.name);
    join.set_work_window(context_.client.address().server ? remote_work_window : local_work_window);
    join.set_messages_max(command_.count == 0 ? 0 : command_.count - received_);
    join.set_prefetch(
        static_cast<std::uint32_t>(std::min<std::uint64_t>(command_.prefetch, UINT32_MAX)));
    member.request = context_.client.start(
        std::move(request),
        [this, &member](const control::AnswerEnvelope& answer, bool) { arrive(member, answer); });
  }

  void receive(Membership& member, const control::AnswerEnvelope& answer) {
    const control::Answer& header = answer.header;
    if (!header.has_joined() && !header.has_failure() && needs_until(member)) {
      find_until(member);
      if (member.complete || finished()) return;
    }
    const bool rejoined = header.has_joined() && member.joined;
    if (header.has_joined() && !rejoined) member.end.set_start(header.position().sequence());
    if (header.has_joined()) member.named = header.joined().pattern();
    if (member.named)
      printer_.set_matched_name(
          member, header.matched_name().empty() ? member.group.name : header.matched_name());
    dispatch(member, answer);
    // A gap that makes the command fail is not committed, so the next run reports it again.
    const bool has_messages = header.has_message() || header.has_message_batch();
    if (header.has_position() && !has_messages && !failed_on_loss_ &&
        !member.end.is_after_until(header.position().sequence()))
      pass(member, header.position().epoch(), header.position().sequence());
    if (rejoined && (shares() || !(member.position && header.has_position()))) {
      control::Lost unknown;
      unknown.set_on_the_way(true);
      unknown.set_cause(static_cast<std::uint32_t>(LossCause::not_subscribed));
      on(member, unknown);
    }
    if (header.has_position())
      member.position = header.position();
    else if (header.has_joined())
      member.position.reset();
    member.has_last |= has_messages || header.has_no_last();
    check_until(member);
  }

  // Everything up to this position has been printed or processed.
  void pass(Membership& member, std::uint64_t epoch, std::uint64_t sequence) {
    if (!member.consumer) return;
    if (exec_)
      member.consumer->processed(epoch, sequence, deadline_);
    else
      member.consumer->printed(epoch, sequence);
  }

  void reach_end(Membership& member) {
    member.complete = true;
    --active_;
  }

  bool shares() const { return !command_.queue_group.empty(); }

  void dispatch(Membership& member, const control::AnswerEnvelope& answer) {
    const control::Answer& header = answer.header;
    switch (header.what_case()) {
      case control::Answer::kMessage: return on(member, header.message(), answer.content());
      case control::Answer::kMessageBatch: return on(member, header.message_batch(), answer.body);
      case control::Answer::kNoLast: return printer_.no_last(member);
      case control::Answer::kJoined: return on(member, header.joined());
      case control::Answer::kPresence: return printer_.presence(member, header.presence());
      case control::Answer::kLost: return on(member, header.lost());
      case control::Answer::kGap: return on(member, header.gap());
      case control::Answer::kFailure: return on(member, header.failure());
      case control::Answer::kDone: return reach_end(member);
      default: return;  // of a later version
    }
  }

  void on(Membership& member, const control::Joined& joined) {
    if (command_.pattern && !joined.pattern())
      throw Failure("this daemon does not support patterns: upgrade canopyd");
    if (shares() && !joined.queue_group())
      throw Failure("this daemon does not support queue groups: upgrade canopyd");
    if ((command_.from || member.consumer) &&
        control::mode_of(joined.mode()) != wire::GroupMode::durable)
      throw Failure("this daemon does not support durable groups: upgrade canopyd");
    if (command_.until && control::mode_of(joined.mode()) != wire::GroupMode::durable)
      throw Failure(fmt::format("{}: --until needs a durable group", member.label));
    member.retry_reason.clear();
    const bool again = std::exchange(member.joined, true);
    member.group = from_proto(joined.group());  // with its creator
    printer_.joined(member, joined, again);
  }

  void on(Membership& member, const control::Message& message, const wire::Content& content) {
    take(member, message, content.headers, content.payload.view());
    lines_.commit(
        {wire::flow_bytes(content.payload.size(), 1), message.anycast() || shares() ? 1U : 0U});
  }

  void on(Membership& member, const control::MessageBatch& run, const Buffer& batch) {
    control::Message message;
    *message.mutable_id() = run.id();
    message.set_epoch(run.epoch());
    message.set_stored_at_ms(run.stored_at_ms());
    message.set_position(run.position());
    wire::Headers headers;
    for (wire::BatchReader reader(batch.view(), run.count()); !reader.done() && !enough();) {
      std::string_view content = reader.next();
      if (run.named()) {
        const wire::NamedEntry entry = wire::NamedEntry::parse(content);
        printer_.set_matched_name(member, entry.name);
        message.mutable_id()->set_sequence(entry.number);
        content = entry.content;
      }
      const std::string_view payload = wire::BatchReader(content, 1).next_payload(headers);
      if (!take(member, message, headers, payload)) break;
      message.mutable_id()->set_sequence(message.id().sequence() + 1);
      message.set_position(message.position() + 1);
    }
    lines_.commit({wire::flow_bytes(batch.size(), run.count()), shares() ? run.count() : 0});
  }

  // Returns false if this message and all later ones are left for the next run.
  bool take(Membership& member, const control::Message& message, const wire::Headers& headers,
            std::string_view payload) {
    if (member.end.excludes(message)) {
      reach_end(member);
      return false;
    }
    if (!exec_) {
      const std::uint64_t begin = lines_.appended();
      printer_.append(member, message, headers, payload);
      if (shares() || message.anycast()) work_.printed(*member.work, begin);
    } else if (!execute(member, message, headers, payload)) {
      return false;
    }
    ++received_;
    if (message.epoch() != 0) pass(member, message.epoch(), message.position());
    return true;
  }

  bool execute(const Membership& member, const control::Message& message,
               const wire::Headers& headers, std::string_view payload) {
    const bool is_work = shares() || message.anycast();
    work_.poll();
    if (!finished()) settle_recall();
    lines_.drain();  // events keep their place before the command's output
    out_of_time_ = deadline_ && Clock::now() >= *deadline_;
    if (finished() || (is_work && has_returned_work(member))) return false;
    if (is_work) ++member.work->started;
    const std::string& group = printer_.message_label(member);
    const int status = exec_->run(group, message, headers, payload, [this] { work_.poll(); });
    // A message that makes its command fail would end one worker after another.
    if (is_work && (status == 0 || !stop_requested())) work_.command_ended(*member.work);
    if (status == 0 || stop_requested()) return status == 0;
    const bool stored = message.epoch() != 0;
    throw Failure(fmt::format(
        "{}: the command failed with status {}{}{}", group, status,
        stored ? fmt::format(" for message #{}", message.position()) : "",
        stored && member.consumer ? ", which was not committed: the next run starts with it" : ""));
  }

  void on(Membership& member, const control::Lost& lost) {
    if (control::cause_of(lost.cause()) == LossCause::restored) member.end.forget_positions();
    printer_.lost(member, lost);
    failed_on_loss_ = command_.fail_on_loss;
  }

  void on(Membership& member, const control::Gap& gap) {
    printer_.gap(member, member.end.clipped(gap));
    failed_on_loss_ = command_.fail_on_loss;
  }

  void on(Membership& member, const control::Failure& failure) {
    const Failure cause(failure.text(), failure.error());
    // A subscription to a durable group outlasts an outage of the storage, and so must a
    // resumption.
    const bool resumes_log = member.position && durable::is_log_epoch(member.position->epoch());
    if ((resumes_log && is_temporary(cause)) || context_.reconnector.may_retry(cause))
      return retry_later(member, failure.text());
    --active_;
    if (!is_outage(cause) || !context_.reconnector.enabled()) return end(member, failure);
    member.suspended = failure;
    outage_ = cause;
  }

  void retry_later(Membership& member, const std::string& reason) {
    if (std::exchange(member.retry_reason, reason) != reason)
      complain(fmt::format("{}: {}; trying again", member.label, reason));
    member.retrying = true;
    if (std::exchange(retry_timer_set_, true)) return;
    retry_timer_.expires_after(Reconnector::retry_pause);
    retry_timer_.async_wait([this](boost::system::error_code error) {
      if (error) return;
      retry_timer_set_ = false;
      for (const auto& waiting : memberships_) {
        if (closing_ || !std::exchange(waiting->retrying, false)) continue;
        --active_;  // subscribe() counts it again
        subscribe(*waiting);
      }
    });
  }

  void end(Membership& member, const control::Failure& failure) {
    member.ended = true;
    printer_.ended(member, failure, member.joined);
  }

  Context& context_;
  const JoinCommand& command_;
  StopSignals signals_;
  DescriptorWatch output_;
  PayloadFormat format_;
  SubscriberOutput lines_;
  JoinPrinter printer_{command_, context_.json, format_, lines_};
  WorkLedger work_{context_.client, lines_, !command_.consumer.empty()};
  std::deque<Deferred> deferred_;
  std::size_t deferred_bytes_ = 0;
  asio::steady_timer retry_timer_{context_.client.io()};
  asio::steady_timer clock_timer_{context_.client.io()};
  std::optional<MessageCommand> exec_;
  // With --exec, commits have their own connection. On the other, their answers would wait behind
  // the messages that have not been processed yet.
  std::optional<Client> committer_;
  std::optional<Reconnector> committer_reconnector_;
  Client::Deadline deadline_;
  std::optional<Failure> outage_;
  std::vector<std::unique_ptr<Membership>> memberships_;
  std::uint64_t received_ = 0;
  std::size_t active_ = 0;
  bool retry_timer_set_ = false;
  bool out_of_time_ = false;  // --timeout has expired between two commands
  bool closing_ = false;
  bool settling_ = false;
  bool failed_on_loss_ = false;
  bool output_closed_ = false;
};

}  // namespace

int run(Context& context, const JoinCommand& command) { return Joining(context, command).run(); }

}  // namespace canopy::tools
