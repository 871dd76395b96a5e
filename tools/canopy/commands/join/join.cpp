// join: subscribes to groups, also after an outage, and passes the answers to JoinDelivery.

#include <fmt/format.h>
#include <unistd.h>

#include <canopy/pattern.hpp>

#include "base/list_text.hpp"
#include "canopy/commands/join/busy_reports.hpp"
#include "canopy/commands/join/join_closing.hpp"
#include "canopy/commands/join/join_request.hpp"
#include "canopy/daemon/filter_check.hpp"
#include "canopy/input/descriptor_watch.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t urgent_notices_max = 1024;  // further ones wait in the backlog

class Joining {
 public:
  Joining(Context& context, const JoinCommand& command) : context_(context), command_(command) {
    // Where nobody reads standard output any more, the groups are left before
    // the next message comes.
    if (output_.works()) output_.wait([this] { state_.stop(JoinStop::output_closed); });
    if (command_.exec && !command.consumer.empty())
      committer_.emplace(context.client.uplink().daemons(), context.client.window());
  }

  int run() {
    if (context_.timeout) join_.deadline = Clock::now() + *context_.timeout;
    check_daemon(context_, command_);
    for (const std::string& text : command_.groups) {
      warn_of_idle_filter(context_, text, command_.token, command_.filter);
      warn_of_changed_filter(context_, text, command_);
      add(parse_group(text));
    }
    if (ReplayEnd::is_by_time(command_) || join_.shares()) watch_clock();
    try {
      if (!follow()) state_.stop(JoinStop::timeout);
    } catch (const OutputClosed&) {
      state_.stop(JoinStop::output_closed);
    } catch (const Failure&) {
      join_.lines.drain();
      leave_work(join_, delivery_);
      throw;
    }
    join_.note_signal();
    if (state_.may_commit()) {
      close_join(join_, delivery_);
    } else {
      leave_work(join_, delivery_);
      if (!state_.has(JoinStop::loss)) throw OutputClosed();
    }
    return exit_status();  // the end of the connection leaves the groups
  }

 private:
  using Clock = std::chrono::steady_clock;

  int exit_status() {
    join_.note_signal();
    const JoinState::Result result = state_.result();
    if (result == JoinState::Result::success) return 0;
    if (result == JoinState::Result::failure) return 1;
    if (result == JoinState::Result::not_joined) {
      std::string missing;
      for (const Membership& member : join_.members)
        if (state_.is_joining(member.index))
          missing += (missing.empty() ? "" : ", ") + member.label;
      throw Failure(fmt::format("could not join {} in time: try a longer --timeout", missing));
    }
    if (command_.until) throw Failure("--timeout expired before the replay reached --until");
    if (command_.until_end) throw Failure("--timeout expired before the end of the log");
    throw Failure(fmt::format("{} of {} messages arrived before --timeout expired",
                              state_.received(), command_.count));
  }

  void add(const wire::GroupName& group) {
    Membership& member = join_.members.emplace_back(command_);
    member.index = join_.members.size() - 1;
    member.group = group;
    member.work = &join_.work.add_account(join_.shares());
    member.given_creator = group.creator;
    member.label = display_name(group, "");
    member.request = std::make_unique<client::ResumingJoin>(
        context_.client.uplink(),
        client::ResumingJoin::Hooks{
            .request = [this, &member] { return next_request(member); },
            .answered = [this, &member](const auto& answer) { arrive(member, answer); },
            .retries = [this, &member](const auto& failure) { return retries(member, failure); },
            .interrupted = [this, &member] { join_.work.interrupted(*member.work); }});
    if (command_.consumer.empty()) return;
    auto commit = control::group_request(&control::Request::mutable_commit, group, command_.token);
    commit.header.mutable_commit()->set_consumer(command_.consumer);
    member.consumer.emplace(committer_ ? *committer_ : context_.client, join_.lines,
                            std::move(commit));
  }

  // Receives across restarts of the daemon. Returns false if the deadline comes first.
  bool follow() {
    Client& client = context_.client;
    client.set_resumer({[this] { return on_offline(); }, [this] { on_online(); }});
    client.prefer_majority();
    if (committer_) committer_->prefer_majority();
    for (Membership& member : join_.members) member.request->start();
    const auto is_finished = [this] { return join_.finished(); };
    while (true) {
      try {
        return serve();
      } catch (const Failure& failure) {
        if (!is_outage(failure)) throw;
        if (command_.until) drop_deferred();
        if (client.reconnect(failure, DaemonService::groups, is_finished, join_.deadline)) continue;
        end_suspended();
        if (state_.has_active() && !state_.has(JoinStop::output_closed)) throw;
        return true;
      }
    }
  }

  void end_suspended() {
    for (Membership& member : join_.members) {
      if (!member.suspension || !state_.is_active(member.index)) continue;
      if (!join_.finished()) member.suspension->set_text("the daemon has shut down");
      delivery_.end(member, *member.suspension);
    }
  }

  // Handles answers until the command is over. Returns false if the deadline comes first. Throws
  // once the daemon has gone and the backlog is done.
  bool serve() {
    Client& client = context_.client;
    const auto has_task = [&] {
      return join_.over() || join_.work.is_recalled() || delivery_.member_to_end() != nullptr ||
             (join_.backlog.has_answers() && (!join_.lines.full() || client.hung_up())) ||
             delivery_.can_report();
    };
    while (client.run(has_task, join_.deadline)) {
      delivery_.report_urgent();
      if (join_.over()) return true;
      if (join_.work.is_recalled()) {
        delivery_.settle_recall();
      } else if (Membership* member = delivery_.member_to_end()) {
        delivery_.find_until(*member);
      } else if (!join_.lines.full()) {
        if (!join_.backlog.empty()) delivery_.receive_deferred();
      } else if (join_.deadline && Clock::now() >= *join_.deadline) {
        break;
      } else {  // the answers wait for the output
        client.io().restart();
        client.io().run_one_for(std::chrono::milliseconds(50));
      }
    }
    return false;
  }

  // Keeps in touch with the daemon while a command runs.
  void attend() {
    join_.work.poll();
    if (!context_.json) delivery_.report_urgent();  // an event would cut into the command's output
    if (join_.backlog.urgent().empty()) busy_.ask_for_losses();
    busy_.report_working();
  }

  // Wakes serve(), so that the time of --until also ends a group without messages. A worker
  // whose output is full learns of its losses.
  void watch_clock() {
    clock_timer_.expires_after(std::chrono::milliseconds(250));
    clock_timer_.async_wait([this](boost::system::error_code error) {
      if (error) return;
      if (join_.shares() && join_.lines.full() && join_.backlog.urgent().empty())
        busy_.ask_for_losses();
      watch_clock();
    });
  }

  std::optional<control::Join> next_request(Membership& member) {
    if (join_.over() || !state_.is_active(member.index)) return std::nullopt;
    member.suspension.reset();
    if (!member.end.needs_log_end())
      return join_request(context_, command_, member.group, messages_wanted());
    find_end(member);
    return std::nullopt;
  }

  void find_end(Membership& member) {
    context_.client.start(
        control::group_request(&control::Request::mutable_history, member.group, command_.token),
        [this, &member](const control::AnswerEnvelope& answer, bool) {
          if (join_.over() || !member.end.needs_log_end()) return;
          const control::Answer& header = answer.header;
          // A token may watch without seeing the history. The daemon's end then applies.
          const bool is_denied = header.failure().error() == static_cast<unsigned>(errc::denied);
          if (header.has_failure() && !is_denied) return member.request->take(answer);
          member.end.set_log_end(is_denied ? UINT64_MAX : header.history().last());
          member.request->start();
        });
  }

  // What --count still needs from the daemon.
  std::uint64_t messages_wanted() {
    if (command_.count == 0) return 0;
    std::uint64_t have = state_.received() +
                         (join_.backlog.current().returned ? 1 : join_.backlog.current().messages);
    for (const Backlog::Entry& entry : join_.backlog.entries())
      have += client::message_count(entry.answer.header);
    return command_.count - std::min(command_.count, have);
  }

  // Notes what a new subscription depends on, which cannot wait for the answer's turn.
  void arrive(Membership& member, const control::AnswerEnvelope& answer) {
    using State = WorkLedger::Account::State;
    const control::Answer& header = answer.header;
    const bool is_work = join_.work.note(*member.work, header) != 0;
    if (header.has_handed_back() && member.work->state == State::returned)
      join_.backlog.drop_returned(member.index);
    if (join_.over() && join_.shares() && header.has_lost())
      join_.backlog.push({member.index, answer});
    if (join_.over() || state_.is(member.index, GroupState::complete)) return;
    if (header.has_joined()) join_.backlog.set_daemon_can_hold(header.joined().can_hold());
    admit(member, answer, is_work && member.work->state != State::own);
  }

  void admit(Membership& member, const control::AnswerEnvelope& answer, bool returnable) {
    if (!command_.exec && !join_.lines.full() && !join_.backlog.has_answers() &&
        !WorkLedger::is_handing_back(*member.work))
      return delivery_.receive(member, answer);
    // In a log, and among the lines of a plain subscriber, a notice has to keep its place.
    const control::Answer& header = answer.header;
    if ((header.has_joined() || header.has_lost() || header.has_gap()) && join_.is_worker() &&
        member.request->point().is_live() && join_.backlog.urgent().size() < urgent_notices_max)
      return join_.backlog.urgent().push_back({member.index, answer});
    join_.backlog.push({member.index, answer, returnable});
  }

  // Returns whether to subscribe again without waiting for the end of the backlog.
  bool on_offline() {
    join_.work.disconnected();
    for (Membership& member : join_.members) {
      member.request->interrupt();
      if (member.consumer && !command_.exec) member.consumer->on_offline();
    }
    return !join_.over() && !state_.has(JoinStop::loss) &&
           (command_.count == 0 || messages_wanted() != 0);
  }

  void on_online() {
    if (join_.over()) return;  // only a last commit needs the daemon
    join_.lines.reconnected();
    join_.backlog.reconnected();
    for (Membership& member : join_.members) member.request->start();
  }

  // delivery_.find_until() may fail while answers are waiting. The next subscription brings them
  // again.
  void drop_deferred() {
    join_.backlog.erase_if([](const Backlog::Entry&) { return true; });
    for (Membership& member : join_.members) member.request->rewind(member.position);
  }

  // A subscription to a durable group outlasts an outage of the storage, and so must a resumption.
  bool retries(Membership& member, const control::Failure& failure) {
    if (join_.over() || !state_.is_active(member.index)) return false;
    const Failure cause(failure.text(), failure.error());
    if (is_outage(cause)) {
      member.suspension = failure;
      return context_.client.reconnects();
    }
    const bool is_in_log = member.request->point().is_in_log();
    if (!(is_in_log && is_temporary(cause)) && !context_.client.may_retry(cause)) return false;
    if (std::exchange(member.retry_reason, failure.text()) != failure.text())
      complain(fmt::format("{}: {}; trying again", member.label, failure.text()));
    return true;
  }

  Context& context_;
  const JoinCommand& command_;
  StopSignals signals_{context_.client.io(), {.on_hangup = command_.exec.has_value()}};
  DescriptorWatch output_{context_.client.io(), STDOUT_FILENO, 0};
  // With --exec, commits have their own connection. On the other, their answers would wait behind
  // the messages that have not been processed yet.
  std::optional<Client> committer_;
  JoinSession join_{context_, command_};
  JoinState& state_ = join_.state;
  JoinDelivery delivery_{join_, [this] { attend(); }};
  BusyReports busy_{context_.client};
  boost::asio::steady_timer clock_timer_{context_.client.io()};
};

int run_join(Context& context, const JoinCommand& command) {
  return Joining(context, command).run();
}

void check_join(JoinCommand& given) {
  for (const std::string& group : given.groups) {
    const std::string_view error = pattern_error(parse_group(group).name);
    if (given.pattern && !error.empty())
      throw UsageError("join: invalid pattern '" + group + "': " + std::string(error));
    if (group.find_first_of(",;") != std::string::npos)
      warn_about("join", name_warning(group, "name", "give several as separate arguments"));
  }
  if (given.exec && (given.raw.raw || given.raw.delimiter))
    throw UsageError("join: --exec always passes the exact bytes: omit --raw and --delimiter");
  given.token = presented_token(given.token_file);
  const bool shares = !given.queue_group.empty();
  // Somebody who only looks at a name must not change what the others get.
  given.standby = ::isatty(STDOUT_FILENO) != 0 && !given.exec && !shares && given.prefetch == 0;
  if (given.standby && !given.flow && !given.fail_on_loss) given.flow = FlowPolicy::drop;
}

void declare_join(Command& command) {
  auto& given = command.runs(run_join);
  command.also_called("subscribe");
  command.also_called("sub");
  command.option("groups", given.groups, "One or more groups, as NAME or NAME@CREATOR")
      .required()
      .value_name("GROUP");
  add_table_options(command, "join", clients::GroupCall::join, [&](clients::CallSource& flags) {
    static_cast<JoinOptions&>(given) = clients::read_join(flags);
  });
  add_count(command, "--count", given.count, "Exit after this many messages");
  add_raw_options(command, given.raw);
  command
      .option_read_by(
          "--exec",
          [&](const std::string& text) -> std::string {
            given.exec = text;
            return text.empty() ? "give a shell command" : "";
          },
          "Run this for each message, and commit --consumer after it has succeeded")
      .value_name("COMMAND");
  add_token_file(command, given.token_file);
  command.flag("--fail-on-loss", given.fail_on_loss,
               "Exit with status 1 if a message may have been lost");
  command.check([&] { check_join(given); });
  command.prepare([&](Context& context) {
    select_token_form(context, given.groups, &control::AccessRights::join, given.token);
  });
  command.footer(
      "Each message is printed as one line, with control characters and binary data escaped.\n"
      "--raw and --json keep the exact bytes. To pipe JSON: canopy join GROUP --raw | jq .\n\n"
      "In a pattern, * matches one dot-separated segment, and a final > matches one or more.\n"
      "Each line starts with the group's name and a tab.\n\n"
      "--exec gives the payload on standard input, and CANOPY_GROUP, CANOPY_POSITION and\n"
      "CANOPY_HEADER_KEY in the environment. If the command fails, join exits with status 1.\n\n"
      "If the daemon restarts, the command gets or reports what it missed. It waits for 20 s\n"
      "unless --reconnect DURATION|forever is given.\n\n"
      "--flow auto  Publishers wait while this command takes at least 256 KiB per 2 s. Below\n"
      "             that it is lagging, and loses messages. This is the daemon's default.\n"
      "--flow wait  Publishers wait unless it takes nothing for 30 s while no --exec runs.\n"
      "--flow drop  Publishers never wait. It loses the oldest messages and reports that.\n"
      "A --queue-group member never lags: publishers wait for it, unless it has --flow drop.\n\n"
      "Printing to a terminal, the default is --flow drop, and --to-one messages come only if\n"
      "no other subscriber takes them.\n\n"
      "\"joined\" on standard error means that the subscription is active. Missed messages are\n"
      "reported as a gap in an ordered group, and as a count in a best-effort group. With\n"
      "--json these are events; a gap whose \"last\" is null has no known end.\n\n"
      "--presence prints lines such as \"3 members (+1: b)\", at most once a second.\n\n"
      "--last --count 1 prints the current value and exits. If there is none, it reports \"no\n"
      "message yet\" (the event no_last) and waits for the first message.\n\n"
      "The exit status is 1 if --timeout expires before --count messages have arrived.");
}

const Registration join_entry(Section::messages, 10, "join", declare_join,
                              "Subscribe to groups and print their messages until Ctrl-C");

}  // namespace
}  // namespace canopy::tools
