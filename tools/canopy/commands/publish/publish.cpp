// publish: one message, or one for each line of standard input.
#include <algorithm>
#include <chrono>
#include <random>
#include <string>
#include <sys/stat.h>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "base/error_cause.hpp"
#include "canopy/commands/publish/publish_report.hpp"
#include "canopy/commands/publish/resumed_import.hpp"
#include "canopy/input/input.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/line_tally.hpp"
#include "canopy/output/output.hpp"
#include "common/progress_bar.hpp"
#include "io/clock.hpp"
#include "node/client/connection/publish_pipeline.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/wire/key_header.hpp"

namespace canopy::tools {

using namespace std::chrono_literals;

namespace {

// What fits a frame with the largest headers. A daemon may allow less.
constexpr std::size_t payload_bytes_max =
    wire::default_max_frame - wire::max_content_header_bytes - wire::max_short_header;

// Unanswered requests, and the lines in them. The window of lines starts small, so that
// little has been read when the first line is refused.
constexpr std::size_t requests_min = 48;
constexpr std::size_t requests_max = 768;
constexpr std::size_t window_min = 32;
constexpr std::size_t window_growth = 32;  // for each line that is acknowledged in a batch
constexpr std::size_t window_max = requests_max * wire::batch_count_max;
constexpr std::size_t to_one_lines_max = 16'384;
constexpr auto near_answer_time = 2ms;

// Before lines that were too much for the root are sent again. The daemon has waited
// for it in vain, and will do so again.
constexpr auto pause = 250ms;

// The command applies --require-storage itself, so that it works with daemons of every version.
control::Failure storage_refusal() {
  control::Failure failure;
  failure.set_error(static_cast<std::uint32_t>(errc::no_storage));
  failure.set_cause(static_cast<std::uint32_t>(ErrorCause::not_stored));
  failure.set_text(explained(errc::no_storage, ErrorCause::not_stored).message());
  return failure;
}

std::string random_id() {
  std::random_device entropy;
  return fmt::format("{:08x}{:08x}{:08x}{:08x}", entropy(), entropy(), entropy(), entropy());
}

class Publishing {
 public:
  Publishing(Context& context, const PublishCommand& command)
      : context_(context),
        command_(command),
        group_(group_of(context, command.group)),
        report_(command, group_, context.json),
        limit_(context.payload_limit()),
        batches_(can_batch()),
        streams_(can_stream()),
        pause_(context.client.io()) {
    if (!command.options.id.empty()) context.client.require_log_labels("--id", context.deadline());
    limit_.read_max = payload_bytes_max;  // the daemon refuses a line in its place among the others
  }

  int run() {
    try {
      publish_all();
    } catch (const Failure& failure) {
      if (!command_.lines) throw;
      const std::string remedy =
          stored_any_ ? "; run it again with --id " + id_ + " to store only the missing lines" : "";
      throw Failure(fmt::format("{}: {}{}", failure.what(), tally_.text(all_read()),
                                command_.options.id.empty() ? remedy : ""),
                    failure.code());
    }
    progress_.clear();
    if (!resumed_.problem().empty()) throw Failure(resumed_.problem());
    report_.finish();
    return 0;
  }

 private:
  bool can_batch() const {
    if (command_.to_one && !command_.lines) return false;
    const auto& version = context_.client.version(context_.deadline());
    return command_.to_one ? version.anycast_batches() : version.batches();
  }

  // Daemons up to ae117b8c count the time of each line from its sending.
  bool can_stream() const {
    return command_.to_one && command_.lines &&
           context_.client.version(context_.deadline()).anycast_streams();
  }

  void publish_all() {
    if (command_.lines) {
      publish_lines();
    } else {
      publish(command_.text == "-" ? read_input(limit_) : command_.text);
      send_open_batch();
      ended_ = true;
    }
    for (bool finished = false; !finished;) {
      try {
        if (outage_) resume();
        wait();
        finished = true;
      } catch (const Failure& failure) {
        if (!command_.lines || failure_ || !is_outage(failure)) throw;
        outage_ = failure;
        pipeline_.on_disconnected();
        if (!context_.client.reconnect(failure, DaemonService::groups)) throw;
      }
    }
    if (failure_) throw Failure(*failure_);
    if (first_skipped_) throw Failure(*first_skipped_);
  }

  void resume() {
    batches_ = can_batch();
    streams_ = can_stream();
    to_one_lines_.reset();
    const LineSet& unconfirmed = tally_.lose_answers();
    const bool has_ids = context_.client.version(context_.deadline()).log_labels();
    if (!has_ids || !in_durable_group_) warn_of_duplicates(unconfirmed);
    outage_.reset();
    progress_until_ = context_.deadline();
    subscribers_due_ = context_.client.window_end();
    go_on();
  }

  void publish_lines() {
    context_.client.prefer_majority();
    lines_.emplace(
        context_.client.io(), limit_,
        [this](std::string_view line) {
          if (failure_) {
            left_out_ = true;
            return false;
          }
          publish(line);
          return has_room();
        },
        [this] {
          send_open_batch();
          ended_ = true;
        });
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

  bool holding() const { return outage_ || retry_delay_; }
  bool idle() const { return pipeline_.batches_in_flight() == 0; }

  // Waiting lines go first, so the open batch does not count against them.
  bool window_open(std::size_t unsent = 0) const {
    return !holding() && pipeline_.window().has_room() && fits_a_member() &&
           pipeline_.messages_in_flight() + unsent < std::min(window_, widest_window());
  }

  // Without --wait, a line fails if its member is full. The whole window can arrive at once after a
  // lost packet, so it must fit the queue of `canopy join`.
  bool fits_a_member() const {
    constexpr std::size_t burst_bytes_max = std::size_t{3} << 20;
    constexpr std::size_t queued_line_overhead = 320;
    return !command_.to_one || command_.wait ||
           pipeline_.window().bytes_in_flight() +
                   queued_line_overhead * pipeline_.messages_in_flight() <
               burst_bytes_max;
  }

  bool has_room() const {
    return !pipeline_.has_waiting() && !resumed_.is_full() && window_open(open_.count());
  }

  // Answers are waited for as long as --timeout says since the last one, lines
  // for ever.
  void wait() {
    const auto done = [this] {
      return idle() && (failure_ || outage_ || (ended_ && !pipeline_.has_waiting()));
    };
    while (!done()) {
      if (idle() && resumed_.is_full()) {
        resumed_.compare(context_, group_, command_);
        go_on();
        continue;
      }
      const std::uint64_t before = answers_;
      const bool waiting = !idle();
      const auto progress = [&] { return done() || answers_ != before || waiting != !idle(); };
      if (!context_.client.run(progress, waiting ? answer_deadline() : Client::Deadline())) {
        throw Failure(
            command_.lines
                ? "timed out"
                : "timed out waiting for the acknowledgement: the message may have arrived");
      }
    }
    if (outage_ && !failure_) throw Failure(*outage_);
    if (!failure_) resumed_.compare(context_, group_, command_);
  }

  // A silent server must count as an outage before the default time is up.
  Client::Deadline answer_deadline() const {
    const auto& server = context_.client.address().server;
    if (context_.timeout || !command_.lines || !server || !context_.client.reconnects())
      return context_.deadline();
    return Client::Clock::now() + server->silence_timeout + 10s;
  }

  void publish(std::string_view payload) {
    if (payload.size() > payload_bytes_max) throw Failure("the message has " + limit_.text());
    const auto size = wire::encoded_size(command_.headers, payload, payload_bytes_max);
    if (!size) throw Failure(size.error().message());
    if (!open_.has_room_for(*size)) send_open_batch();
    open_.append(command_.headers, payload, *size);
    if (!batches_) return send_open_batch();
    // The batch takes the lines that have been read, and waits for no others.
    if (open_.count() == 1) boost::asio::post(context_.client.io(), [this] { send_open_batch(); });
  }

  void send_open_batch() {
    if (open_.count() == 0) return;
    const std::uint64_t number = tally_.sent() + 1;
    const wire::Batch batch = open_.finish();
    if (holding() || pipeline_.has_waiting()) {
      tally_.sent(number, batch.count);
      tally_.refused(number, batch.count);
      return pipeline_.hold(number, batch);
    }
    if (idle()) progress_until_ = context_.deadline();
    throttled_ = false;
    send(number, batch);
  }

  void send(std::uint64_t number, const wire::Batch& batch) {
    tally_.sent(number, batch.count);
    const MonoTime now = net::mono_now();
    const auto flight = pipeline_.start(number, batch, now);
    const TransferWindow::Mark mark{now, pipeline_.messages_in_flight()};
    context_.client.start(request(number, batch),
                          [this, flight, mark](const control::AnswerEnvelope& answer, bool more) {
                            if (!more && streams_) adapt_to_one_window(mark, flight.count);
                            answered(flight, answer.header, more);
                          });
  }

  void answered(const client::PublishPipeline::Flight& flight, const control::Answer& answer,
                bool more) {
    send_open_batch();  // as part of the present chain
    // While the group waits for a subscriber, only a single message's --timeout still applies.
    const bool waits = answer.has_batch_outcome() && answer.batch_outcome().count() == 0;
    if (!waits || command_.lines || !context_.timeout) ++answers_;
    metered_ |= flight.count > 1 && answer.batch_outcome().count() == 1;
    pipeline_.on_answer(
        flight, answer, more, net::mono_now(), std::bind_front(&Publishing::retries, this),
        [&](const client::PublishOutcome& outcome) { on_outcome(outcome, answer); });
    if (!waits) go_on();
  }

  bool retries(const client::PublishOutcome& outcome) {
    const auto& [number, count, published, failure] = outcome;
    if (failure && static_cast<errc>(failure->error()) == errc::no_member) no_member_ = *failure;
    if (failure && lines_ && !failure_ && plan_retry(number, *failure)) {
      if (is_refusal(*failure)) tally_.refused(number, count);
      return true;
    }
    if (command_.lines && !command_.options.id.empty())
      resumed_.note(number, count, published, pipeline_);
    return false;
  }

  // Lines are a chain, so those after a refused one are refused too. When all have been answered,
  // they are sent again in their order as a new chain. Returns false if the failure is final.
  bool plan_retry(std::uint64_t number, const control::Failure& failure) {
    const auto now = std::chrono::steady_clock::now();
    switch (static_cast<errc>(failure.error())) {
      case errc::chain_broken: return holding();
      case errc::shutting_down:
        if (!outage_) outage_ = describe(number, failure);
        return true;
      case errc::limit:
      case errc::queue_full:
        if (now >= progress_until_) return false;
        if (!retry_delay_) window_ = std::max<std::size_t>(1, std::min(window_, window_min) / 2);
        throttled_ = metered_ = true;
        break;
      case errc::timed_out:  // a job may run twice, but other messages must not repeat
        if (!command_.to_one || !is_running_feed()) return false;
        [[fallthrough]];
      case errc::no_such_group:
      case errc::no_member:  // the subscribers may still be reconnecting
        if (!subscribers_due_ && had_recipient_)
          subscribers_due_ = context_.client.window_end() + outage_allowance(failure);
        if (command_.allow_empty || !subscribers_due_ || now >= *subscribers_due_) return false;
        break;
      default: return false;
    }
    retry_delay_ = pause;
    return true;
  }

  // A job's worker may be behind an outage, which ends by itself.
  Duration outage_allowance(const control::Failure& failure) const {
    const bool is_silent = static_cast<errc>(failure.error()) != errc::no_such_group;
    return command_.to_one && is_silent && is_running_feed() ? 10s : 0s;
  }

  // Such a feed outlives its subscribers. An import into a log stops at its first missing line, so
  // that it can be repeated.
  bool is_running_feed() const {
    return lines_ && had_recipient_ && !stored_any_ && !context_.timeout && command_.require == 0;
  }

  void go_on() {
    if (failure_) return;
    if (retry_delay_ && idle()) {
      pause_.expires_after(*retry_delay_);
      pause_.async_wait([this](boost::system::error_code error) {
        if (error) return;
        retry_delay_.reset();
        ++chain_;
        go_on();
      });
    }
    while (pipeline_.has_waiting() && window_open()) {
      const auto [number, batch] = pipeline_.take_waiting(throttled_ || !batches_);
      send(number, batch);
    }
    // The first window grows with its first whole batch, which would never form if each answer
    // were followed by one more line.
    const bool gathers = batches_ && !command_.to_one && window_ == window_min &&
                         pipeline_.messages_in_flight() > window_min * 3 / 4;
    if (lines_ && has_room() && pipeline_.window().has_room_for_burst() && !gathers)
      lines_->resume();
  }

  std::size_t widest_window() const { return command_.to_one ? to_one_lines_.size() : window_max; }

  // Lines that wait for a member hold up the daemon's other anycasts to the group, so their window
  // grows only where distance requires it.
  void adapt_to_one_window(const TransferWindow::Mark& mark, std::uint32_t count) {
    const MonoTime now = net::mono_now();
    if (now - mark.sent < near_answer_time) return to_one_lines_.reset();
    to_one_lines_.acknowledged(mark, count, now);
  }

  void done_with(std::uint64_t number, std::uint32_t count) {
    tally_.published(number, count);
    subscribers_due_.reset();
    had_recipient_ = true;
    is_skipping_ = false;
    progress_until_ = context_.deadline();
    // A root that takes whole batches has no rate limit to probe for.
    if (count > 1) window_ = std::min(window_ + window_growth * count, window_max);
    // Large lines always travel singly.
    if (batches_ && !metered_ && 2 * pipeline_.messages_in_flight() >= window_) ++window_;
    if (tally_.published() % window_ == 0 && window_ < window_min) ++window_;
    show_progress();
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

  // Whether the error says that nobody has got the message, nor will.
  static bool is_refusal(const control::Failure& failure) {
    if (failure.not_started()) return true;
    const auto error = static_cast<errc>(failure.error());
    return error != errc::timed_out && error != errc::lost_root && error != errc::shutting_down &&
           error != errc::cancelled;
  }

  void fail(std::uint64_t number, std::uint32_t count, const control::Failure& failure) {
    if (command_.allow_empty && static_cast<errc>(failure.error()) == errc::no_such_group) {
      if (!retry_delay_) retry_delay_ = 0ms;  // the refusal has broken the chain
      done_with(number, count);
      return report_.discarded(count);
    }
    if (is_refusal(failure)) tally_.refused(number, count);
    const auto error = static_cast<errc>(failure.error());
    const bool lacks_subscribers =
        error == errc::no_such_group || error == errc::no_member || error == errc::timed_out;
    if (lacks_subscribers && is_running_feed() && !failure_) return skip(describe(number, failure));
    if (!failure_) failure_ = describe(number, failure);
  }

  void skip(const Failure& failure) {
    if (!retry_delay_) retry_delay_ = 0ms;  // the failure has broken the chain
    if (!first_skipped_) first_skipped_ = failure;
    if (!std::exchange(is_skipping_, true))
      complain(fmt::format("{}; going on with the next lines", failure.what()));
  }

  Failure describe(std::uint64_t number, const control::Failure& failure) const {
    const bool could_discard = static_cast<errc>(failure.error()) == errc::no_such_group &&
                               command_.require == 0 && !command_.to_one &&
                               !command_.options.require_storage;
    std::string hint = could_discard ? " (use --allow-empty to publish without subscribers)" : "";
    if (static_cast<errc>(failure.error()) == errc::no_such_group &&
        !parse_group(command_.group).creator.empty())
      hint += fmt::format(
          " (what follows the last @ is the creator: if {0} is the name, write {0}@CLUSTER with "
          "the cluster's name from `canopy status`)",
          command_.group);
    return Failure(fmt::format("{}: {}{}", what(number), failure.text(), hint), failure.error(),
                   failure.cause());
  }

  std::string what(std::uint64_t number) const {
    return command_.lines ? fmt::format("line {}", number) : report_.name();
  }

  control::RequestEnvelope request(std::uint64_t number, const wire::Batch& batch) const {
    if (command_.to_one && !batches_) {
      auto out = control::group_request(&control::Request::mutable_anycast, group_, command_.token,
                                        batch.body);
      out.header.mutable_anycast()->set_within_ms(control::to_ms(daemons_time()));
      out.header.mutable_anycast()->set_wait_for_member(command_.wait);
      return out;
    }
    const auto verb =
        batches_ ? &control::Request::mutable_publish_batch : &control::Request::mutable_publish;
    auto out = control::group_request(verb, group_, command_.token, batch.body);
    control::Publish& publish = *(out.header.*verb)();
    publish.set_ack(static_cast<std::uint32_t>(command_.ack()));
    publish.set_to_one(command_.to_one);
    publish.set_wait_for_member(command_.wait);
    if (command_.ack() == wire::AckMode::members || command_.to_one)
      publish.set_members_time_ms(control::to_ms(daemons_time()));
    if (command_.lines && (!command_.to_one || streams_)) publish.set_chain(chain_);
    publish.set_key(command_.options.key);
    if (!command_.to_one) publish.set_id(id_);
    if (command_.lines) publish.set_first_number(number);
    if (batches_) publish.set_count(batch.count);
    return out;
  }

  // So much of --timeout that the daemon's answer comes within it.
  std::chrono::milliseconds daemons_time() const {
    if (!context_.timeout) return {};
    const auto time = std::chrono::duration_cast<std::chrono::milliseconds>(*context_.timeout);
    return std::clamp<std::chrono::milliseconds>(time * 7 / 8, 1ms, 1h);
  }

  void on_outcome(const client::PublishOutcome& outcome, const control::Answer& answer) {
    const auto& [number, lines, published, failure] = outcome;
    if (failure) return fail(number, lines, *failure);
    if (!answer.has_published() && !answer.has_batch_outcome() && !answer.has_taken()) return;
    const bool is_in_log = durable::is_log_epoch(published.epoch());
    // A durable group commits a whole window at once, even if its lines were sent singly.
    if (lines == 1 && is_in_log) window_ = std::min(window_ + 1, window_max);
    if (command_.options.require_storage && !is_in_log && !answer.has_taken())
      return fail(number, lines, storage_refusal());
    // A created group accepts lines again once it has forgotten its last worker.
    if (no_member_ && published.no_subscribers() && !command_.allow_empty)
      return fail(number, lines, *no_member_);
    no_member_.reset();
    done_with(number, lines);
    if (answer.has_taken()) return report_.taken(answer.taken());
    if (command_.to_one) return report_.taken(published, lines);
    report_.published(published, lines);
    stored_any_ |= published.persisted();
    in_durable_group_ = published.persisted() && published.stored_in().empty();
    if (const std::string problem = report_.shortfall(published); !problem.empty() && !failure_)
      failure_.emplace(what(number) + ": " + problem);
  }

  Context& context_;
  const PublishCommand& command_;
  wire::GroupName group_;
  PublishReport report_;
  // Lines are a series, in which each has its number.
  const std::string id_ =
      command_.lines && command_.options.id.empty() ? random_id() : command_.options.id;
  InputLimit limit_;
  std::optional<LineReader> lines_;
  bool ended_ = false;     // of the input
  bool left_out_ = false;  // a line of it
  LineTally tally_;
  std::uint64_t answers_ = 0;
  std::optional<Failure> outage_;              // nothing is sent until the daemon is back
  std::optional<Failure> failure_;             // the first of the daemon's
  std::optional<Failure> first_skipped_;       // see is_running_feed()
  std::optional<control::Failure> no_member_;  // until a line has a subscriber again
  bool is_skipping_ = false;    // no line has been accepted since the latest of those
  bool batches_ = false;        // the daemon accepts them
  bool streams_ = false;        // lines for one member do not expire while earlier ones are taken
  bool metered_ = false;        // the root seems to have a rate limit
  bool had_recipient_ = false;  // a line has been accepted
  bool stored_any_ = false;
  bool in_durable_group_ = false;  // whose subscribers get a line once, however often it is sent
  wire::BatchWriter open_;
  ProgressBar progress_;
  client::PublishPipeline pipeline_{client::RequestWindow(requests_min, requests_max)};
  ResumedImport resumed_;
  boost::asio::steady_timer pause_;
  std::optional<Duration> retry_delay_;  // nothing is sent until this pause is over
  bool throttled_ = false;               // waiting lines are sent singly
  Client::Deadline subscribers_due_;     // until then, lines that find no subscriber are retried
  std::uint64_t chain_ = 1;              // of lines
  TransferWindow to_one_lines_{command_.wait ? window_min : wire::batch_count_max,
                               to_one_lines_max};
  std::size_t window_ = window_min;
  Client::Deadline progress_until_;  // else it gives up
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
  command.option("--header", given.header_words, "A header for each message; repeatable")
      .value_name("KEY=VALUE")
      .repeatable();
  add_table_options(command, "publish", clients::GroupCall::publish,
                    [&](clients::CallSource& flags) {
                      static_cast<clients::PublishChoices&>(given) = clients::read_publish(flags);
                    });
  command.check([&given, text] {
    if (given.lines && given.text.empty()) given.text = "-";
    if (given.lines && given.text != "-")
      throw UsageError("publish: --lines reads standard input: give - instead of the text");
    if (given.text.empty() && !text.given())
      throw UsageError("publish: no message: give its text, or - for standard input");
    given.headers = parse_headers("publish", given.header_words);
    wire::add_key_header(given.headers, given.options.key);
  });
  add_token(command, given, &control::AccessRights::publish);
  command.footer(
      "--ack members waits until every member confirms the message, for at most 10 s (25 s with\n"
      "canopyd --profile wan, or just under --timeout). It prints the number of confirmations\n"
      "and names subtrees that did not answer or were lost in the last minute. The exit status\n"
      "is 0 if the root has the message, unless fewer than --require members confirmed it.\n\n"
      "--lines sends batches, and reads its input only as fast as the subscribers take them.\n"
      "That wait does not count towards --timeout. Lines over the root's rate limit (canopyd\n"
      "--limit-publish-messages) are retried in order, until none has been accepted for\n"
      "--timeout (30 s). On failure it lists the lines that were not published, unconfirmed\n"
      "or unread, and exits with status 1. If the daemon restarts within --reconnect (20 s),\n"
      "unconfirmed lines are sent again, and a durable group stores each of them once. If the\n"
      "subscribers stay away for longer, it skips the lines that nobody takes, and goes on.\n\n"
      "A durable group remembers an --id for 10 minutes. With --lines, the id names the whole\n"
      "input, so running the command again stores only the lines that are missing.\n\n"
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
