#include "clients/nats/subscriber_set.hpp"

#include "base/assert.hpp"
#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "clients/nats/parser.hpp"
#include "io/log.hpp"
#include "node/publish_intake.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/arrival_order.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::clients::nats {
namespace {

// A larger payload is shared between connections instead of being copied.
constexpr std::size_t copied_payload_max = 4096;
static_assert(copied_payload_max >= detail::ArrivalOrder::borrowed_bytes_max);

JoinOptions join_options(std::string_view filter, std::string_view queue) {
  JoinOptions options;
  options.flow = FlowPolicy::automatic;
  options.accept_anycast = false;

  options.queue_bytes_max = SessionLimits().queue_bytes_max;
  options.pattern = looks_like_pattern(filter);
  options.queue_group = queue;
  options.at_most_once = !queue.empty();
  options.direct = filter.starts_with(inbox_prefix) || !is_valid_name(filter) ||
                   (options.pattern && !pattern_error(filter).empty());
  return options;
}

// `out` has the encoding of the named entry `first` from `start` on. Takes the following entries
// that differ only in their payload's bytes, and reuses that head for them. Returns how many they
// were.
std::uint32_t append_alike(std::string& out, std::size_t start, std::string_view first,
                           std::size_t payload_size, wire::BatchReader& reader) {
  constexpr std::size_t number_size = sizeof(std::uint64_t);
  const std::size_t prefix_size = first.size() - payload_size;
  const std::string_view shared = first.substr(number_size, prefix_size - number_size);
  const std::size_t head_size = out.size() - start - payload_size - 2;
  std::uint32_t count = 0;
  for (wire::BatchReader ahead = reader; !ahead.done(); ++count) {
    const std::string_view next = ahead.next();
    if (next.size() != first.size() || next.substr(number_size, shared.size()) != shared) break;
    __builtin_prefetch(next.data() + std::min<std::size_t>(ahead.rest().size(), 1024));
  }
  const std::size_t end = out.size();
  out.resize(end + count * (end - start));
  const std::string_view head(out.data() + start, head_size);
  char* to = out.data() + end;
  for (std::uint32_t index = 0; index < count; ++index)
    to = wire::copy_bytes(
        "\r\n", wire::copy_bytes(reader.next().substr(prefix_size), wire::copy_bytes(head, to)));
  return count;
}

}  // namespace

class SubscriberSet::Subscriber final : public Sink {
  SubscriberSet& set_;  // what a delivery needs comes first

 public:
  Subscriber(SubscriberSet& set, std::string_view filter, std::string_view queue_name,
             std::string_view sid_text)
      : set_(set),
        sid(sid_text),
        queue(queue_name),
        feed(std::to_string(++set.made_)),
        filter_(filter) {}

  const std::string& filter() const noexcept { return filter_; }
  bool is_exhausted() const noexcept { return messages_max != 0 && messages >= messages_max; }

  std::uint64_t messages = 0;
  std::uint64_t messages_max = 0;
  const std::string sid;
  const std::string queue;
  const std::string feed;  // its id in the session
  std::size_t echoes = 0;  // the client's own messages that are on their way to it
  std::uint32_t refused = 0;
  bool joining = true;
  bool may_get_echo = false;  // a queue member that the client has published to

 private:
  bool is_open() const override { return set_.connection_.is_open(); }
  bool congested() const override { return set_.connection_.congested(); }
  std::uint32_t take_refused() override { return std::exchange(refused, 0); }
  void when_writable(std::function<void()> resume) override {
    set_.connection_.when_writable(std::move(resume));
  }

  void on_started(error_code error, const Subscription& subscription) override {
    if (error) return end(error);
    joining = false;
    --set_.joining_;
    const detail::KnownTo known_to = detail::SubscriptionReader::of(subscription).known_to;
    if (known_to != detail::KnownTo::all) set_.owner_.on_head_start(known_to);
    set_.owner_.wake();
  }

  void on_messages(const Message& run, std::uint32_t count,
                   const StreamPosition& /*position*/) override {
    set_.deliver(*this, run, count);
  }

  bool on_mixed_run(const Message& run, std::uint32_t count,
                    const StreamPosition& /*position*/) override {
    set_.deliver(*this, run.payload, count);
    return true;
  }

  void on_named_batch(const wire::Batch& batch) override {
    set_.deliver(*this, node::to_payload(batch.body), batch.count);
  }

  void on_notice(const Event& event, const StreamPosition& /*position*/) override {
    if (const auto* detached = std::get_if<Detached>(&event)) end(detached->reason);
    if (const auto* lost = std::get_if<Lost>(&event)) set_.lose(*this, lost->count, lost->cause);
    if (const auto* gap = std::get_if<Gap>(&event))
      set_.lose(*this, gap->last == 0 ? 0 : gap->last - gap->first + 1, gap->cause);
  }

  void end(error_code reason) {
    if (std::exchange(joining, false)) --set_.joining_;
    if (set_.draining_by_sid_.erase(sid) == 0) {
      set_.forget(*this);
      set_.owner_.on_refused(filter_, queue, reason);
    }
    set_.owner_.wake();
  }

  const std::string filter_;
};

SubscriberSet::SubscriberSet(Context& context, net::Connection& connection, Session& session,
                             const ConnectOptions& options, Owner& owner, std::uint64_t client_id)
    : context_(context),
      connection_(connection),
      session_(session),
      options_(options),
      owner_(owner),
      client_id_(client_id),
      sender_(fmt::format("{}-{}", context.instance, client_id)) {}

SubscriberSet::~SubscriberSet() = default;

std::multiset<std::string_view> SubscriberSet::some_filters(std::size_t count) const {
  std::multiset<std::string_view> filters;
  for (auto entry = by_sid_.begin(); entry != by_sid_.end() && filters.size() < count; ++entry)
    filters.insert(entry->second->filter());
  return filters;
}

bool SubscriberSet::matches(std::string_view subject) const {
  bool found = false;
  index_.for_each_match(subject, [&found](const Subscriber& /*subscriber*/) { found = true; });
  return found;
}

bool SubscriberSet::serves(std::string_view subject) const {
  return matches(subject) &&
         session_.permissions().may_take_work({std::string(subject), {}}, false);
}

bool SubscriberSet::may_add(std::string_view filter, std::string_view queue) const {
  return session_.permissions().may_subscribe({std::string(filter), {}},
                                              join_options(filter, queue));
}

void SubscriberSet::add(std::string_view filter, std::string_view queue, std::string_view sid) {
  const auto subscriber = std::make_shared<Subscriber>(*this, filter, queue, sid);
  by_sid_.emplace(subscriber->sid, subscriber);
  index_.add(*subscriber);
  ++joining_;
  JoinOptions options = join_options(filter, queue);
  options.direct |=
      interest::is_any_inbox(filter) && node::PublishIntake::of(context_.hub.node).uses_routes();
  if (context_.settings.drops_slow_clients) options.flow = FlowPolicy::drop;
  options.token = options_.token;
  options.origin = client_id_;
  options.name = is_valid_name(options_.name)
                     ? options_.name
                     : "NATS client " + format_endpoint(connection_.client());
  const bool added =
      session_.subscribe(subscriber->feed, {subscriber->filter(), {}}, options, subscriber);
  CANOPY_ASSERT(added);  // the connection applies its own limit
}

bool SubscriberSet::remove(std::string_view sid, std::uint64_t messages_max, bool is_publishing) {
  const auto found = by_sid_.find(sid);
  if (found == by_sid_.end()) return true;
  Subscriber& subscriber = *found->second;
  if (subscriber.echoes != 0 || (subscriber.may_get_echo && is_publishing)) return false;
  subscriber.messages_max = messages_max;
  if (messages_max <= subscriber.messages) drain(subscriber);
  return true;
}

// The session keeps the subscriber until its last event.
void SubscriberSet::drain(Subscriber& subscriber) {
  if (!draining_by_sid_.emplace(subscriber.sid, &subscriber).second) return;
  forget(subscriber);
  session_.drain(subscriber.feed);
}

void SubscriberSet::forget(Subscriber& subscriber) {
  echoes_ -= std::exchange(subscriber.echoes, 0);
  index_.remove(subscriber);
  by_sid_.erase(subscriber.sid);
}

void SubscriberSet::drain_shared_work() {
  const node::PublishIntake& intake = node::PublishIntake::of(context_.hub.node);
  std::vector<std::shared_ptr<Subscriber>> shared;
  for (const auto& [sid, subscriber] : by_sid_) {
    const std::string& filter = subscriber->filter();
    if (!subscriber->queue.empty() &&
        intake.is_shared({filter, {}}, !looks_like_pattern(filter), subscriber->queue))
      shared.push_back(subscriber);
  }
  for (const auto& subscriber : shared) drain(*subscriber);
}

bool SubscriberSet::has_queue_members() const {
  return std::ranges::any_of(by_sid_,
                             [](const auto& entry) { return !entry.second->queue.empty(); });
}

void SubscriberSet::clear() {
  index_ = {};
  by_sid_.clear();
  draining_by_sid_.clear();
  joining_ = echoes_ = 0;
  session_.close();
}

// Which member of a queue group gets a message is unknown, but it has the message by the time the
// publish completes.
std::string_view SubscriberSet::expect_echo(std::string_view subject) {
  bool matches = false;
  index_.for_each_match(subject, [&](Subscriber& subscriber) {
    if (!options_.echo) {
      matches = true;
    } else if (subscriber.queue.empty()) {
      matches = true;
      ++subscriber.echoes;
      ++echoes_;
    } else {
      subscriber.may_get_echo = true;
    }
  });
  return matches ? std::string_view(sender_) : std::string_view();
}

void SubscriberSet::forget_echoes() {
  if (std::exchange(echoes_, 0) == 0) return;
  for (const auto& [sid, subscriber] : by_sid_) subscriber->echoes = 0;
  owner_.wake();
}

bool SubscriberSet::answer(std::string_view subject, const Envelope& envelope) {
  Subscriber* chosen = nullptr;
  index_.for_each_match(subject, [&chosen](Subscriber& subscriber) {
    if (!chosen && subscriber.queue.empty()) chosen = &subscriber;
  });
  if (!chosen) return false;
  std::string out;
  append_message_head(out, fmt::format("{} {} ", subject, chosen->sid), envelope);
  connection_.write(std::string_view(out.append(envelope.payload).append("\r\n")));
  ++chosen->messages;
  if (chosen->is_exhausted()) drain(*chosen);
  return true;
}

void SubscriberSet::deliver(Subscriber& subscriber, const Message& run, std::uint32_t count) {
  const std::string& subject = run.group.name;
  if (!address(subscriber, subject)) return lose(subscriber, count, LossCause::unknown);
  if (count == 1) {
    append(subscriber, subject, run.headers, run.payload.view(), run.payload);
  } else {
    for (wire::BatchReader reader(run.payload.view(), count); !reader.done();)
      append(subscriber, subject, context_.headers, reader.next_payload(context_.headers),
             run.payload);
  }
  finish_delivery(subscriber);
}

void SubscriberSet::deliver(Subscriber& subscriber, const Payload& named, std::uint32_t count) {
  const std::size_t payload_max = context_.hub.payload_bytes_max;
  std::string_view subject;
  bool is_addressed = false;
  for (wire::BatchReader reader(named.view(), count); !reader.done();) {
    const std::string_view bytes = reader.next();
    const wire::NamedEntry entry = wire::NamedEntry::parse(bytes);
    if (std::exchange(subject, entry.name) != entry.name)
      is_addressed = address(subscriber, subject);
    context_.headers.clear();
    std::optional<std::string_view> payload = wire::plain_payload(entry.content);
    if (!payload) {
      if (const auto parsed = wire::parse_content(entry.content, context_.headers, payload_max))
        payload = *parsed;
    }
    if (!is_addressed || !payload || payload->size() > payload_max) {
      lose(subscriber, 1, LossCause::unknown);
      continue;
    }
    const std::size_t start = context_.output.size();
    append(subscriber, subject, context_.headers, *payload, named);
    if (!context_.headers.empty() || payload->size() >= copied_payload_max ||
        subscriber.messages_max != 0)
      continue;
    const std::uint32_t alike =
        append_alike(context_.output, start, bytes, payload->size(), reader);
    subscriber.messages += alike;
    delivered_ += alike;
    context_.counts.delivered += alike;
  }
  finish_delivery(subscriber);
}

// A pattern can match the name of a group that has spaces in it.
bool SubscriberSet::address(const Subscriber& subscriber, std::string_view subject) {
  std::string& text = context_.address;
  text.resize(subject.size() + subscriber.sid.size() + 2);
  char* const space = wire::copy_bytes(subject, text.data());
  *space = *wire::copy_bytes(subscriber.sid, space + 1) = ' ';
  return is_argument(subject) || subscriber.is_exhausted();
}

void SubscriberSet::append(Subscriber& subscriber, std::string_view subject, const Headers& headers,
                           std::string_view payload, const Payload& holder) {
  // A queue member can have taken more than its maximum, which the node does not know.
  if (subscriber.is_exhausted()) return static_cast<void>(++subscriber.refused);
  Envelope envelope{.payload = payload};
  if (!headers.empty()) {
    envelope = unpack(headers, payload, context_.header_block);
    if (!options_.headers) envelope.header_block = {};
    if (envelope.sender == sender_ && !options_.echo) return;
    if (!envelope.reply.empty())
      session_.permissions().note_request({std::string(subject), {}}, envelope.reply);
    if (envelope.sender == sender_ && subscriber.echoes != 0) {
      --echoes_;
      if (--subscriber.echoes == 0) owner_.wake();
    }
  }
  std::string& out = context_.output;
  append_message_head(out, context_.address, envelope);
  if (envelope.payload.size() < copied_payload_max) {
    out.append(envelope.payload);
  } else {
    connection_.write(std::string_view(out));
    connection_.write(Payload(holder.owner(), envelope.payload));
    out.clear();
  }
  out.append("\r\n");
  ++subscriber.messages;
  ++delivered_;
  ++context_.counts.delivered;
}

void SubscriberSet::finish_delivery(Subscriber& subscriber) {
  if (!context_.output.empty()) connection_.write(std::string_view(context_.output));
  context_.output.clear();
  if (subscriber.is_exhausted()) drain(subscriber);
}

// The protocol cannot report a loss, but applications refresh their state when they reconnect.
// A possible loss is usually none, except after an outage that has outlasted the kept messages.
void SubscriberSet::lose(const Subscriber& subscriber, std::uint64_t count, LossCause cause) {
  if (cause == LossCause::restored) return;  // the storage lost them, not this subscriber
  context_.counts.lost += count;
  if (count == 0) ++context_.counts.unknown_losses;
  if (cause == LossCause::slow_subscriber) return owner_.on_too_slow();
  const bool is_uncertain = count == 0 || cause == LossCause::root_change;
  // The other causes concern messages that this client may not or cannot be sent.
  const bool is_dropped = cause == LossCause::peer_failure || cause == LossCause::congestion ||
                          cause == LossCause::expired;
  const bool is_known = is_uncertain ? context_.long_outage.is_recent(net::mono_now()) : is_dropped;
  if (is_known && context_.settings.disconnects_on_loss) return owner_.on_dropped();
  if (!context_.log_limit.allow()) return;
  log::warn("the NATS client {} {} messages of '{}'", format_endpoint(connection_.client()),
            count == 0 ? "may have missed" : fmt::format("missed {}", count),
            printable_excerpt(subscriber.filter(), max_name_size));
}

}  // namespace canopy::clients::nats
