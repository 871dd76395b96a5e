// join: subscribes to groups through the library, and lets JoinDelivery take their events.

#include <fmt/format.h>
#include <unistd.h>

#include <canopy/pattern.hpp>

#include "base/list_text.hpp"
#include "canopy/commands/join/join_closing.hpp"
#include "canopy/daemon/filter_check.hpp"
#include "canopy/input/descriptor_watch.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t overtaking_losses_max = 1024;  // further ones keep their place
// What the daemon sends ahead, in bytes. A remote one needs more to fill a long link. The groups
// share the first two, but each has its own window of unconfirmed jobs.
constexpr std::size_t local_window = std::size_t{1} << 20;
constexpr std::size_t remote_window = std::size_t{16} << 20;
constexpr std::size_t group_window_min = std::size_t{256} << 10;
constexpr std::uint32_t local_work_window = 2U << 20;
constexpr std::uint32_t remote_work_window = 4U << 20;
// A stopping daemon waits 3 s. A stop that came at the same time has ended the command by now.
constexpr auto recall_delay_max = stop_grace + std::chrono::milliseconds(300);

class Joining {
 public:
  Joining(Context& context, const JoinCommand& command) : context_(context), command_(command) {
    // Where nobody reads standard output any more, the groups are left before
    // the next message comes.
    if (output_.works()) output_.wait([this] { state_.stop(JoinStop::output_closed); });
  }
  ~Joining() { client_.close(); }

  int run() {
    if (context_.timeout) join_.deadline = Clock::now() + *context_.timeout;
    for (const std::string& text : command_.groups) {
      warn_of_idle_filter(context_, text, command_.token, command_.filter);
      warn_of_changed_filter(context_, text, command_);
    }
    client_.survive_outages();
    for (const std::string& text : command_.groups) add(parse_group(text));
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
      throw Failure(fmt::format(
          "could not join {} in time: try a longer --timeout, or see `canopy doctor`", missing));
    }
    if (command_.until) throw Failure("--timeout expired before the replay reached --until");
    if (command_.until_end) throw Failure("--timeout expired before the end of the log");
    throw Failure(fmt::format("{} of {} messages arrived before --timeout expired",
                              state_.received(), command_.count));
  }

  void add(const GroupName& group) {
    Membership& member = join_.members.emplace_back();
    member.index = join_.members.size() - 1;
    member.group = group;
    member.given_creator = group.creator;
    member.label = group.to_string();
    member.subscriber.emplace(client_, group, options(), terms_for(member),
                              [this, &member](error_code error) { on_joined(member, error); });
    if (command_.consumer.empty()) return;
    member.consumer.emplace(client_, join_.lines,
                            detail::CommitQuery{group, command_.consumer, {}, command_.token},
                            token_source(command_.token_file));
  }

  JoinOptions options() const {
    JoinOptions options = command_;
    options.queue_messages_max = options.queue_bytes_max = SIZE_MAX;  // the daemon's bounds apply
    options.prefetch = 0;                                             // limits() has it
    options.accept_anycast &= !command_.until;                        // anycasts have no position
    if (options.name.empty()) options.name = fmt::format("canopy join, pid {}", ::getpid());
    return options;
  }

  client::SubscriberTerms terms_for(Membership& member) {
    const bool is_remote = client_.address().server.has_value();
    const std::size_t window = (is_remote ? remote_window : local_window) / command_.groups.size();
    return {.window = static_cast<std::uint32_t>(std::max(window, group_window_min)),
            .work_window = is_remote ? remote_work_window : local_work_window,
            .limits = [this] { return limits(); },
            .jobs = member.report,
            .recall_delay_max = command_.exec ? recall_delay_max : Duration(),
            .is_aborting = stop_requested,
            .token = token_source(command_.token_file),
            .takes_loss = std::bind_front(&Joining::takes_loss, this, std::ref(member)),
            .rejoined = std::bind_front(&Joining::on_rejoined, this, std::ref(member)),
            .retrying = std::bind_front(&Joining::on_retrying, this, std::ref(member)),
            .ended = [&member] { member.has_ended = true; }};
  }

  // Nothing if the command needs no more messages.
  std::optional<control::SharedLimits> limits() {
    if (join_.over() || state_.has(JoinStop::loss)) return std::nullopt;
    control::SharedLimits limits;
    limits.set_prefetch(command_.prefetch);
    limits.set_standby(command_.standby);
    if (command_.count == 0) return limits;
    std::uint64_t have = state_.received() + (delivery_.is_running_command() ? 1 : 0);
    for (const Membership& member : join_.members)
      if (state_.has_joined(member.index)) have += member.subscriber->queue().backlog().unread;
    if (have >= command_.count) return std::nullopt;
    limits.set_messages_max(command_.count - have);
    return limits;
  }

  // Returns false if the deadline comes first.
  bool follow() {
    const auto has_task = [this] {
      return join_.over() || !join_.ready.empty() || delivery_.can_report_losses() || has_job_news_;
    };
    while (await(has_task)) {
      if (std::exchange(has_job_news_, false))
        for (Membership& member : join_.members) delivery_.report_jobs(member, true);
      delivery_.report_losses();
      if (join_.over()) return true;
      if (join_.ready.empty()) continue;
      if (join_.is_output_busy()) {
        if (join_.deadline && Clock::now() >= *join_.deadline) return false;
        delivery_.attend();
        client_.wait_for_event();
      } else {
        delivery_.take_turn();
      }
      if (client_.hung_up()) client_.postpone_giving_up();
    }
    return false;
  }

  // As Client::run(). A command that ends while it waits for its daemon has failed.
  bool await(const std::function<bool()>& done) {
    try {
      const bool in_time = client_.run(done, join_.deadline);
      if (join_.ready.empty() && (!in_time || stop_requested())) client_.throw_if_hung_up();
      return in_time;
    } catch (const Failure& failure) {
      if (!client::is_outage(failure)) throw;
      for (Membership& member : join_.members)
        if (member.is_suspended && state_.is_active(member.index))
          delivery_.end(member, Failure("the daemon has shut down",
                                        static_cast<unsigned>(errc::shutting_down)));
      if (state_.has_active()) throw;
      if (client_.reconnects() && !stop_requested()) complain(failure.what());
      return true;
    }
  }

  // --- The library's notices ---

  void on_joined(Membership& member, error_code error) {
    if (join_.over()) return;
    if (error) return delivery_.end(member, to_failure(error));
    client::FeedQueue& queue = member.subscriber->queue();
    member.group = queue.group();  // with its creator
    member.mode = queue.mode();
    member.named = command_.pattern || queue.has_subjects();
    member.start = queue.position();
    queue.commits_late = true;
    state_.on_joined(member.index);
    join_.printer.joined(member, queue.new_consumer_at(), false);
    join_.make_ready(member);
  }

  // Among the lines of a plain subscriber, and in a log, the notice has to keep its place.
  void on_rejoined(Membership& member, GroupMode mode) {
    if (join_.over()) return;
    member.mode = mode;
    member.is_suspended = false;
    member.retry_reason.clear();
    member.earlier = member.subscriber->queue().queued_events();
    member.owes_notice = true;
    has_job_news_ = true;
    const bool cuts_in = context_.json && delivery_.is_running_command();
    if (member.earlier == 0 || (overtakes(member) && !cuts_in)) delivery_.report_rejoin(member);
  }

  void on_retrying(Membership& member, error_code error) {
    has_job_news_ = true;
    member.is_suspended = error == errc::shutting_down;
    if (member.is_suspended || join_.over()) return;
    if (std::exchange(member.retry_reason, error.message()) != error.message())
      complain(fmt::format("{}: {}; trying again", member.label, error.message()));
  }

  bool overtakes(const Membership& member) const {
    return join_.is_worker() && member.mode != GroupMode::durable;
  }

  bool takes_loss(Membership& member, const Event& loss) {
    if (!state_.has_joined(member.index) || !overtakes(member) ||
        join_.losses.size() >= overtaking_losses_max)
      return false;
    join_.losses.push_back({&member, loss});
    return true;
  }

  Context& context_;
  Client& client_ = context_.client;
  const JoinCommand& command_;
  StopSignals signals_{client_.io(), {.on_hangup = command_.exec.has_value()}};
  DescriptorWatch output_{client_.io(), STDOUT_FILENO, 0};
  JoinSession join_{context_, command_};
  JoinState& state_ = join_.state;
  JoinDelivery delivery_{join_};
  bool has_job_news_ = false;  // a daemon that has stopped may have taken jobs back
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
               "Exit at the first loss, even a possible one, with status 1");
  command.check([&] { check_join(given); });
  command.prepare([&](Context& context) {
    select_token_form(context, given.groups, &AccessList::join, given.token);
  });
  command.footer(
      "Each message is printed as one line, with control characters and binary data escaped.\n"
      "--raw and --json keep the exact bytes. To pipe JSON: canopy join GROUP --raw | jq .\n\n"
      "In a pattern, * matches one dot-separated segment, and a final > matches one or more.\n"
      "Each line starts with the group's name and a tab.\n\n"
      "--exec gives the payload on standard input, and CANOPY_GROUP, CANOPY_POSITION and\n"
      "CANOPY_HEADER_KEY in the environment. If the command fails, join exits with status 1.\n"
      "Its job goes to another worker, unless it has now failed three times.\n\n"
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
      "The events daemon_unreachable, no_majority and log_unreachable say that messages may be\n"
      "late, and caught_up says that this is over.\n\n"
      "--presence prints lines such as \"3 members (+1: b)\", at most once a second.\n\n"
      "--last --count 1 prints the current value and exits. If there is none, it reports \"no\n"
      "message yet\" (the event no_last) and waits for the first message.\n\n"
      "If the group has --keep-last, --last prints each name's last message, reports \"caught\n"
      "up\" (the event caught_up), and prints the changes. A removal is printed without a\n"
      "message, and has \"removed\" in --json. With --until-end, it exits once it has caught "
      "up.\n\n"
      "The exit status is 1 if messages were lost, or if --timeout expires before --count\n"
      "messages have arrived.");
}

const Registration join_entry(Section::messages, 10, "join", declare_join,
                              "Subscribe to groups and print their messages until Ctrl-C");

}  // namespace
}  // namespace canopy::tools
