// publish: one message, or one for each line of standard input.
#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <sys/stat.h>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/json/array.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "canopy/commands.hpp"
#include "canopy/input.hpp"
#include "canopy/line_tally.hpp"
#include "canopy/output.hpp"
#include "canopy/values.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {

namespace json = boost::json;
using namespace std::chrono_literals;

namespace {

// What fits a frame with the largest headers. A daemon may allow less.
constexpr std::size_t payload_bytes_max =
    wire::default_max_frame - wire::max_content_header_bytes - wire::max_short_header;

// Unanswered requests, and the bytes and lines in them. The window of lines starts small, so that
// little has been read when the first line is refused.
constexpr std::size_t requests_max = 48;
constexpr std::size_t request_bytes_max = std::size_t{4} << 20;
constexpr std::size_t window_min = 32;
constexpr std::size_t window_max = requests_max * wire::batch_count_max;

// Before lines that were too much for the root are sent again. The daemon has waited
// for it in vain, and will do so again.
constexpr auto pause = 250ms;

const char* ack_name(wire::AckMode ack) {
  switch (ack) {
    case wire::AckMode::none: return "none";
    case wire::AckMode::root: break;
    case wire::AckMode::members: return "members";
  }
  return "root";
}

std::string members_text(std::uint64_t members) {
  return fmt::format("{} {}", members, members == 1 ? "member" : "members");
}

// Who did not answer; empty if nobody is missing, or nobody knows who.
std::string unreachable_text(const control::Published& published) {
  std::string text;
  for (const control::Peer& peer : published.unreachable())
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", peer.name(), short_id(peer.id()));
  if (published.unreachable_more() == 0) return text;
  const char* const what = published.unreachable_more() == 1 ? "part" : "parts";
  return text.empty() ? fmt::format("{} {} of the tree", published.unreachable_more(), what)
                      : text + fmt::format(" and {} more", published.unreachable_more());
}

std::string reach_text(const control::Published& published) {
  const std::uint64_t members = published.members();
  const std::string have =
      fmt::format("; {} {} it", members_text(members), members == 1 ? "has" : "have");
  if (published.complete()) return have + ", which is all";
  const std::string missing = unreachable_text(published);
  return have + ", maybe not all" + (missing.empty() ? "" : ": no answer from " + missing);
}

void put_reach(json::object& object, const control::Published& published) {
  object["members"] = published.members();
  object["complete"] = published.complete();
  json::array unreachable;
  for (const control::Peer& peer : published.unreachable()) unreachable.push_back(to_json(peer));
  object["unreachable"] = std::move(unreachable);
  object["unreachable_more"] = published.unreachable_more();
}

control::AnswerEnvelope outcome_of(const control::BatchOutcome& part) {
  return part.has_failure() ? control::make_answer(part.failure())
                            : control::make_answer(part.published());
}

class Publishing {
 public:
  Publishing(Context& context, const PublishCommand& command)
      : context_(context),
        command_(command),
        group_(parse_group(command.group)),
        pause_(context.client.io()) {
    if (group_.creator.empty()) default_creator_ = cluster_name(context);
    if (group_.creator.empty()) group_.creator = default_creator_;
    batches_ = !command.to_one &&
               context.client
                   .ask<control::Version>(control::request(&control::Request::mutable_version),
                                          context.deadline())
                   .batches();
  }

  int run() {
    try {
      publish_all();
    } catch (const Failure& failure) {
      if (!command_.lines) throw;
      throw Failure(fmt::format("{}: {}", failure.what(), tally_.text(all_read())), failure.code());
    }
    progress_.clear();
    if (command_.lines && !command_.to_one && !context_.json) print_line(summary());
    return 0;
  }

 private:
  void publish_all() {
    if (command_.lines) {
      publish_lines();
    } else {
      publish(command_.text == "-" ? read_input(payload_bytes_max) : command_.text);
      send_open_batch();
      ended_ = true;
    }
    wait();
    if (failure_) throw Failure(*failure_);
  }

  std::string summary() const {
    // Of those that nobody has asked about, the root may have dropped some.
    const char* const done = command_.ack == wire::AckMode::none ? "sent" : "published";
    std::string text = fmt::format("{} {} {} to {}", done, tally_.sent(),
                                   tally_.sent() == 1 ? "message" : "messages", name());
    if (command_.ack != wire::AckMode::members || tally_.sent() == 0) return text;
    text += fmt::format(", each to at least {}", members_text(fewest_));
    return incomplete_ == 0
               ? text + ", which is all"
               : text +
                     fmt::format("; delivery of {} to all members was not confirmed", incomplete_);
  }

  void publish_lines() {
    lines_.emplace(
        context_.client.io(), payload_bytes_max,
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

  bool window_open() const {
    return !slowing_down_ && under_way_.size() < requests_max &&
           bytes_under_way_ < request_bytes_max && lines_under_way_ + open_.count() < window_;
  }

  bool has_room() const { return again_.empty() && window_open(); }

  // Answers are waited for as long as --timeout says since the last one, lines
  // for ever.
  void wait() {
    const auto done = [this] {
      return under_way_.empty() && (failure_ || (ended_ && again_.empty()));
    };
    while (!done()) {
      const std::uint64_t before = answers_;
      const bool waiting = !under_way_.empty();
      const auto progress = [&] {
        return done() || answers_ != before || waiting != !under_way_.empty();
      };
      if (!context_.client.run(progress, waiting ? context_.deadline() : Client::Deadline())) {
        throw Failure(
            command_.lines
                ? "timed out"
                : "timed out waiting for the acknowledgement: the message may have arrived");
      }
    }
  }

  void publish(std::string_view payload) {
    if (payload.size() > payload_bytes_max)
      throw Failure(fmt::format("the message has {} bytes, more than the limit of {}",
                                payload.size(), payload_bytes_max));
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
    if (under_way_.empty()) progress_until_ = context_.deadline();
    send(tally_.sent() + 1, open_.finish());
  }

  void send(std::uint64_t number, const wire::Batch& batch) {
    tally_.sent(number, batch.count);
    under_way_[number] = batch;
    lines_under_way_ += batch.count;
    bytes_under_way_ += batch.body.size();
    context_.client.start(request(batch),
                          [this, number](const control::AnswerEnvelope& answer, bool more) {
                            answered(number, answer, more);
                          });
  }

  void answered(std::uint64_t number, const control::AnswerEnvelope& answer, bool more) {
    send_open_batch();  // as part of the present chain
    const wire::Batch batch = under_way_.at(number);
    const auto* part = control::get_if<control::BatchOutcome>(answer);
    if (part && part->count() == 0) {
      // The group is waiting for a subscriber. Only a single message's --timeout still applies.
      if (command_.lines || !context_.timeout) ++answers_;
      return;
    }
    ++answers_;
    if (!more) {
      under_way_.erase(number);
      bytes_under_way_ -= batch.body.size();
    }
    const std::uint32_t offset = part ? part->offset() : 0;
    const std::uint32_t count = part ? part->count() : batch.count;
    lines_under_way_ -= count;
    const control::AnswerEnvelope outcome = part ? outcome_of(*part) : answer;
    if (is_too_fast(outcome) && !failure_ && lines_)
      slow_down(number + offset, {wire::slice_batch(batch.body, batch.count, offset, count), count},
                outcome);
    else
      on_answer(number + offset, count, outcome);
    go_on();
  }

  // --- Lines that are too much for the root, or the daemon ---
  bool is_too_fast(const control::AnswerEnvelope& answer) const {
    const auto* failure = control::get_if<control::Failure>(answer);
    if (!failure) return false;
    const auto error = static_cast<errc>(failure->error());
    return error == errc::limit || error == errc::queue_full ||
           (error == errc::chain_broken && slowing_down_);
  }

  // Lines are a chain, so those after it are refused, too, and can be sent again in their
  // order: when all have been answered, as a new chain, and fewer at a time.
  void slow_down(std::uint64_t number, const wire::Batch& batch,
                 const control::AnswerEnvelope& answer) {
    tally_.refused(number, batch.count);
    for (std::uint32_t i = 0; i < batch.count; ++i)
      again_[number + i] = {wire::slice_batch(batch.body, batch.count, i, 1), 1};
    if (std::chrono::steady_clock::now() >= progress_until_)
      return fail(number, batch.count, answer);
    if (!std::exchange(slowing_down_, true))
      window_ = std::max<std::size_t>(1, std::min(window_, window_min) / 2);
  }

  void go_on() {
    if (failure_) return;
    if (slowing_down_ && under_way_.empty()) {
      pause_.expires_after(pause);
      pause_.async_wait([this](boost::system::error_code error) {
        slowing_down_ = false;
        ++chain_;
        if (!error) go_on();
      });
    }
    while (!again_.empty() && window_open()) {
      auto first = again_.extract(again_.begin());
      send(first.key(), first.mapped());
    }
    if (lines_ && has_room()) lines_->resume();
  }

  void done_with(std::uint64_t number, std::uint32_t count) {
    tally_.published(number, count);
    progress_until_ = context_.deadline();
    // A root that takes whole batches has no rate limit to probe for.
    if (count > 1) window_ = std::min(window_ + count, window_max);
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
    const auto error = static_cast<errc>(failure.error());
    return error != errc::timed_out && error != errc::lost_root && error != errc::shutting_down &&
           error != errc::cancelled;
  }

  void fail(std::uint64_t number, std::uint32_t count, const control::AnswerEnvelope& answer) {
    const auto& failure = answer.header.failure();
    if (is_refusal(failure)) tally_.refused(number, count);
    if (!failure_)
      failure_.emplace(fmt::format("{}: {}", what(number), failure.text()), failure.error());
  }

  std::string what(std::uint64_t number) const {
    return command_.lines ? fmt::format("line {}", number) : name();
  }

  control::RequestEnvelope request(const wire::Batch& batch) const {
    if (command_.to_one) {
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
    publish.set_ack(static_cast<std::uint32_t>(command_.ack));
    if (command_.ack == wire::AckMode::members)
      publish.set_members_time_ms(control::to_ms(daemons_time()));
    if (command_.lines) publish.set_chain(chain_);
    if (batches_) publish.set_count(batch.count);
    return out;
  }

  // So much of --timeout that the daemon's answer comes within it.
  std::chrono::milliseconds daemons_time() const {
    if (!context_.timeout) return {};
    const auto time = std::chrono::duration_cast<std::chrono::milliseconds>(*context_.timeout);
    return std::clamp<std::chrono::milliseconds>(time * 7 / 8, 1ms, 1h);
  }

  void on_answer(std::uint64_t number, std::uint32_t lines, const control::AnswerEnvelope& answer) {
    if (answer.header.has_failure()) {
      fail(number, lines, answer);
    } else if (const auto* taken = control::get_if<control::Taken>(answer)) {
      done_with(number, lines);
      tell(*taken);
    } else if (const auto* published = control::get_if<control::Published>(answer)) {
      done_with(number, lines);
      if (context_.json)
        print_each(*published, lines);
      else if (!command_.lines)
        print_line(text_of(*published));
      if (command_.ack == wire::AckMode::members) count(what(number), lines, *published);
    }
  }

  void print_each(control::Published published, std::uint32_t lines) const {
    for (; lines > 0; --lines) {
      print_json(to_json(published));
      published.mutable_id()->set_sequence(published.id().sequence() + 1);
      published.set_position(published.position() + 1);
    }
  }

  void tell(const control::Taken& taken) const {
    if (context_.json) {
      json::object object;
      put_group(object, group_);
      object["id"] = tools::to_json(taken.id());
      object["member"] = tools::to_json(taken.member());
      print_json(object);
    } else if (command_.lines) {
      print_line(taken.member().name());
    } else {
      print_line(fmt::format("sent to {} as {}-{}, taken by {}", name(),
                             short_id(taken.id().publisher()), taken.id().sequence(),
                             taken.member().name()));
    }
  }

  // A daemon of an earlier version counts nobody.
  void count(const std::string& what, std::uint32_t lines, const control::Published& published) {
    const std::uint64_t members = published.members();
    fewest_ = tally_.published() == lines ? members : std::min(fewest_, members);
    if (!published.complete()) incomplete_ += lines;
    if (members >= command_.require || failure_) return;
    std::string text =
        fmt::format("{}: {} {} it, fewer than the {} required", what, members_text(members),
                    members == 1 ? "has" : "have", command_.require);
    const std::string missing = unreachable_text(published);
    if (!missing.empty()) text += "; no answer from " + missing;
    failure_.emplace(text);
  }

  json::object to_json(const control::Published& published) const {
    json::object object;
    put_group(object, group_);
    object["id"] = tools::to_json(published.id());
    if (published.epoch() != 0) {
      object["epoch"] = published.epoch();
      object["position"] = published.position();
    }
    object["ack"] = ack_name(command_.ack);
    if (command_.ack == wire::AckMode::members) put_reach(object, published);
    if (published.has_root())
      object["root"] = tools::to_json(published.root());
    else
      object["root"] = nullptr;
    return object;
  }

  std::string text_of(const control::Published& published) const {
    std::string text = fmt::format("published to {} as {}-{}", name(),
                                   short_id(published.id().publisher()), published.id().sequence());
    if (!published.has_root()) return text;
    const bool acknowledged = command_.ack != wire::AckMode::none;
    text += fmt::format(", {} its root {}", acknowledged ? "acknowledged by" : "sent to",
                        published.root().name());
    return command_.ack == wire::AckMode::members ? text + reach_text(published) : text;
  }

  std::string name() const { return display_name(group_, default_creator_); }

  Context& context_;
  const PublishCommand& command_;
  wire::GroupName group_;
  std::string default_creator_;
  std::optional<LineReader> lines_;
  bool ended_ = false;     // of the input
  bool left_out_ = false;  // a line of it
  LineTally tally_;
  std::uint64_t answers_ = 0;
  std::uint64_t fewest_ = 0;        // members that have one of them
  std::uint64_t incomplete_ = 0;    // that may not have reached all
  std::optional<Failure> failure_;  // the first of the daemon's
  bool batches_ = false;            // the daemon accepts them
  wire::BatchWriter open_;
  std::size_t lines_under_way_ = 0;
  std::size_t bytes_under_way_ = 0;
  ProgressBar progress_;
  std::map<std::uint64_t, wire::Batch> under_way_;  // lines, kept to be sent again
  std::map<std::uint64_t, wire::Batch> again_;      // those that the root had no room for
  boost::asio::steady_timer pause_;
  bool slowing_down_ = false;  // nothing is sent until the pause is over
  std::uint64_t chain_ = 1;    // of lines
  std::size_t window_ = window_min;
  Client::Deadline progress_until_;  // else it gives up
};

}  // namespace

int run(Context& context, const PublishCommand& command) {
  return Publishing(context, command).run();
}

}  // namespace canopy::tools
