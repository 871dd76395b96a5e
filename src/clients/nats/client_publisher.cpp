#include "clients/nats/client_publisher.hpp"

#include <boost/asio/post.hpp>

#include "clients/nats/expectations.hpp"
#include "node/publish_intake.hpp"

namespace canopy::clients::nats {
namespace {

// A client may have `window_bytes` of unacknowledged publishes. When all clients together exceed
// the first shared limit it may have only a small window, and at the second none.
constexpr std::size_t small_window_bytes = std::size_t{16} << 10;
constexpr std::size_t shared_window_bytes = std::size_t{6} << 20;
constexpr std::size_t shared_bytes_max = std::size_t{32} << 20;
// A stopping daemon reads the rest of its clients' input, in order to pass waiting jobs on.
constexpr std::size_t stopping_bytes_max = std::size_t{64} << 20;

constexpr std::size_t many_groups = 64;
constexpr unsigned echo_ticks_max = 2;

}  // namespace

bool ClientPublisher::publish(const Command& command, std::string_view text) {
  if (client_.subscribers.joining() != 0 || !has_room() || !has_room_for_job(command.subject) ||
      (requests_.is_full() && !command.reply.empty()) || !is_admitted(command.subject))
    return false;
  admission_ == Admission::parked ? park(text) : finish_publish(command);
  return true;
}

void ClientPublisher::park(std::string_view text) {
  Parked& parked = parked_.at(subject_.name);
  const std::size_t cost = wire::flow_bytes(text.size(), 1);
  parked.commands.append(text);
  parked.costs[flushes_.period()] += cost;
  unacknowledged_bytes_ += cost;
  context_.unacknowledged_bytes += cost;
}

void ClientPublisher::unpark(const std::string& subject, error_code refusal) {
  const Parked parked = std::move(parked_.extract(subject).mapped());
  const auto waiting = std::tuple(subject_, admission_, refusal_, route_);
  subject_.name = subject;
  refusal_ = refusal;
  route_ = batcher_.route_of(subject_);
  for (std::string_view rest = parked.commands; !rest.empty();) {
    const Parsed parsed = parse_command(rest, context_.hub.payload_bytes_max);
    finish_publish(parsed.command);
    rest.remove_prefix(parsed.size);
  }
  std::tie(subject_, admission_, refusal_, route_) = waiting;
  batcher_.flush();
  // The messages are now in the current period, and the flushes that covered them must follow.
  const std::uint64_t first =
      parked.costs.empty() ? flushes_.period() : parked.costs.begin()->first;
  if (const std::size_t pongs = flushes_.take_pongs_from(first)) defer_flush(pongs);
  if (parked.costs.empty()) client_.owner.wake();
  for (const auto& [period, cost] : parked.costs) on_completed(cost, period);
}

void ClientPublisher::finish_publish(const Command& command) {
  if (refusal_ == errc::denied) return client_.deny("Publish", command.subject);
  if (client_.options.pedantic &&
      (!is_filter(command.subject) || looks_like_pattern(command.subject)))
    client_.send_error("Invalid Publish Subject");  // nats-server publishes it all the same
  client_.acknowledge();
  if (client_.session.permissions().note_publish(command.subject)) admission_ = Admission::unknown;
  ++published_;
  ++context_.counts.published;
  if (!refusal_) return send(command);
  client_.note_failure(refusal_);
  if (Request request{subject_, std::string(command.reply)}; !request.reply.empty())
    requests_.answer_request(request, refusal_, {});
}

bool ClientPublisher::has_room() {
  const std::size_t shared = context_.unacknowledged_bytes;
  if (is_dismissed() && shared < stopping_bytes_max) return true;
  if (shared < shared_bytes_max)
    return unacknowledged_bytes_ <
           (shared < shared_window_bytes ? window_bytes : small_window_bytes);
  if (!std::exchange(awaits_room_, true))
    context_.awaiting_room.emplace_back([weak = std::weak_ptr(client_.share(this))] {
      const auto self = weak.lock();
      if (!self) return;
      self->awaits_room_ = false;
      self->client_.owner.wake();
    });
  return false;
}

JobBudget::Account ClientPublisher::job_account(std::string_view subject) const {
  if (context_.unacknowledged_bytes < JobBudget::crowded_bytes || is_dismissed()) return 0;
  return JobBudget::account_of(node::PublishIntake::of(context_.hub.node).index(),
                               context_.hub.cluster, subject);
}

bool ClientPublisher::has_room_for_job(std::string_view subject) {
  const JobBudget::Account account = job_account(subject);
  if (context_.jobs.has_room(account)) return true;
  context_.jobs.await_room(account, client_.id, [weak = std::weak_ptr(client_.share(this))] {
    if (const auto self = weak.lock()) self->client_.owner.wake();
  });
  return false;
}

bool ClientPublisher::is_admitted(std::string_view subject) {
  if (admission_ == Admission::checking) return false;
  if (admission_ == Admission::decided && subject_.name == subject) return knows_subscriptions();
  subject_.name = subject;
  route_ = batcher_.route_of(subject_);
  admission_ = Admission::unknown;
  if (!knows_subscriptions()) return false;
  if (parked_.contains(subject)) {
    admission_ = Admission::parked;
    return true;
  }
  if (route_ == PublishBatcher::Route::named || route_ == PublishBatcher::Route::open_group) {
    admission_ = Admission::decided;
    refusal_ = client_.session.permissions().may_publish(subject_) ? error_code() : errc::denied;
    return true;
  }
  admission_ = Admission::checking;
  client_.session.check_sender(
      subject_, client_.options.token,
      [self = client_.share(this), name = subject_.name](error_code error) {
        if (self->parked_.contains(name)) return self->unpark(name, error);
        self->admission_ = Admission::decided;
        self->refusal_ = error;
        self->client_.owner.wake();
      });
  // A verbose client matches the answers to its commands by their order.
  if (admission_ == Admission::checking && route_ == PublishBatcher::Route::group &&
      !client_.options.verbose) {
    parked_.try_emplace(subject_.name);
    admission_ = Admission::parked;
  }
  return admission_ != Admission::checking;
}

void ClientPublisher::on_head_start(detail::KnownTo known_to) {
  known_to_ = unknown_joins_ == 0 ? known_to : std::min(known_to_, known_to);
  const auto counting = [this](std::size_t ClientPublisher::*count) {
    ++(this->*count);
    return [weak = std::weak_ptr(client_.share(this)), count] {
      if (const auto self = weak.lock(); self && --((*self).*count) == 0)
        self->client_.owner.wake();
    };
  };
  node::PublishIntake& intake = node::PublishIntake::of(context_.hub.node);
  intake.when_joins_known(counting(&ClientPublisher::unknown_joins_));
  intake.when_joins_complete(counting(&ClientPublisher::incomplete_joins_));
}

// Whether whoever gets a message to `subject_` can reach this client's subscriptions. The table has
// all subscribers of a named subject.
bool ClientPublisher::knows_subscriptions() const {
  if (unknown_joins_ == 0) return true;
  return route_ == PublishBatcher::Route::named &&
         (known_to_ == detail::KnownTo::owners ||
          node::PublishIntake::of(context_.hub.node).is_direct(subject_));
}

void ClientPublisher::send(const Command& command) {
  const Envelope envelope{command.reply, client_.subscribers.expect_echo(command.subject),
                          command.header_block, command.payload};
  Headers& headers = context_.headers;
  const std::string_view payload = pack(envelope, headers);
  const std::size_t bytes = command.subject.size() + command.reply.size() +
                            command.header_block.size() + command.payload.size();
  const std::size_t cost = wire::flow_bytes(bytes, 1);
  const JobBudget::Account account = job_account(command.subject);
  context_.jobs.charge(account, cost);
  unacknowledged_bytes_ += cost;
  context_.unacknowledged_bytes += cost;
  const bool is_request = !command.reply.empty();
  const bool avoids_echo = !client_.options.echo && !envelope.sender.empty();
  const std::string id = publish_id(headers);
  const std::string condition = condition_of(command.subject, command.header_block);
  if (!avoids_echo && condition.empty() && account == 0 &&
      batcher_.add(route_, subject_.name, headers, payload, id, cost, is_request))
    return;

  batcher_.flush();
  PublishOptions options{.headers = headers,
                         .token = client_.options.token,
                         .long_name = true,
                         .origin = avoids_echo ? client_.id : 0,
                         .id = id,
                         .sender = client_.id,
                         .expects_reply = is_request};
  const std::uint64_t period = flushes_.period();
  const Payload borrowed(nullptr, payload);  // the node copies it within the call
  const auto publish_alone = [&](detail::Completion<PublishResult> done) {
    node::PublishIntake::of(context_.hub.node)
        .publish(GroupName(subject_), borrowed, std::move(options), std::move(done),
                 node::Recipients::all, condition);
  };
  if (!is_request)
    return publish_alone([self = client_.share(this), cost, period, account](
                             error_code error, const PublishResult& result) {
      if (error) self->client_.note_failure(error, result);
      self->context_.jobs.release(account, cost);
      self->on_completed(cost, period);
    });
  Request request{subject_, std::string(command.reply)};
  if (context_.native_responders.may_exist(subject_.name, net::mono_now()))
    request.content = Content{headers, Payload(payload)};
  publish_alone([self = client_.share(this), cost, period, account, request = std::move(request)](
                    error_code error, const PublishResult& result) mutable {
    self->requests_.finish_request(request, error, result);
    self->context_.jobs.release(account, cost);
    self->on_completed(cost, period);
  });
}

// The joins that are under way count as one byte of the period.
void ClientPublisher::defer_flush(std::size_t pongs) {
  const std::uint64_t period = flushes_.period();
  const std::size_t join_cost = pongs != 0 && incomplete_joins_ != 0 ? 1 : 0;
  const auto completion = [self = client_.share(this), period](std::size_t cost) {
    return [self, period, cost] { self->on_completed(cost, period); };
  };
  unacknowledged_bytes_ += join_cost;
  context_.unacknowledged_bytes += join_cost;
  flushes_.add(unacknowledged_bytes_ - flushes_.cost(), pongs);
  if (join_cost != 0) node::PublishIntake::of(context_.hub.node).when_joins_complete(completion(1));
  boost::asio::post(client_.connection->executor(), completion(batcher_.begin_period(period + 1)));
}

// The report is posted, so that it follows the deliveries that the messages have caused here.
void ClientPublisher::collect_completions(bool waiting) {
  if (const std::size_t cost = batcher_.collect(waiting || !client_.connection->is_open()))
    boost::asio::post(client_.connection->executor(),
                      [self = client_.share(this), cost, period = flushes_.period()] {
                        self->on_completed(cost, period);
                      });
}

void ClientPublisher::on_completed(std::size_t cost, std::uint64_t period) {
  flushes_.complete(period, cost);
  unacknowledged_bytes_ -= cost;
  context_.unacknowledged_bytes -= cost;
  ticks_without_echo_ = 0;
  if (unacknowledged_bytes_ <= window_bytes / 2 || flushes_.is_due()) client_.owner.wake();
  if (!context_.awaiting_room.empty() && context_.unacknowledged_bytes < shared_bytes_max)
    for (const auto& resume : std::exchange(context_.awaiting_room, {})) resume();
  if (unacknowledged_bytes_ == 0 && client_.connection->is_closed())
    context_.closed_but_publishing.erase(client_.id);
}

void ClientPublisher::end_input(bool waiting, bool failed) {
  // Batches for many groups are small, so they may grow while the input keeps coming.
  const bool continues_soon = batcher_.open_groups() >= many_groups && !failed &&
                              (waiting ? is_checking() : client_.connection->has_more_input());
  if (!continues_soon) batcher_.flush();
  collect_completions(waiting);
  // An access check holds only for the commands that had arrived by then.
  forget_admission();
}

void ClientPublisher::tick(bool waiting) {
  requests_.cancel_abandoned();
  batcher_.flush();
  collect_completions(waiting);
  // An access list or a failure can keep the client's own message from its subscription.
  if (unacknowledged_bytes_ == 0 && client_.subscribers.awaits_echoes() &&
      !client_.connection->congested() && ++ticks_without_echo_ > echo_ticks_max)
    client_.subscribers.forget_echoes();
}

void ClientPublisher::close() {
  batcher_.flush();
  requests_.cancel_abandoned();
  collect_completions(true);
}

}  // namespace canopy::clients::nats
