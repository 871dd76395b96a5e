// join: prints what is published to groups.
#include <csignal>

#include <boost/asio/signal_set.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/pattern.hpp>

#include "canopy/commands.hpp"
#include "canopy/consumer_position.hpp"
#include "canopy/descriptor_watch.hpp"
#include "canopy/loss_text.hpp"
#include "canopy/output.hpp"
#include "canopy/presence.hpp"
#include "canopy/subscriber_output.hpp"
#include "canopy/values.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::tools {

namespace asio = boost::asio;
namespace json = boost::json;

namespace {

class Joining {
 public:
  Joining(Context& context, const JoinCommand& command)
      : context_(context),
        command_(command),
        signals_(context.client.io(), SIGINT, SIGTERM),
        output_(context.client.io(), STDOUT_FILENO, 0),
        format_(command.raw, command.count == 1, context.json),
        lines_(context.client, format_.delimiter()) {
    // Where nobody reads standard output any more, the groups are left before
    // the next message comes.
    if (output_.works()) output_.wait([this] { output_closed_ = true; });
    signals_.async_wait([this](boost::system::error_code error, int) {
      if (!error) interrupted_ = true;
    });
  }

  int run() {
    Client::Deadline deadline;
    if (context_.timeout) deadline = std::chrono::steady_clock::now() + *context_.timeout;
    for (const std::string& text : command_.groups) add(parse_group(text));
    bool in_time = false;
    try {
      in_time = follow(deadline);
    } catch (const Failure&) {
      lines_.drain();
      throw;
    }
    if (output_closed_) throw OutputClosed();
    lines_.drain();
    closing_ = true;
    for (const auto& member : memberships_)
      if (member->consumer && !member->ended) member->consumer->finish();
    if (failed_on_loss_) return 1;
    // The end of the connection leaves the groups.
    if (enough() || (command_.count == 0 && all_joined())) return 0;
    if (interrupted_) return 1;
    if (in_time) return 1;  // a membership ended; said already
    const std::string missing = not_in_time();
    if (!missing.empty())
      throw Failure(fmt::format("could not join {} in time: try a longer --timeout", missing));
    if (command_.count == 0) return 1;  // a membership ended; said already
    throw Failure(fmt::format("{} of {} messages arrived before --timeout expired", received_,
                              command_.count));
  }

 private:
  struct Membership {
    wire::GroupName group;
    std::string label;  // as the user called it
    std::string given_creator;
    bool joined = false;
    bool ended = false;
    bool named = false;                               // its messages have their own names
    bool has_last = false;                            // --last has been answered
    std::optional<control::StreamPosition> position;  // to resume after
    std::optional<control::Failure> suspended;        // by the daemon's shutdown
    std::optional<ConsumerPosition> consumer;
  };

  // Receives across restarts of the daemon. Returns false if the deadline comes first.
  bool follow(Client::Deadline deadline) {
    while (true) {
      active_ = 0;
      for (const auto& member : memberships_)
        if (!member->ended) subscribe(*member);
      try {
        const bool in_time = context_.client.run([this] { return over(); }, deadline);
        if (finished() || !in_time || !outage_) return in_time;
      } catch (const Failure& failure) {
        if (!is_outage(failure)) throw;
        outage_ = failure;
      }
      if (!context_.reconnector.reconnect(
              *outage_, DaemonService::groups, [this] { return finished(); }, deadline))
        break;
      outage_.reset();
      lines_.reconnected();
      for (const auto& member : memberships_)
        if (member->consumer) member->consumer->reconnected();
    }
    for (const auto& member : memberships_)
      if (member->suspended) end(*member, *member->suspended);
    if (active_ != 0 && !output_closed_) throw Failure(*outage_);
    return true;
  }

  bool enough() const { return command_.count > 0 && received_ >= command_.count; }
  bool finished() const { return interrupted_ || failed_on_loss_ || output_closed_ || enough(); }
  bool over() const { return closing_ || finished() || active_ == 0; }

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
    auto& membership = memberships_.emplace_back(std::make_unique<Membership>());
    membership->group = group;
    membership->given_creator = group.creator;
    membership->label = display_name(group, "");
    if (command_.consumer.empty()) return;
    auto commit = control::group_request(&control::Request::mutable_commit, group, command_.token);
    commit.header.mutable_commit()->set_consumer(command_.consumer);
    membership->consumer.emplace(context_.client, lines_, std::move(commit));
  }

  void subscribe(Membership& member) {
    member.suspended.reset();
    ++active_;
    auto request =
        control::group_request(&control::Request::mutable_join, member.group, command_.token);
    control::Join& join = *request.header.mutable_join();
    join.set_pattern(command_.pattern);
    join.set_queue_group(command_.queue_group);
    join.set_presence(command_.presence);
    join.set_last(command_.last && !member.has_last);
    if (join.last()) member.position.reset();
    if (member.position && !shares()) *join.mutable_resume_after() = *member.position;
    join.set_no_anycast(command_.no_anycast);
    if (command_.flow) join.set_flow(static_cast<std::uint32_t>(*command_.flow));
    join.set_batches(true);
    join.set_consumer(command_.consumer);
    join.set_named_batches(true);
    if (!command_.filter.empty())
      context_.client.require_log_labels("--filter", context_.deadline());
    join.set_filter(command_.filter);
    if (command_.from) {
      join.set_from_kind(static_cast<std::uint32_t>(command_.from->kind));
      join.set_from_value(command_.from->value);
    }
    join.set_subscriber(command_.name.empty() ? fmt::format("canopy join, pid {}", ::getpid())
                                              : command_.name);
    join.set_messages_max(command_.count == 0 ? 0 : command_.count - received_);
    join.set_prefetch(
        static_cast<std::uint32_t>(std::min<std::uint64_t>(command_.prefetch, UINT32_MAX)));
    context_.client.start(std::move(request),
                          [this, &member](const control::AnswerEnvelope& answer, bool) {
                            if (!over()) receive(member, answer);
                          });
  }

  void receive(Membership& member, const control::AnswerEnvelope& answer) {
    const control::Answer& header = answer.header;
    const bool rejoined = header.has_joined() && member.joined;
    if (header.has_joined()) member.named = header.joined().pattern();
    if (member.named)
      set_matched_name(member,
                       header.matched_name().empty() ? member.group.name : header.matched_name());
    const std::uint64_t before = received_;
    dispatch(member, answer);
    // A gap that makes the command fail is not committed, so the next run reports it again.
    if (member.consumer && header.has_position() && !failed_on_loss_) {
      const std::uint64_t unprinted =
          header.has_message_batch() ? header.message_batch().count() - (received_ - before) : 0;
      member.consumer->printed(header.position().epoch(), header.position().sequence() - unprinted);
    }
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
    member.has_last |= header.has_message() || header.has_message_batch() || header.has_no_last();
  }

  void set_matched_name(const Membership& member, std::string_view name) {
    matched_name_ = name;
    if (!format_.raw()) matched_label_ = display_name({matched_name_, member.given_creator}, "");
  }

  bool shares() const { return !command_.queue_group.empty(); }

  json::object event(const char* name, const Membership& member) const {
    json::object object;
    object["event"] = name;
    put_group(object, member.group);
    if (command_.pattern) object["pattern"] = member.group.name;
    return object;
  }

  // Events keep their place among the messages.
  void print_json(const json::object& object) {
    lines_.text() += json::serialize(object) + '\n';
    lines_.commit({});
  }

  void dispatch(Membership& member, const control::AnswerEnvelope& answer) {
    const control::Answer& header = answer.header;
    switch (header.what_case()) {
      case control::Answer::kMessage: return on(member, header.message(), answer.content());
      case control::Answer::kMessageBatch: return on(member, header.message_batch(), answer.body);
      case control::Answer::kNoLast: return on_no_last(member);
      case control::Answer::kJoined: return on(member, header.joined());
      case control::Answer::kPresence: return on(member, header.presence());
      case control::Answer::kLost: return on(member, header.lost());
      case control::Answer::kGap: return on(member, header.gap());
      case control::Answer::kFailure: return on(member, header.failure());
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
    const bool again = std::exchange(member.joined, true);
    member.group = from_proto(joined.group());  // with its creator
    if (context_.json) {
      json::object object = event("joined", member);
      if (again) object["reconnected"] = true;
      if (shares()) object["queue_group"] = command_.queue_group;
      object["group_id"] = to_hex(joined.group_id());
      object["mode"] = text_of(control::mode_of(joined.mode()));
      print_json(object);
    } else if (shares()) {
      complain(fmt::format("{} {}, in the queue group {}", again ? "rejoined" : "joined",
                           member.label, command_.queue_group));
    } else {
      complain(fmt::format(
          "{} {}, {}", again ? "rejoined" : "joined", member.label,
          command_.pattern ? "as a pattern" : text_of(control::mode_of(joined.mode()))));
    }
    if (!again && !command_.pattern && looks_like_pattern(member.group.name))
      complain(fmt::format("'{}' is taken as a literal name: add --pattern to use wildcards",
                           member.label));
  }

  void on(Membership& member, const control::Message& message, const wire::Content& content) {
    append(member, message, content.headers, content.payload.view());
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
        set_matched_name(member, entry.name);
        message.mutable_id()->set_sequence(entry.number);
        content = entry.content;
      }
      append(member, message, headers, wire::BatchReader(content, 1).next_payload(headers));
      message.mutable_id()->set_sequence(message.id().sequence() + 1);
      message.set_position(message.position() + 1);
    }
    lines_.commit({wire::flow_bytes(batch.size(), run.count()), shares() ? run.count() : 0});
  }

  void append(const Membership& member, const control::Message& message,
              const wire::Headers& headers, std::string_view payload) {
    ++received_;
    std::string& text = lines_.text();
    if (context_.json) {
      json::object object = event("message", member);
      if (member.named) object["group"] = matched_name_;
      if (member.named && !command_.pattern) object["stored_in"] = member.group.name;
      object["id"] = to_json(message.id());
      if (message.epoch() != 0) {
        object["epoch"] = message.epoch();
        object["position"] = message.position();
      }
      if (message.stored_at_ms() != 0) object["stored_at_ms"] = message.stored_at_ms();
      object["anycast"] = message.anycast();
      if (message.last()) object["last"] = true;
      put_headers(object, headers);
      put_bytes(object, "payload", payload);
      text.append(json::serialize(object)) += '\n';
    } else {
      if ((member.named || memberships_.size() > 1) && !format_.raw())
        text.append(member.named ? matched_label_ : member.label) += '\t';
      format_.append(text, payload);
    }
  }

  void on_no_last(Membership& member) {
    if (context_.json) {
      print_json(event("no_last", member));
    } else {
      complain(fmt::format("{}: no message yet, waiting for the first", member.label));
    }
  }

  void on(Membership& member, const control::Presence& presence) {
    if (context_.json) {
      json::object object = event("presence", member);
      put_presence(object, presence);
      print_json(object);
    } else {
      const std::string label = memberships_.size() > 1 ? member.label + ": " : "";
      complain(label + text_of(presence));
    }
  }

  void on(Membership& member, const control::Lost& lost) {
    if (context_.json) {
      json::object object = event("lost", member);
      object["count"] = lost.count();
      object["on_the_way"] = lost.on_the_way();
      object["cause"] = cause_name(control::cause_of(lost.cause()));
      print_json(object);
    } else {
      complain(fmt::format("{}: {}", member.label, loss_text(lost)));
    }
    failed_on_loss_ = command_.fail_on_loss;
  }

  void on(Membership& member, const control::Gap& gap) {
    if (context_.json) {
      json::object object = event("gap", member);
      object["epoch"] = gap.epoch();
      object["first"] = gap.first();
      object["last"] = gap.last() == 0 ? json::value(nullptr) : json::value(gap.last());
      object["cause"] = cause_name(control::cause_of(gap.cause()));
      print_json(object);
    } else {
      complain(fmt::format("{}: {}", member.label, loss_text(gap)));
    }
    failed_on_loss_ = command_.fail_on_loss;
  }

  void on(Membership& member, const control::Failure& failure) {
    --active_;
    const Failure cause(failure.text(), failure.error());
    // A subscription to a durable group outlasts an outage of the storage, and so must a
    // resumption.
    const auto error = static_cast<errc>(failure.error());
    if (member.joined && member.position && durable::is_log_epoch(member.position->epoch()) &&
        (error == errc::no_storage || error == errc::timed_out)) {
      complain(fmt::format("{}: {}; trying again", member.label, failure.text()));
      return subscribe(member);
    }
    if (!is_outage(cause) || !context_.reconnector.enabled()) return end(member, failure);
    member.suspended = failure;
    outage_ = cause;
  }

  void end(Membership& member, const control::Failure& failure) {
    member.ended = true;
    if (context_.json) {
      json::object object = event(member.joined ? "detached" : "failed", member);
      object["error"] = failure.error();
      if (failure.cause() != 0)
        object["cause"] = to_string(static_cast<ErrorCause>(failure.cause()));
      object["text"] = failure.text();
      print_json(object);
    }
    complain(fmt::format("{}: {}", member.label, failure.text()));
  }

  Context& context_;
  const JoinCommand& command_;
  asio::signal_set signals_;
  DescriptorWatch output_;
  PayloadFormat format_;
  SubscriberOutput lines_;
  std::optional<Failure> outage_;
  std::vector<std::unique_ptr<Membership>> memberships_;
  // With --pattern or subjects, the group of the messages that are being printed.
  std::string matched_name_;
  std::string matched_label_;
  std::uint64_t received_ = 0;
  std::size_t active_ = 0;
  bool interrupted_ = false;
  bool closing_ = false;
  bool failed_on_loss_ = false;
  bool output_closed_ = false;
};

}  // namespace

int run(Context& context, const JoinCommand& command) { return Joining(context, command).run(); }

}  // namespace canopy::tools
