// join: prints what is published to groups, or runs a command for each message.

#include <set>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "canopy/commands.hpp"
#include "canopy/descriptor_watch.hpp"
#include "canopy/durable/filter_check.hpp"
#include "canopy/durable/replay_end.hpp"
#include "canopy/output.hpp"
#include "canopy/shell_check.hpp"
#include "canopy/stop_signals.hpp"
#include "canopy/subscriber/backlog.hpp"
#include "canopy/subscriber/busy_reports.hpp"
#include "canopy/subscriber/consumer_position.hpp"
#include "canopy/subscriber/join_printer.hpp"
#include "canopy/subscriber/join_request.hpp"
#include "canopy/subscriber/loss_text.hpp"
#include "canopy/subscriber/message_command.hpp"
#include "canopy/subscriber/subscriber_output.hpp"
#include "canopy/subscriber/work_ledger.hpp"
#include "canopy/values.hpp"
#include "overlay/client/connection/resume_point.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::tools {

namespace asio = boost::asio;

namespace {

// How long a consumer that is exiting waits for a reader that takes nothing.
constexpr std::chrono::seconds reader_patience{30};
// How long a worker that is stopped waits to see whether the signal has ended its reader too.
constexpr std::chrono::milliseconds reader_exit_time{250};
constexpr std::size_t urgent_notices_max = 1024;  // further ones wait in the backlog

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
    check_daemon(context_, command_);
    for (const std::string& text : command_.groups) {
      warn_of_idle_filter(context_, text, command_.token, command_.filter);
      warn_of_changed_filter(context_, text, command_);
      add(parse_group(text));
    }
    if (ReplayEnd::is_by_time(command_) || shares()) watch_clock();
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

    std::size_t index = 0;
    ReplayEnd end;
    client::ResumePoint resume;
    bool joined = false;
    bool ended = false;
    std::optional<control::StreamPosition> position;  // of the last answer that was handled
    std::optional<control::Failure> suspended;        // by the daemon's shutdown
    std::optional<ConsumerPosition> consumer;
    std::uint64_t request = 0;
    bool complete = false;     // it has passed its end
    bool retrying = false;     // it subscribes again when retry_timer_ expires
    std::string retry_reason;  // as last reported
    WorkLedger::Account* work = nullptr;
  };

  // The entry of the backlog that is being handled.
  struct Current {
    const Membership* member = nullptr;
    std::uint32_t messages = 0;  // that are not done
    bool returnable = false;     // these two are as in Backlog::Entry
    bool earlier = false;
    bool returned = false;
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
    while (!backlog_.empty()) urgent_.push_back(backlog_.pop());
    for (const Backlog::Entry& next : std::exchange(urgent_, {})) {
      Membership& member = *memberships_[next.member];
      const control::Lost& lost = next.answer.header.lost();
      if (lost.count() == 0) continue;
      if (may_print) {
        on(member, lost);
      } else {
        complain(fmt::format("{}: {}", member.label, loss_text(lost)));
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
    backlog_.set_awaits_answer(true);
    work_.settle();
    backlog_.set_awaits_answer(false);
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
      disconnected();
      if (!context_.reconnector.reconnect(
              *outage_, DaemonService::groups, [this] { return finished(); }, deadline))
        break;
      reconnected();
    }
    for (const auto& member : memberships_) {
      if (!member->suspended) continue;
      if (!finished()) member->suspended->set_text("the daemon has shut down");
      end(*member, *member->suspended);
    }
    if (active_ != 0 && !output_closed_) throw Failure(*outage_);
    return true;
  }

  void disconnected() {
    for (const auto& member : memberships_) member->retrying = false;
    work_.disconnected();
  }

  void reconnected() {
    outage_.reset();
    lines_.reconnected();
    backlog_.reconnected();
    current_.earlier = current_.member != nullptr;
    current_.returnable = false;
    for (const auto& member : memberships_)
      if (member->consumer && !exec_) member->consumer->reconnected();
  }

  // Subscribes again without waiting for the end of the backlog. Only a log's readers have time.
  void rejoin_early() {
    const auto is_live = [](const auto& member) { return member->resume.is_live(); };
    if (!context_.client.hung_up() || over() || failed_on_loss_ ||
        std::ranges::none_of(memberships_, is_live) ||
        (command_.count != 0 && messages_wanted() == 0))
      return;
    disconnected();
    if (!context_.reconnector.try_reconnect([this] { return finished(); })) return;
    reconnected();
    backlog_.erase_if([](const Backlog::Entry& entry) {
      return entry.answer.header.failure().error() == static_cast<unsigned>(errc::shutting_down);
    });
    std::set<std::size_t> ending;
    for (const Backlog::Entry& entry : backlog_.entries())
      if (entry.answer.header.has_failure()) ending.insert(entry.member);
    for (const auto& member : memberships_) {
      if (member->ended || member->complete || ending.contains(member->index)) continue;
      if (!member->suspended) --active_;  // subscribe() counts it again
      subscribe(*member);
    }
  }

  // What --count still needs from the daemon.
  std::uint64_t messages_wanted() const {
    if (command_.count == 0) return 0;
    std::uint64_t have = received_ + (current_.returned ? 1 : current_.messages);
    for (const Backlog::Entry& entry : backlog_.entries())
      have += client::message_count(entry.answer.header);
    return command_.count - std::min(command_.count, have);
  }

  // Handles answers until the daemon has gone and the backlog is done. Returns false if the
  // deadline comes first.
  bool serve(Client::Deadline deadline) {
    Client& client = context_.client;
    const auto has_task = [&] {
      return over() || work_.is_recalled() || member_to_end() != nullptr ||
             (has_backlog() && (!lines_.full() || client.hung_up())) || can_report();
    };
    while (client.run(has_task, deadline)) {
      report_urgent();
      if (over()) return true;
      if (work_.is_recalled()) {
        settle_recall();
      } else if (Membership* member = member_to_end()) {
        find_until(*member);
      } else if (!lines_.full()) {
        if (!backlog_.empty()) receive_deferred();
      } else if (deadline && Clock::now() >= *deadline) {
        break;
      } else {  // the answers wait for the output
        rejoin_early();
        client.io().restart();
        client.io().run_one_for(std::chrono::milliseconds(50));
      }
    }
    return false;
  }

  // Wakes serve(), so that the time of --until also ends a group without messages. A worker
  // whose output is full learns of its losses.
  void watch_clock() {
    clock_timer_.expires_after(std::chrono::milliseconds(250));
    clock_timer_.async_wait([this](boost::system::error_code error) {
      if (error) return;
      if (shares() && lines_.full() && urgent_.empty()) busy_.ask_for_losses();
      watch_clock();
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
    backlog_.erase_if([](const Backlog::Entry&) { return true; });
    for (const auto& member : memberships_) member->resume.rewind(member->position);
  }

  // Notes what a new subscription depends on, which cannot wait for the answer's turn.
  void arrive(Membership& member, const control::AnswerEnvelope& answer) {
    using State = WorkLedger::Account::State;
    const control::Answer& header = answer.header;
    const bool is_work = work_.note(*member.work, header) != 0;
    if (header.has_handed_back() && member.work->state == State::returned) drop_returned(member);
    if (over() && shares() && header.has_lost()) backlog_.push({member.index, answer});
    if (over() || member.complete || (header.has_failure() && retries(member, header.failure())))
      return;
    const bool may_have_missed = member.resume.note(header);
    if (header.has_joined()) backlog_.set_daemon_can_hold(header.joined().can_hold());
    admit(member, answer, is_work && member.work->state != State::own);
    if (may_have_missed) admit(member, client::ResumePoint::unknown_loss(), false);
  }

  void admit(Membership& member, const control::AnswerEnvelope& answer, bool returnable) {
    if (!exec_ && !lines_.full() && !has_backlog() && !WorkLedger::is_handing_back(*member.work))
      return receive(member, answer);
    // In a log, and among the lines of a plain subscriber, a notice has to keep its place.
    const control::Answer& header = answer.header;
    if ((header.has_joined() || header.has_lost() || header.has_gap()) && (exec_ || shares()) &&
        member.resume.is_live() && urgent_.size() < urgent_notices_max)
      return urgent_.push_back({member.index, answer});
    backlog_.push({member.index, answer, returnable});
  }

  // Other workers have the jobs now.
  void drop_returned(const Membership& member) {
    current_.returned |= current_.member == &member && current_.returnable;
    backlog_.erase_if([&](const Backlog::Entry& entry) {
      return entry.member == member.index && entry.returnable;
    });
  }

  bool has_backlog() const { return !backlog_.empty() || !urgent_.empty(); }
  bool can_report() const { return !urgent_.empty() && !(context_.json && lines_.full()); }

  void report_urgent() {
    while (can_report() && !over()) {
      const Backlog::Entry next = std::move(urgent_.front());
      urgent_.pop_front();
      receive(*memberships_[next.member], next.answer);
    }
  }

  // Keeps in touch with the daemon while a command runs.
  void attend() {
    work_.poll();
    if (!context_.json) report_urgent();  // an event would cut into the command's output
    rejoin_early();
    if (urgent_.empty()) busy_.ask_for_losses();
    busy_.report_working();
  }

  void receive_deferred() {
    const Backlog::Entry next = backlog_.pop();
    Membership& member = *memberships_[next.member];
    current_ = {&member, client::message_count(next.answer.header), next.returnable, next.earlier};
    if (!member.complete) receive(member, next.answer);
    current_ = {};
  }

  // Nobody can take over the jobs of an earlier connection, so --fail-on-loss lets them finish.
  bool has_earlier_jobs() const {
    return (exec_ || shares()) &&
           (current_.earlier || (!backlog_.empty() && backlog_.entries().front().earlier));
  }

  bool enough() const { return command_.count > 0 && received_ >= command_.count; }
  bool finished() const {
    return stop_requested() || out_of_time_ || (failed_on_loss_ && !has_earlier_jobs()) ||
           output_closed_ || enough();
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
    membership->index = memberships_.size() - 1;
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
          if (answer.header.has_failure()) return arrive(member, answer);
          member.end.set_log_end(answer.header.history().last());
          start_join(member);
        });
  }

  void start_join(Membership& member) {
    auto request = join_request(context_, command_, member.group, messages_wanted());
    member.resume.prepare(*request.header.mutable_join());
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
    const bool has_messages = client::message_count(header) != 0;
    if (header.has_joined() && !member.joined) member.end.set_start(header.position().sequence());
    if (header.has_joined()) member.named = header.joined().pattern();
    if (member.named && has_messages)
      printer_.set_matched_name(
          member, header.matched_name().empty() ? member.group.name : header.matched_name());
    dispatch(member, answer);
    // A gap that makes the command fail is not committed, so the next run reports it again.
    if (header.has_position() && !has_messages && !failed_on_loss_ &&
        !member.end.is_after_until(header.position().sequence()))
      pass(member, header.position().epoch(), header.position().sequence());
    if (header.has_position())
      member.position = header.position();
    else if (header.has_joined())
      member.position.reset();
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
    check_joined(command_, member.label, joined);
    member.retry_reason.clear();
    const bool again = std::exchange(member.joined, true);
    member.group = from_proto(joined.group());  // with its creator
    printer_.joined(member, joined, again);
  }

  void on(Membership& member, const control::Message& message, const wire::Content& content) {
    take(member, message, content.headers, content.payload.view());
    if (!exec_) count_progress(content.payload.size(), 1, message.anycast() || shares());
  }

  // A daemon counts only the work that it has sent itself.
  void count_progress(std::size_t bytes, std::uint32_t count, bool is_work) {
    lines_.commit({wire::flow_bytes(bytes, count), is_work && !current_.earlier ? count : 0});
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
    if (!exec_) count_progress(batch.size(), run.count(), shares());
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
    report_urgent();
    lines_.drain();  // events keep their place before the command's output
    out_of_time_ = deadline_ && Clock::now() >= *deadline_;
    if (finished() || current_.returned) return false;
    if (is_work) ++member.work->started;
    const std::string& group = printer_.message_label(member);
    const int status = exec_->run(group, message, headers, payload, [this] { attend(); });
    --current_.messages;
    if (status == 0) count_progress(payload.size(), 1, is_work);
    // A message that makes its command fail would end one worker after another.
    if (is_work && (status == 0 ||
                    !(stop_requested() || (received_ == 0 && is_mistyped(*command_.exec, status)))))
      work_.command_ended(*member.work);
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
    --active_;
    if (!is_outage(cause) || !context_.reconnector.enabled()) return end(member, failure);
    member.suspended = failure;
    outage_ = cause;
  }

  // Returns true if it will subscribe again. A subscription to a durable group outlasts an outage
  // of the storage, and so must a resumption.
  bool retries(Membership& member, const control::Failure& failure) {
    const Failure cause(failure.text(), failure.error());
    if (!(member.resume.is_in_log() && is_temporary(cause)) &&
        !context_.reconnector.may_retry(cause))
      return false;
    retry_later(member, failure.text());
    return true;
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
  Backlog backlog_{context_.client};
  std::deque<Backlog::Entry> urgent_;  // notices that overtake the backlog
  Current current_;
  BusyReports busy_{context_.client};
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
  bool failed_on_loss_ = false;
  bool output_closed_ = false;
};

}  // namespace

int run(Context& context, const JoinCommand& command) { return Joining(context, command).run(); }

}  // namespace canopy::tools
