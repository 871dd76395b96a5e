// join: prints what is published to groups.
#include <csignal>

#include <boost/asio/signal_set.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "canopy/commands.hpp"
#include "canopy/descriptor_watch.hpp"
#include "canopy/loss_text.hpp"
#include "canopy/output.hpp"
#include "canopy/presence.hpp"
#include "canopy/subscriber_output.hpp"
#include "canopy/values.hpp"

namespace canopy::tools {

namespace asio = boost::asio;
namespace control = wire::control;
namespace json = boost::json;

namespace {

class Joining {
 public:
  Joining(Context& context, const JoinCommand& command)
      : context_(context),
        command_(command),
        signals_(context.client.io(), SIGINT, SIGTERM),
        output_(context.client.io(), STDOUT_FILENO, 0),
        lines_(context.client) {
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
    for (const std::string& text : command_.groups) start(parse_group(text));
    bool in_time = false;
    try {
      in_time = context_.client.run([this] { return over(); }, deadline);
    } catch (const Failure&) {
      lines_.drain();
      throw;
    }
    if (output_closed_) throw OutputClosed();
    lines_.drain();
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
    bool joined = false;
    bool ended = false;
  };

  bool enough() const { return command_.count > 0 && received_ >= command_.count; }
  bool over() const {
    return interrupted_ || failed_on_loss_ || output_closed_ || enough() || active_ == 0;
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

  void start(const wire::GroupName& group) {
    auto& membership = memberships_.emplace_back(std::make_unique<Membership>());
    membership->group = group;
    membership->label = display_name(group, "");
    ++active_;
    control::Join join{group, command_.token, command_.presence, command_.last,
                       !command_.no_anycast};
    join.flow = command_.flow;
    join.batches = true;
    join.subscriber =
        command_.name.empty() ? fmt::format("canopy join, pid {}", ::getpid()) : command_.name;
    join.messages_max = command_.count;
    join.prefetch =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(command_.prefetch, UINT32_MAX));
    context_.client.start(std::move(join),
                          [this, &member = *membership](control::Answer answer, bool) {
                            if (over()) return;
                            std::visit([&](auto& value) { on(member, value); }, answer);
                          });
  }

  json::object event(const char* name, const Membership& member) const {
    json::object object;
    object["event"] = name;
    put_group(object, member.group);
    return object;
  }

  // Events keep their place among the messages.
  void print_json(const json::object& object) {
    lines_.text() += json::serialize(object) + '\n';
    lines_.commit({});
  }

  template <class Other>
  void on(Membership&, const Other&) {}  // of a later version

  void on(Membership& member, const control::Joined& joined) {
    member.joined = true;
    member.group = joined.group;  // with its creator
    if (context_.json) {
      json::object object = event("joined", member);
      object["group_id"] = joined.group_id.to_hex();
      object["mode"] = text_of(joined.mode);
      print_json(object);
    } else {
      complain(fmt::format("joined {}, {}", member.label, text_of(joined.mode)));
    }
  }

  void on(Membership& member, const control::Message& message) {
    append(member, message, message.content.payload.view());
    lines_.commit({wire::flow_bytes(message.content.payload.size(), 1), message.anycast ? 1U : 0U});
  }

  void on(Membership& member, const control::MessageBatch& run) {
    control::Message message{run.id, run.epoch, run.position, false, {}};
    for (wire::BatchReader reader(run.batch.body.view(), run.batch.count);
         !reader.done() && !enough();) {
      append(member, message, reader.next_payload(message.content.headers));
      ++message.id.sequence;
      ++message.position;
    }
    lines_.commit({wire::flow_bytes(run.batch.body.size(), run.batch.count)});
  }

  void append(const Membership& member, const control::Message& message, std::string_view payload) {
    ++received_;
    std::string& text = lines_.text();
    if (context_.json) {
      json::object object = event("message", member);
      object["id"] = to_json(message.id);
      if (message.epoch != 0) {
        object["epoch"] = message.epoch;
        object["position"] = message.position;
      }
      object["anycast"] = message.anycast;
      if (message.last) object["last"] = true;
      put_headers(object, message.content.headers);
      put_bytes(object, "payload", payload);
      text += json::serialize(object);
    } else {
      if (memberships_.size() > 1) text.append(member.label) += '\t';
      append_escaped(text, payload);
    }
    text += '\n';
  }

  void on(Membership& member, const control::NoLast&) {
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
      object["count"] = lost.count;
      object["on_the_way"] = lost.on_the_way;
      object["cause"] = cause_name(lost.cause);
      print_json(object);
    } else {
      complain(fmt::format("{}: {}", member.label, loss_text(lost)));
    }
    failed_on_loss_ = command_.fail_on_loss;
  }

  void on(Membership& member, const control::Gap& gap) {
    if (context_.json) {
      json::object object = event("gap", member);
      object["epoch"] = gap.epoch;
      object["first"] = gap.first;
      object["last"] = gap.last == 0 ? json::value(nullptr) : json::value(gap.last);
      object["cause"] = cause_name(gap.cause);
      print_json(object);
    } else {
      complain(fmt::format("{}: {}", member.label, loss_text(gap)));
    }
    failed_on_loss_ = command_.fail_on_loss;
  }

  void on(Membership& member, const control::Failure& failure) {
    member.ended = true;
    --active_;
    if (context_.json) {
      json::object object = event(member.joined ? "detached" : "failed", member);
      object["error"] = failure.error;
      object["text"] = failure.text;
      print_json(object);
    }
    complain(fmt::format("{}: {}", member.label, failure.text));
  }

  Context& context_;
  const JoinCommand& command_;
  asio::signal_set signals_;
  DescriptorWatch output_;
  SubscriberOutput lines_;
  std::vector<std::unique_ptr<Membership>> memberships_;
  std::uint64_t received_ = 0;
  std::size_t active_ = 0;
  bool interrupted_ = false;
  bool failed_on_loss_ = false;
  bool output_closed_ = false;
};

}  // namespace

int run(Context& context, const JoinCommand& command) { return Joining(context, command).run(); }

}  // namespace canopy::tools
