// queue send: one message, or one for each line of standard input, ten at a time.

#include <map>

#include <boost/asio/post.hpp>
#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text.hpp"
#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/input/input.hpp"
#include "canopy/output/line_tally.hpp"
#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"
#include "io/clock.hpp"
#include "node/client/connection/request_window.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct QueueSend : QueueCommand {
  std::string text;  // "-": from standard input
  bool lines = false;
  std::optional<std::string> group;
  std::optional<std::string> deduplication;
  std::optional<std::uint64_t> delay_seconds;
  std::vector<std::string> attribute_words;
  std::vector<MessageAttribute> attributes;
};

// Of one request, by AWS's rules.
constexpr std::size_t batch_bytes_max = std::size_t{1} << 20;

// Batches under way, so that lines do not wait for each other's answers.
constexpr std::size_t batches_min = 16;
constexpr std::size_t batches_max = 1024;
// A call to another gateway fails if it waits five seconds for a slow link.
constexpr std::size_t unanswered_bytes_min = std::size_t{512} << 10;

// What a queue may be told to take at most; it says itself if it takes less.
constexpr std::size_t body_bytes_max = control::queue_call_bytes_max;

// If the queue cannot be asked, sending to it will report why.
InputLimit body_limit(QueueClient& queues) {
  const auto size = queues.number("MaximumMessageSize");
  if (!size) return {body_bytes_max, "the limit of a request"};
  if (*size > body_bytes_max) return {body_bytes_max, "the limit of this command: use an AWS SDK"};
  return {*size, "the queue's MaximumMessageSize", body_bytes_max};
}

json::object attributes_of(const QueueSend& command) {
  json::object attributes;
  for (const MessageAttribute& attribute : command.attributes) {
    json::object value;
    value["DataType"] = attribute.type;
    value[attribute.type.starts_with("Binary") ? "BinaryValue" : "StringValue"] = attribute.value;
    attributes[attribute.name] = std::move(value);
  }
  return attributes;
}

// What each message has besides its body.
json::object common_members(const QueueSend& command) {
  json::object members;
  if (command.group) members["MessageGroupId"] = *command.group;
  if (command.deduplication) members["MessageDeduplicationId"] = *command.deduplication;
  if (command.delay_seconds) members["DelaySeconds"] = *command.delay_seconds;
  if (!command.attributes.empty()) members["MessageAttributes"] = attributes_of(command);
  return members;
}

std::size_t attribute_bytes(const QueueSend& command) {
  std::size_t bytes = 0;
  for (const MessageAttribute& attribute : command.attributes)
    bytes += attribute.name.size() + attribute.type.size() + attribute.value.size();
  return bytes;
}

Failure no_text(const std::string& what) {
  return Failure(what + " is not UTF-8, and queues hold text: encode it, for example with base64");
}

void print_sent(const QueueClient& queues, bool as_json, const json::object& sent) {
  const std::string id = text_of(sent, "MessageId");
  const std::string number = text_of(sent, "SequenceNumber");
  const std::string name = name_of(queues.queue());
  if (!as_json) {
    print_line(
        fmt::format("sent to {} as {}{}{}", name, id, number.empty() ? "" : ", number ", number));
    return;
  }
  json::object object;
  object["queue"] = name;
  object["id"] = id;
  if (!number.empty()) object["sequence_number"] = number;
  print_json(object);
}

int send_one(QueueClient& queues, const QueueSend& command) {
  const std::string body = command.text == "-" ? read_input(body_limit(queues)) : command.text;
  if (body.empty())
    throw Failure("standard input is empty: a message needs at least one character");
  if (!is_utf8(body)) throw no_text("the message");
  json::object parameters = queues.parameters();
  parameters["MessageBody"] = body;
  for (const auto& member : common_members(command)) parameters[member.key()] = member.value();
  print_sent(queues, queues.context().json, queues.ask("SendMessage", parameters));
  return 0;
}

// Lines wait for each other only until what has come so far is looked at. A
// queue in strict order gets one batch at a time, so that none overtakes one
// that fails.
class SendingLines {
 public:
  SendingLines(QueueClient& queues, const QueueSend& command)
      : queues_(queues),
        limit_(body_limit(queues)),
        members_(common_members(command)),
        attribute_bytes_(attribute_bytes(command)),
        window_(name_of(command.queue).ends_with(".fifo")
                    ? client::RequestWindow(1, 1)
                    : client::RequestWindow(batches_min, batches_max, unanswered_bytes_min)) {}

  int run() {
    const StopSignals signals(queues_.context().client.io(), {.is_fatal = true});
    try {
      failing_on_closed_output([this] { send_all(); });
    } catch (const Failure& failure) {
      throw Failure(fmt::format("{}{}: {}", failure.what(), remaining_lines(), tally()), failure);
    }
    if (!queues_.context().json) print_line(summary());
    return 0;
  }

 private:
  void send_all() {
    LineReader lines(
        queues_.context().client.io(), limit_, [this](std::string_view line) { return take(line); },
        [this] { end(); });
    lines_ = &lines;
    queues_.context().client.retry(
        DaemonService::queues, [this] { serve(); }, stop_requested);
    if (failure_) throw Failure(*failure_);
  }

  // Runs for the length of one connection.
  void serve() {
    try {
      do {
        if (std::exchange(outage_, std::nullopt)) resume();
        wait();
      } while (pause_for_storage());
    } catch (const Failure& failure) {
      if (!is_outage(failure)) throw;
      outage_ = failure;
    }
    if (outage_ && !failure_) throw Failure(*outage_);
  }

  // The gateway that stores the queue gets as long to restart as the command's own daemon.
  bool pause_for_storage() {
    if (failure_ || !outage_ || is_outage(*outage_)) return false;
    Client& client = queues_.context().client;
    if (!storage_awaited_until_) storage_awaited_until_ = client.window_end();
    if (Client::Clock::now() >= *storage_awaited_until_) {
      fail(*outage_);
      return false;
    }
    client.pause();
    return true;
  }

  void resume() {
    window_.clear();
    if (answers_lost_ != unconfirmed_) warn_of_duplicates(unconfirmed_);
    answers_lost_ = unconfirmed_;
    for (const auto& [first, batch] : batches_) start(first);
    go_on();
  }

  void go_on() {
    if (has_room()) lines_->resume();
    if (has_room()) send();
  }

  bool take(std::string_view line) {
    if (failure_) return false;
    ++lines_read_;
    if (line.empty()) {
      ++empty_;
      return true;
    }
    unsent_.insert(lines_read_);
    if (!is_utf8(line)) {
      send();  // those before it
      fail(no_text(fmt::format("line {}", lines_read_)));
      return false;
    }
    const std::size_t bytes = line.size() + attribute_bytes_;
    if (!entries_.empty() && entry_bytes_ + bytes > batch_bytes_max) send();
    add(line, bytes);
    if (entries_.size() == batch_entries_max) send();
    return has_room();
  }

  void add(std::string_view line, std::size_t bytes) {
    json::object entry = members_;
    entry["Id"] = std::to_string(lines_read_);
    entry_lines_.insert(lines_read_);
    entry["MessageBody"] = line;
    entries_.push_back(std::move(entry));
    entry_bytes_ += bytes;
    if (entries_.size() > 1) return;
    // Once the lines that are there by now have been handed over.
    boost::asio::post(queues_.context().client.io(), [this] {
      if (has_room()) send();
    });
  }

  bool has_room() const { return !failure_ && !outage_ && window_.has_room(); }

  void end() {
    ended_ = true;
    if (has_room()) send();
  }

  void send() {
    if (entries_.empty()) return;
    json::object parameters = queues_.parameters();
    parameters["Entries"] = std::exchange(entries_, {});
    entry_bytes_ = 0;
    const std::uint64_t first = boost::icl::first(entry_lines_);
    batches_[first] = {std::exchange(entry_lines_, {}), json::serialize(parameters)};
    if (!outage_) start(first);
  }

  void start(std::uint64_t first) {
    const Batch& batch = batches_.at(first);
    const client::RequestWindow::Ticket ticket =
        window_.sent(batch.request.size(), net::mono_now());
    queues_.start("SendMessageBatch", batch.request,
                  [this, first, ticket](const QueueReply& reply) {
                    window_.answered(ticket, net::mono_now());
                    answered(first, reply);
                  });
    unsent_ -= batch.lines;
    unconfirmed_ += batch.lines;
  }

  void answered(std::uint64_t first, const QueueReply& reply) {
    ++answers_;
    const bool outage = reply.failure && (is_outage(*reply.failure) ||
                                          reply.failure->queue_code() == "ServiceUnavailable");
    // After a server error or a shutdown the batch may have been stored all the same.
    const bool in_doubt = outage && !reply.not_started;
    if (!in_doubt) {
      LineSet settled = batches_.at(first).lines;
      if (reply.failure) settled -= answers_lost_;
      unconfirmed_ -= settled;
      unsent_ += settled;
    }
    if (outage) {
      outage_ = reply.failure;
      return;
    }
    batches_.erase(first);
    storage_awaited_until_.reset();
    // Only a line that is too long by itself makes its batch too long.
    if (reply.failure && reply.failure->queue_code() == "BatchRequestTooLong" &&
        limit_.bytes <= batch_bytes_max)
      return fail(Failure(fmt::format("line {} has {}", first, limit_.text()), *reply.failure));
    on_answer(reply);
    go_on();
  }

  void on_answer(const QueueReply& reply) {
    if (reply.failure) return fail(*reply.failure);
    const json::object answer = reply.object();
    if (const json::value* successful = answer.if_contains("Successful")) {
      sent_ += successful->as_array().size();
      for (const json::value& sent : successful->as_array())
        unsent_.erase(std::stoull(text_of(sent.as_object(), "Id")));
      for (const json::value& sent : successful->as_array())
        if (queues_.context().json) print_sent(queues_, true, sent.as_object());
    }
    if (const auto failure = failure_in_batch(queues_, answer)) fail(*failure);
  }

  void fail(const Failure& failure) {
    if (!failure_) failure_ = failure;
  }

  // Answers are waited for as long as --timeout says since the last one, lines
  // for ever.
  void wait() {
    const auto over = [this] {
      return window_.in_flight() == 0 && (failure_ || outage_ || (ended_ && entries_.empty()));
    };
    while (!over()) {
      if (stop_requested()) throw Failure("interrupted");
      const std::uint64_t before = answers_;
      const bool waiting = window_.in_flight() > 0;
      const auto progress = [&] {
        return over() || stop_requested() || answers_ != before ||
               waiting != (window_.in_flight() > 0);
      };
      const Client::Deadline deadline = waiting ? queues_.context().deadline() : Client::Deadline();
      if (!queues_.context().client.run(progress, deadline)) throw Failure("timed out");
    }
  }

  // Names every line that the user needs to resume. The window bounds their number.
  std::string remaining_lines() const {
    std::string text;
    if (!unsent_.empty())
      text += fmt::format("; {} {} not sent", line_ranges(unsent_, unsent_.size()),
                          unsent_.size() == 1 ? "was" : "were");
    if (!unconfirmed_.empty())
      text +=
          fmt::format("; {} may have been sent", line_ranges(unconfirmed_, unconfirmed_.size()));
    if (!ended_) text += fmt::format("; the input from line {} on was not read", lines_read_ + 1);
    return text;
  }

  std::string tally() const {
    std::string text = fmt::format("{} messages were sent", sent_);
    if (!unconfirmed_.empty()) text += fmt::format(", {} more may have been", unconfirmed_.size());
    return text;
  }

  std::string summary() const {
    std::string text = fmt::format("sent {} {} to {}", sent_, sent_ == 1 ? "message" : "messages",
                                   name_of(queues_.queue()));
    if (empty_ > 0)
      text +=
          fmt::format("; {} empty {} left out", empty_, empty_ == 1 ? "line was" : "lines were");
    return text;
  }

  struct Batch {
    LineSet lines;
    std::string request;
  };

  QueueClient& queues_;
  const InputLimit limit_;
  const json::object members_;
  const std::size_t attribute_bytes_;
  client::RequestWindow window_;
  LineReader* lines_ = nullptr;
  bool ended_ = false;  // of the input
  json::array entries_;
  std::size_t entry_bytes_ = 0;
  std::uint64_t answers_ = 0;
  std::uint64_t lines_read_ = 0;
  std::uint64_t empty_ = 0;
  std::map<std::uint64_t, Batch> batches_;  // by first line; kept until they are answered
  std::optional<Failure> outage_;           // nothing is sent until it is over
  Client::Deadline storage_awaited_until_;
  LineSet answers_lost_;  // lines that were in flight at the last outage
  LineSet entry_lines_;
  LineSet unsent_;       // lines that are refused or still wait for a batch
  LineSet unconfirmed_;  // lines whose outcome is unknown
  std::uint64_t sent_ = 0;
  std::optional<Failure> failure_;  // the first one
};

int run_queue_send(QueueClient& queues, const QueueSend& command) {
  return command.lines ? SendingLines(queues, command).run() : send_one(queues, command);
}

void declare_queue_send(Command& command) {
  auto& given = runs_on_queue(command, run_queue_send);
  add_queue(command, given.queue);
  const cli::Option text =
      command.option("text", given.text, "The message, or - for standard input").value_name("TEXT");
  command.flag("--lines", given.lines, "Send each line of standard input as a message");
  command.option("--group", given.group, "Message group, which a FIFO queue keeps in order");
  command.option("--dedup", given.deduplication,
                 "FIFO deduplication id: repeats within 5 minutes are dropped");
  in_whole_seconds(
      command.option("--delay", given.delay_seconds, "Seconds until it can be received"));
  add_attributes(command, given.attribute_words, "NAME[:TYPE]=VALUE",
                 "Message attribute of type String, Number or Binary (base64), with an optional "
                 "type suffix; repeatable");
  command.check([&given, text] {
    if (given.lines && given.text.empty()) given.text = "-";
    if (given.lines && given.text != "-")
      throw UsageError("queue send: --lines reads standard input: give - instead of the text");
    if (given.lines && given.deduplication)
      throw UsageError("queue send: --dedup with --lines would discard all lines but the first");
    if (given.text.empty())
      throw UsageError(text.given()
                           ? "queue send: a message cannot be empty"
                           : "queue send: no message: give its text, or - for standard input");
    for (const std::string& word : given.attribute_words)
      given.attributes.push_back(message_attribute(word));
  });
}

const Registration queue_send_entry("queue", 30, "send", declare_queue_send,
                                    "Send messages to a queue");

}  // namespace
}  // namespace canopy::tools
