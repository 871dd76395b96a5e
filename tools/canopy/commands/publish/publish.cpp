// publish: one message, or one for each line of standard input.
#include <algorithm>
#include <chrono>
#include <random>
#include <string>
#include <sys/stat.h>
#include <utility>

#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "canopy/commands/publish/publish_report.hpp"
#include "canopy/input/input.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/line_tally.hpp"
#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"
#include "common/progress_bar.hpp"
#include "node/client/message_series.hpp"
#include "overlay/peer/common/removal_header.hpp"
#include "overlay/wire/key_header.hpp"

namespace canopy::tools {

using namespace std::chrono_literals;

namespace {

// What fits a frame with the largest headers. A daemon may allow less.
constexpr std::size_t payload_bytes_max =
    wire::default_max_frame - wire::max_content_header_bytes - wire::max_short_header;

std::string random_id() {
  std::random_device entropy;
  return fmt::format("{:08x}{:08x}{:08x}{:08x}", entropy(), entropy(), entropy(), entropy());
}

// Whether the error says that nobody has got the message, nor will. The client reports separately
// what a daemon that has gone may have sent.
bool is_refusal(error_code error) {
  return error != errc::timed_out && error != errc::lost_root && error != errc::cancelled;
}

class Publishing final : private client::MessageSeries::Events {
 public:
  Publishing(Context& context, const PublishCommand& command)
      : context_(context),
        command_(command),
        group_(group_of(context, command.group)),
        report_(command, group_, context.json),
        limit_(context.payload_limit()) {
    limit_.read_max = payload_bytes_max;  // the daemon refuses a line in its place among the others
  }

  int run() {
    command_.lines ? publish_lines() : publish_one();
    progress_.clear();
    report_.finish();
    if (unconfirmed_) throw Failure(*unconfirmed_);
    return 0;
  }

 private:
  using Verdict = client::MessageSeries::Verdict;

  client::Publication publication() const {
    PublishOptions options = command_.options;
    options.token = command_.token;
    options.id = id_;
    if (options.ack == Ack::members || command_.to_one) options.members_time = daemons_time();
    return {group_, std::move(options), command_.to_one, command_.wait};
  }

  // So much of --timeout that the daemon's answer comes within it.
  std::chrono::milliseconds daemons_time() const {
    if (!context_.timeout) return {};
    const auto time = std::chrono::duration_cast<std::chrono::milliseconds>(*context_.timeout);
    return std::clamp<std::chrono::milliseconds>(time * 7 / 8, 1ms, 1h);
  }

  void append(std::string_view payload) {
    if (payload.size() > payload_bytes_max) throw Failure("the message has " + limit_.text());
    const auto size = wire::encoded_size(command_.headers, payload, payload_bytes_max);
    if (!size) throw Failure(size.error().message());
    if (!open_.has_room_for(*size)) send_open_batch();
    open_.append(command_.headers, payload, *size);
  }

  // --- One message ---

  void publish_one() {
    append(command_.text == "-" ? read_input(limit_) : command_.text);
    const auto outcome = std::make_shared<std::optional<node::BatchOutcome>>();
    client::Publication terms = publication();
    if (!command_.to_one && !id_.empty()) terms.ids = {id_};
    terms.done = std::make_shared<node::CallingObserver>(
        [outcome](node::BatchOutcome given) { *outcome = std::move(given); });
    client_.library().publish(std::move(terms), open_.finish());
    // While the group waits for a subscriber, the daemon says so, and only --timeout still applies.
    while (!outcome->has_value()) {
      const auto has_news = [&, before = client_.activity()] {
        return outcome->has_value() ||
               (!context_.timeout && client_.activity() != before && !client_.hung_up());
      };
      if (!client_.run(has_news, context_.deadline()))
        throw Failure(
            "timed out waiting for the acknowledgement: the message may have arrived. `canopy "
            "doctor` shows whether the daemon holds publishes");
    }
    judge(1, **outcome);
    if (failure_) throw Failure(*failure_);
  }

  // --- Lines ---

  void publish_lines() {
    const StopSignals signals(client_.io(), {.is_fatal = true});
    client::MessageSeries::Terms terms{publication(), context_.timeout.value_or(30s)};
    if (!command_.allow_empty) terms.subscriber_wait = client_.window();
    terms.is_feed = !context_.timeout && command_.require == 0;
    terms.may_repeat = !command_.options.id.empty();
    terms.token = token_source(command_.token_file);
    Events& events = *this;
    series_ = std::make_shared<client::MessageSeries>(client_.library(), std::move(terms), events);
    client_.survive_outages([this] {
      if (!in_durable_group_) warn_of_duplicates(tally_.unconfirmed());
    });
    try {
      const auto end = [this] {
        send_open_batch();
        ended_ = true;
      };
      lines_.emplace(client_.io(), limit_, std::bind_front(&Publishing::take_line, this), end,
                     command_.binary ? LineReader::Kind::bytes : LineReader::Kind::text);
      failing_on_closed_output([this] { await_lines(); });
    } catch (const Failure& failure) {
      give_up();
      const bool can_repeat = series_->has_stored() && command_.options.id.empty();
      const std::string remedy =
          "; run it again with --id " + id_ + " to store only the missing lines";
      throw Failure(fmt::format("{}: {}{}", failure.what(), tally_.text(all_read()),
                                can_repeat ? remedy : ""),
                    failure.code());
    }
  }

  // Returns whether to read on.
  bool take_line(std::string_view line) {
    if (failure_) {
      left_out_ = true;
      return false;
    }
    append(line);
    // The batch takes the lines that have been read, and waits for no others.
    if (open_.count() == 1) boost::asio::post(client_.io(), [this] { send_open_batch(); });
    return series_->has_room(open_.count());
  }

  void send_open_batch() {
    if (open_.count() == 0) return;
    tally_.sent(tally_.sent() + 1, open_.count());
    series_->add(open_.finish());
  }

  // Answers are waited for as long as --timeout says since the last one, and lines for ever.
  void await_lines() {
    const auto is_done = [this] { return series_->is_settled() && (ended_ || failure_); };
    const client::Client& library = client_.library();
    while (!is_done()) {
      if (stop_requested()) throw Failure("interrupted");
      const bool awaits_answer = library.awaits_publish_answer();
      const auto has_news = [&, before = client_.activity()] {
        return is_done() || stop_requested() || client_.activity() != before ||
               library.awaits_publish_answer() != awaits_answer;
      };
      if (!client_.run(has_news, awaits_answer ? answer_deadline() : Client::Deadline()))
        throw Failure("timed out");
    }
    if (failure_) throw Failure(*failure_);
    if (first_skipped_) throw Failure(*first_skipped_);
  }

  // A silent server must count as an outage before the default time is up.
  Client::Deadline answer_deadline() const {
    const auto& server = client_.address().server;
    if (context_.timeout || !server || !client_.reconnects()) return context_.deadline();
    return Client::Clock::now() + server->silence_timeout + 10s;
  }

  // Brings the tally up to date with the lines that will get no outcome.
  void give_up() {
    const auto unsent = [this](std::uint64_t line, std::uint32_t count) {
      tally_.refused(line, count);
    };
    series_->abandon(unsent);
    client_.close();
  }

  // Of the input, also of one whose end has not been seen yet.
  bool all_read() {
    if (open_.count() != 0) return false;
    if (ended_ || left_out_) return ended_;
    try {
      return lines_ && lines_->at_end();
    } catch (const Failure&) {
      return false;
    }
  }

  Verdict on_outcome(std::uint64_t number, const node::BatchOutcome& outcome) override {
    judge(number, outcome);
    return failure_ ? Verdict::stop : Verdict::go_on;
  }

  void on_unconfirmed(std::uint64_t number, std::uint32_t count) override {
    tally_.lose_answers(number, count);
  }

  void on_room() override {
    if (lines_ && series_->has_room(open_.count())) lines_->resume();
  }

  // Only a file has a known size.
  void show_progress() {
    struct stat input {};
    if (!command_.lines || command_.to_one || context_.json || ::fstat(STDIN_FILENO, &input) != 0 ||
        input.st_size == 0)
      return;
    progress_.show("publishing", static_cast<double>(::lseek(STDIN_FILENO, 0, SEEK_CUR)) /
                                     static_cast<double>(input.st_size));
  }

  // --- Outcomes ---

  void judge(std::uint64_t number, const node::BatchOutcome& outcome) {
    const bool is_discarded = command_.allow_empty && outcome.error == errc::no_such_group;
    if (outcome.error && !is_discarded) return fail(number, outcome);
    tally_.published(number, outcome.count);
    is_skipping_ = false;
    show_progress();
    const PublishResult& first = outcome.first;
    if (is_discarded) return report_.discarded(outcome.count);
    if (command_.to_one) return report_.taken(first, outcome.count);
    report_.published(first, outcome.count);
    in_durable_group_ = first.persisted && first.stored_in.empty();
    if (const std::string problem = report_.shortfall(first); !problem.empty() && !failure_)
      failure_.emplace(what(number) + ": " + problem);
    if (const std::string silent = report_.silent_members(first); !silent.empty() && !unconfirmed_)
      unconfirmed_.emplace(what(number) + ": " + silent, static_cast<unsigned>(errc::unconfirmed));
  }

  void fail(std::uint64_t number, const node::BatchOutcome& outcome) {
    const error_code error = outcome.error;
    if (is_refusal(error)) tally_.refused(number, outcome.count);
    if (failure_) return;
    const Failure failure = describe(number, outcome);
    const bool lacks_subscribers =
        error == errc::no_such_group || error == errc::no_member || error == errc::timed_out;
    if (!lacks_subscribers || !series_ || !series_->outlives_subscribers()) {
      failure_ = failure;
      return;
    }
    if (!first_skipped_) first_skipped_ = failure;
    if (!std::exchange(is_skipping_, true))
      complain(fmt::format("{}; going on with the next lines", failure.what()));
  }

  Failure describe(std::uint64_t number, const node::BatchOutcome& outcome) const {
    std::string text = outcome.error.message();
    if (const auto wait = outcome.first.retry_after; wait != 0ms)
      text = fmt::format(
          "this peer exceeds the publish rate limit of the group's root: try again in {} ms",
          wait.count());
    if (error_cause(outcome.error) == ErrorCause::wrong_last_position)
      text = outcome.first.position == 0
                 ? "not stored, because the name has no message"
                 : fmt::format("not stored, because the name's last message is at #{}",
                               outcome.first.position);
    const bool has_no_group = outcome.error == errc::no_such_group;
    if (has_no_group && command_.require == 0 && !command_.to_one &&
        !command_.options.require_storage)
      text += " (use --allow-empty to publish without subscribers)";
    if (has_no_group && !parse_group(command_.group).creator.empty())
      text += fmt::format(
          " (what follows the last @ is the creator: if {0} is the name, write {0}@CLUSTER with "
          "the cluster's name from `canopy status`)",
          command_.group);
    return Failure(fmt::format("{}: {}", what(number), text), to_failure(outcome.error));
  }

  std::string what(std::uint64_t number) const {
    return command_.lines ? fmt::format("line {}", number) : report_.name();
  }

  Context& context_;
  Client& client_ = context_.client;
  const PublishCommand& command_;
  GroupName group_;
  PublishReport report_;
  // Lines are a series, in which each has its number.
  const std::string id_ =
      command_.lines && command_.options.id.empty() ? random_id() : command_.options.id;
  InputLimit limit_;
  wire::BatchWriter open_;
  std::shared_ptr<client::MessageSeries> series_;
  std::optional<LineReader> lines_;
  bool ended_ = false;     // of the input
  bool left_out_ = false;  // a line of it
  LineTally tally_;
  std::optional<Failure> failure_;        // the first, which ends the command
  std::optional<Failure> first_skipped_;  // see MessageSeries::outlives_subscribers()
  std::optional<Failure> unconfirmed_;    // the first that a member has not answered
  bool is_skipping_ = false;              // no line has been accepted since the latest of those
  bool in_durable_group_ = false;  // whose subscribers get a line once, however often it is sent
  ProgressBar progress_;
};

int run_publish(Context& context, const PublishCommand& command) {
  return Publishing(context, command).run();
}

void declare_publish(Command& command) {
  auto& given = command.runs(run_publish);
  command.also_called("pub");
  add_group(command, given.group);
  const cli::Option text =
      command.option("text", given.text, "The message, or - for standard input").value_name("TEXT");
  command.flag("--lines", given.lines, "Send each line of standard input as a message");
  command.flag("--binary", given.binary,
               "With --lines: take any bytes between line feeds, and not only UTF-8 text");
  command.option("--header", given.header_words, "A header for each message; repeatable")
      .value_name("KEY=VALUE")
      .repeatable();
  add_table_options(command, "publish", clients::GroupCall::publish,
                    [&](clients::CallSource& flags) {
                      static_cast<clients::PublishChoices&>(given) = clients::read_publish(flags);
                    });
  command.check([&given, text] {
    if (given.binary && !given.lines) throw UsageError("publish: --binary needs --lines");
    if (given.options.remove && (given.lines || text.given()))
      throw UsageError("publish: --remove takes no message");
    if (given.options.if_position && given.lines)
      throw UsageError("publish: --if-position is for a single message: omit --lines");
    if (given.lines && given.text.empty()) given.text = "-";
    if (given.lines && given.text != "-")
      throw UsageError("publish: --lines reads standard input: give - instead of the text");
    if (given.text.empty() && !text.given() && !given.options.remove)
      throw UsageError("publish: no message: give its text, or - for standard input");
    given.headers = parse_headers("publish", given.header_words);
    wire::add_key_header(given.headers, given.options.key);
    if (given.options.remove) node::add_removal_header(given.headers);
  });
  add_token(command, given, &AccessList::publish);
  command.footer(
      "--ack members waits until every member confirms the message, for at most 10 s (25 s with\n"
      "canopyd --profile wan, or just under --timeout). It prints the number of confirmations\n"
      "and names subtrees that did not answer or were lost in the last minute. The exit status\n"
      "is then 1, unless --require says how many confirmations are enough.\n\n"
      "--lines sends batches, and reads its input only as fast as the subscribers take them.\n"
      "That wait does not count towards --timeout. Lines over the root's rate limit (canopyd\n"
      "--limit-publish-messages) are retried in order, until none has been accepted for\n"
      "--timeout (30 s). On failure it lists the lines that were not published, unconfirmed\n"
      "or unread, and exits with status 1. If the daemon restarts within --reconnect (20 s),\n"
      "unconfirmed lines are sent again, and a durable group stores each of them once. If the\n"
      "subscribers stay away for longer, it skips the lines that nobody takes, and goes on.\n\n"
      "A durable group remembers an --id for 10 minutes. With --lines, the id names the whole\n"
      "input, so running the command again stores only the lines that are missing. A message or\n"
      "line that differs from the stored one is refused.\n\n"
      "--to-one sends each message to one subscriber. Equally near subscribers take turns, and\n"
      "one with a backlog is passed over. The status is 1 if none has room; --wait retries "
      "until\n"
      "--timeout (5 s). The message is lost if its receiver's daemon crashes, and may be\n"
      "delivered twice if the acknowledgement is lost.");
}

const Registration publish_entry(Section::messages, 20, "publish", declare_publish,
                                 "Send a message to the members of a group");

}  // namespace
}  // namespace canopy::tools
