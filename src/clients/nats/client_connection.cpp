#include "clients/nats/client_connection.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/error_cause.hpp"
#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "clients/nats/expectations.hpp"
#include "io/log.hpp"
#include "node/publish_intake.hpp"

namespace canopy::clients::nats {
namespace {

// A client may have `window_bytes` of unacknowledged publishes. When all clients together exceed
// the first shared limit it may have only a small window, and at the second none.
constexpr std::size_t window_bytes = std::size_t{4} << 20;
constexpr std::size_t small_window_bytes = std::size_t{16} << 10;
constexpr std::size_t shared_window_bytes = std::size_t{6} << 20;
constexpr std::size_t shared_bytes_max = std::size_t{32} << 20;
// A stopping daemon reads the rest of its clients' input, in order to pass waiting jobs on.
constexpr std::size_t stopping_bytes_max = std::size_t{64} << 20;

constexpr std::size_t large_reads_bytes_max = std::size_t{16} << 20;  // of all clients
constexpr std::size_t many_groups = 64;
constexpr std::size_t transitions_max = 1024;  // subscriptions that are starting or ending
constexpr std::size_t unsent_bytes_max = std::size_t{4} << 20;
constexpr auto flush_patience = std::chrono::milliseconds(50);
constexpr auto early_ping_delay = std::chrono::milliseconds(2);
constexpr unsigned unanswered_pings_max = 2;
constexpr unsigned echo_ticks_max = 2;

// Clients compare these texts, and many give up for good on one that they do not know.
constexpr std::string_view authorization_violation = "Authorization Violation";
constexpr std::string_view invalid_subject = "Invalid Subject";
constexpr std::string_view too_many_subscriptions = "maximum subscriptions exceeded";

std::string quoted_subject(std::string_view subject) {
  std::string text = "\"";
  for (const char c : subject) text.append(c == '"' || c == '\\' ? "\\" : "").push_back(c);
  return text + '"';
}

}  // namespace

ClientConnection::ClientConnection(Context& context, std::shared_ptr<net::Connection> connection)
    : context_(context),
      connection_(std::move(connection)),
      id_(++context.hub.last_client_id),
      started_(net::mono_now()),
      session_(context.hub, context.tokens.identify(""),
               {.subscriptions_max = SIZE_MAX, .freshness = Freshness::recent, .in_order = true},
               ClientProtocol::nats),
      subscribers_(context, *connection_, session_, options_, *this, id_),
      batcher_(context.hub, options_.token, id_),
      patience_timer_(connection_->executor()),
      next_ping_(started_ + context.settings.ping_interval) {
  context_.clients.emplace(id_, this);
}

std::string ClientConnection::greeting() {
  return format_info(context_.info, id_, connection_->client().host);
}

// Publishes to many groups form batches only if many are read together.
std::size_t ClientConnection::read_bytes_max() const {
  return connection_->traffic().input_bytes < large_reads_bytes_max ? window_bytes
                                                                    : Protocol::read_bytes_max();
}

void ClientConnection::on_opened() {
  connect_by_ = net::mono_now() + context_.settings.connect_timeout;
  batcher_.set_owner(weak_from_this());
  if (context_.clients.size() <= context_.settings.connections_max) return;
  ++connection_->traffic().refused;
  fail("maximum connections exceeded", "--limit-nats-connections is reached");
}

void ClientConnection::send_info() {
  info_changed_ = !ponged_;
  if (ponged_ && options_.protocol == 1) write(greeting());
}

void ClientConnection::on_input() {
  unanswered_pings_ = 0;
  process();
}

void ClientConnection::wake() {
  if (!waiting_ && flushes_.is_due()) send_deferred_pongs();
  if (!waiting_ || std::exchange(wake_posted_, true)) return;
  boost::asio::post(connection_->executor(), [self = shared_from_this()] {
    self->wake_posted_ = false;
    if (self->waiting_) self->process();
  });
}

void ClientConnection::process() {
  waiting_ = false;
  const std::string_view input = connection_->input();
  std::size_t used = 0;
  while (!failed_ && !connection_->is_closed()) {
    const Parsed parsed = parse_command(input.substr(used), context_.hub.payload_bytes_max);
    if (parsed.status == ParseStatus::incomplete) {
      send_deferred_pongs();
      while (pings_due_ != 0 && send_pong()) --pings_due_;
      waiting_ = pings_due_ != 0;
      break;
    }
    command_text_ = input.substr(used, parsed.size);
    if (parsed.status != ParseStatus::complete) {
      reject(parsed.status);
    } else if (execute(parsed.command)) {
      used += parsed.size;
    } else {
      waiting_ = true;
      break;
    }
  }
  // Batches for many groups are small, so they may grow while the input keeps coming.
  const bool continues_soon =
      batcher_.open_groups() >= many_groups && !failed_ &&
      (waiting_ ? admission_ == Admission::checking : connection_->has_more_input());
  if (!continues_soon) batcher_.flush();
  collect_completions();
  // An access check holds only for the commands that had arrived by then.
  if (admission_ == Admission::decided) admission_ = Admission::unknown;
  connection_->consume(failed_ ? input.size() : used);
  scanned_bytes_ -= std::min(scanned_bytes_, used);
  if (!waiting_) return connection_->read();
  if (subscribers_.joining() != 0 || admission_ == Admission::checking) look_ahead();
}

void ClientConnection::reject(ParseStatus status) {
  ++connection_->traffic().malformed;
  switch (status) {
    case ParseStatus::line_too_long:
      return fail("maximum control line exceeded", "a line has more than 4096 bytes");
    case ParseStatus::payload_too_large:
      return fail("Maximum Payload Violation", "a message exceeds --limit-payload");
    case ParseStatus::unknown_operation:
      return fail("Unknown Protocol Operation", "it sent an unknown command or a wrong size");
    default: return fail({}, "it sent a command with invalid arguments");
  }
}

bool ClientConnection::execute(const Command& command) {
  if (!context_.ready || (flushes_.is_due() && !send_deferred_pongs())) return false;
  if (command.operation != Operation::connect && !session_.client().is_known()) {
    ++context_.counts.unauthorized;
    fail(authorization_violation, "it sent no token");
    return true;
  }
  if (connection_->unsent() > unsent_bytes_max && connection_->is_open()) {
    if (!std::exchange(awaits_output_, true))
      connection_->when_writable([self = shared_from_this()] {
        self->awaits_output_ = false;
        self->wake();
      });
    return false;
  }
  switch (command.operation) {
    case Operation::publish: return publish(command);
    case Operation::subscribe: return subscribe(command);
    case Operation::ping: return ping();
    case Operation::unsubscribe:
      if (!subscribers_.remove(command.sid, command.messages_max, unacknowledged_bytes_ != 0))
        return false;
      acknowledge();
      break;
    case Operation::connect:
      if (!parked_.empty()) return false;
      batcher_.flush();  // with the present token
      connect(command.payload);
      break;
    case Operation::error:
      fail({}, "it reported the error " + printable_excerpt(command.payload, max_name_size));
      break;
    case Operation::pong:
    case Operation::ignored: break;
  }
  return true;
}

void ClientConnection::connect(std::string_view text) {
  std::string problem;
  std::optional<ConnectOptions> options = parse_connect(text, problem);
  if (!options) {
    ++connection_->traffic().malformed;
    return fail({}, "it sent CONNECT with invalid arguments: " + problem);
  }
  options_ = std::move(*options);
  const Client client = context_.tokens.identify(options_.token);
  if (!client.is_known() || !options_.account.empty()) {
    ++context_.counts.unauthorized;
    return fail(authorization_violation,
                client.is_known() ? "it asked for an account" : "its token is missing or unknown");
  }
  if (options_.protocol != 0 && options_.protocol != 1)
    return fail("invalid client protocol", "its protocol version is unknown");
  if (options_.no_responders && !options_.headers)
    return fail("no responders requires headers support", "it set no_responders without headers");
  session_.set_client(client);
  admission_ = Admission::unknown;
  acknowledge();
}

void ClientConnection::review_rights() {
  if (!session_.client().is_known()) return;
  const Client client = context_.tokens.identify(options_.token);
  if (!client.is_known()) return fail(authorization_violation, "its token has been revoked");
  session_.set_client(client);
  if (admission_ == Admission::decided) admission_ = Admission::unknown;
}

// nats-py writes the PING of a flush before the commands that it has buffered. They follow within
// microseconds, and the flush must cover them.
bool ClientConnection::ping() {
  if (!ponged_ || !options_.language.starts_with("python")) return send_pong();
  if (pings_early_++ != 0) return true;
  const auto timer =
      std::make_shared<boost::asio::steady_timer>(connection_->executor(), early_ping_delay);
  timer->async_wait([self = shared_from_this(), timer](error_code /*error*/) {
    self->pings_due_ += std::exchange(self->pings_early_, 0);
    self->process();
  });
  return true;
}

bool ClientConnection::send_pong() {
  if (flushes_.empty() && unacknowledged_bytes_ == 0 && incomplete_joins_ == 0) {
    if (!subscribers_.is_settled()) return false;
    write_pong();
  } else {
    if (subscribers_.joining() != 0 || flushes_.is_full() ||
        (flushes_.empty() && !has_waited_enough()))
      return false;
    defer_flush(1);
  }
  waiting_since_ = never;
  return true;
}

void ClientConnection::write_pong() {
  write("PONG\r\n");
  ponged_ = true;
  if (info_changed_) send_info();
}

// The timer is set rarely, because a client may flush after every publish.
bool ClientConnection::has_waited_enough() {
  const MonoTime now = net::mono_now();
  waiting_since_ = std::min(waiting_since_, now);
  if (now >= waiting_since_ + flush_patience) return true;
  if (std::exchange(is_patience_timed_, true)) return false;
  patience_timer_.expires_after(waiting_since_ + flush_patience - now);
  patience_timer_.async_wait([weak = weak_from_this()](error_code error) {
    const auto self = error ? nullptr : weak.lock();
    if (!self) return;
    self->is_patience_timed_ = false;
    self->wake();
  });
  return false;
}

// The joins that are under way count as one byte of the period.
void ClientConnection::defer_flush(std::size_t pongs) {
  const std::uint64_t period = flushes_.period();
  const std::size_t join_cost = pongs != 0 && incomplete_joins_ != 0 ? 1 : 0;
  const auto completion = [self = shared_from_this(), period](std::size_t cost) {
    return [self, period, cost] { self->on_completed(cost, period); };
  };
  unacknowledged_bytes_ += join_cost;
  context_.unacknowledged_bytes += join_cost;
  flushes_.add(unacknowledged_bytes_ - flushes_.cost(), pongs);
  if (join_cost != 0) node::PublishIntake::of(context_.hub.node).when_joins_complete(completion(1));
  boost::asio::post(connection_->executor(), completion(batcher_.begin_period(period + 1)));
}

// Returns false if a PONG waits only for the subscriptions, which settle once the commands pause.
bool ClientConnection::send_deferred_pongs() {
  for (; flushes_.is_due(); flushes_.pop()) {
    if (flushes_.due_pongs() != 0 && !subscribers_.is_settled()) return false;
    for (std::size_t left = flushes_.due_pongs(); left > 0; --left) write_pong();
  }
  return true;
}

bool ClientConnection::subscribe(const Command& command) {
  if (!connection_->is_open()) return true;
  if (subscribers_.joining() + subscribers_.draining() >= transitions_max ||
      subscribers_.is_draining(command.sid))
    return false;
  if (unacknowledged_bytes_ != flushes_.cost() && !interest::is_any_inbox(command.subject)) {
    if (flushes_.is_full() || !has_waited_enough()) return false;
    defer_flush(0);
  }
  waiting_since_ = never;
  if (!is_filter(command.subject)) {
    send_error(invalid_subject);
  } else if (!subscribers_.may_add(command.subject, command.queue)) {
    deny("Subscription", command.subject, command.queue);
  } else if (subscribers_.contains(command.sid)) {
    acknowledge();
  } else if (subscribers_.size() >= context_.settings.subscriptions_max) {
    ++context_.counts.subscriptions_refused;
    send_error(too_many_subscriptions);
  } else {
    acknowledge();
    batcher_.flush();
    subscribers_.add(command.subject, command.queue, command.sid);
  }
  return true;
}

// Some clients subscribe to a new inbox before each request. Starting those that are already in the
// buffer lets the requests share one wait. Later, their commands are ignored as repetitions.
// Likewise, publishes to many groups share the wait for their access lists.
void ClientConnection::look_ahead() {
  std::string_view checked = subject_.name;
  while (subscribers_.joining() < transitions_max) {
    const auto [status, size, command] =
        parse_command(connection_->input().substr(scanned_bytes_), context_.hub.payload_bytes_max);
    if (status != ParseStatus::complete || command.operation == Operation::connect ||
        command.operation == Operation::ping ||
        (command.operation == Operation::publish && command.subject.starts_with(inbox_prefix)))
      return;
    scanned_bytes_ += size;
    if (command.operation == Operation::publish &&
        std::exchange(checked, command.subject) != command.subject)
      session_.check_sender({std::string(checked), {}}, options_.token, [](error_code) {});
    if (command.operation == Operation::subscribe && connection_->is_open() &&
        subscribers_.size() + transitions_max < context_.settings.subscriptions_max &&
        command.subject.starts_with(inbox_prefix) && is_filter(command.subject) &&
        subscribers_.may_add(command.subject, command.queue) &&
        !subscribers_.contains(command.sid) && !subscribers_.is_draining(command.sid))
      subscribers_.add(command.subject, command.queue, command.sid);
  }
}

void ClientConnection::on_refused(std::string_view filter, std::string_view queue,
                                  error_code error) {
  if (error == errc::denied || error == errc::no_such_group || error == errc::name_conflict)
    return deny("Subscription", filter, queue);
  if (error == errc::bad_name) return send_error(invalid_subject);
  if (error == errc::limit) return send_error(too_many_subscriptions);
  // The client subscribes again when it has reconnected.
  shed(fmt::format("its subscription to '{}' failed: {}", printable_excerpt(filter, max_name_size),
                   error.message()));
}

void ClientConnection::on_head_start(detail::KnownTo known_to) {
  known_to_ = unknown_joins_ == 0 ? known_to : std::min(known_to_, known_to);
  const auto counting = [this](std::size_t ClientConnection::*count) {
    ++(this->*count);
    return [weak = weak_from_this(), count] {
      if (const auto self = weak.lock(); self && --((*self).*count) == 0) self->wake();
    };
  };
  node::PublishIntake& intake = node::PublishIntake::of(context_.hub.node);
  intake.when_joins_known(counting(&ClientConnection::unknown_joins_));
  intake.when_joins_complete(counting(&ClientConnection::incomplete_joins_));
}

// Whether whoever gets a message to `subject_` can reach this client's subscriptions. The table has
// all subscribers of a named subject.
bool ClientConnection::knows_subscriptions() const {
  if (unknown_joins_ == 0) return true;
  return route_ == PublishBatcher::Route::named &&
         (known_to_ == detail::KnownTo::owners ||
          node::PublishIntake::of(context_.hub.node).is_direct(subject_));
}

void ClientConnection::on_too_slow() {
  ++context_.counts.slow_clients;
  shed("it reads too slowly, and has lost messages");
}

void ClientConnection::on_dropped() {
  if (connection_->is_open())
    shed("another daemon could not reach this one in time, and has dropped messages for it");
}

bool ClientConnection::publish(const Command& command) {
  if (command.has_headers && !options_.headers) {
    fail({}, "it sent HPUB without having enabled headers");
    return true;
  }
  if (subscribers_.joining() != 0 || !has_room() || !has_room_for_job(command.subject) ||
      (offered_.is_full() && !command.reply.empty()) || !is_admitted(command.subject))
    return false;
  admission_ == Admission::parked ? park() : finish_publish(command);
  return true;
}

void ClientConnection::park() {
  Parked& parked = parked_.at(subject_.name);
  const std::size_t cost = wire::flow_bytes(command_text_.size(), 1);
  parked.commands.append(command_text_);
  parked.costs[flushes_.period()] += cost;
  unacknowledged_bytes_ += cost;
  context_.unacknowledged_bytes += cost;
}

void ClientConnection::unpark(const std::string& subject, error_code refusal) {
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
  if (parked.costs.empty()) wake();
  for (const auto& [period, cost] : parked.costs) on_completed(cost, period);
}

void ClientConnection::finish_publish(const Command& command) {
  if (refusal_ == errc::denied) return deny("Publish", command.subject);
  if (options_.pedantic && (!is_filter(command.subject) || looks_like_pattern(command.subject)))
    send_error("Invalid Publish Subject");  // nats-server publishes it all the same
  acknowledge();
  if (session_.permissions().note_publish(command.subject)) admission_ = Admission::unknown;
  ++published_;
  ++context_.counts.published;
  if (!refusal_) return send(command);
  note_failure(refusal_);
  if (Request request{subject_, std::string(command.reply)}; !request.reply.empty())
    answer_request(request, refusal_, {});
}

bool ClientConnection::has_room() {
  const std::size_t shared = context_.unacknowledged_bytes;
  if (is_dismissed() && shared < stopping_bytes_max) return true;
  if (shared < shared_bytes_max)
    return unacknowledged_bytes_ <
           (shared < shared_window_bytes ? window_bytes : small_window_bytes);
  if (!std::exchange(awaits_room_, true))
    context_.awaiting_room.emplace_back([weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self) return;
      self->awaits_room_ = false;
      self->wake();
    });
  return false;
}

JobBudget::Account ClientConnection::job_account(std::string_view subject) const {
  if (context_.unacknowledged_bytes < JobBudget::crowded_bytes || is_dismissed()) return 0;
  return JobBudget::account_of(node::PublishIntake::of(context_.hub.node).index(),
                               context_.hub.cluster, subject);
}

bool ClientConnection::has_room_for_job(std::string_view subject) {
  const JobBudget::Account account = job_account(subject);
  if (context_.jobs.has_room(account)) return true;
  context_.jobs.await_room(account, id_, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->wake();
  });
  return false;
}

bool ClientConnection::is_admitted(std::string_view subject) {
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
    refusal_ = session_.permissions().may_publish(subject_) ? error_code() : errc::denied;
    return true;
  }
  admission_ = Admission::checking;
  session_.check_sender(subject_, options_.token,
                        [self = shared_from_this(), name = subject_.name](error_code error) {
                          if (self->parked_.contains(name)) return self->unpark(name, error);
                          self->admission_ = Admission::decided;
                          self->refusal_ = error;
                          self->wake();
                        });
  // A verbose client matches the answers to its commands by their order.
  if (admission_ == Admission::checking && route_ == PublishBatcher::Route::group &&
      !options_.verbose) {
    parked_.try_emplace(subject_.name);
    admission_ = Admission::parked;
  }
  return admission_ != Admission::checking;
}

void ClientConnection::send(const Command& command) {
  const Envelope envelope{command.reply, subscribers_.expect_echo(command.subject),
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
  const bool avoids_echo = !options_.echo && !envelope.sender.empty();
  const std::string id = publish_id(headers);
  const std::string condition = condition_of(command.subject, command.header_block);
  if (!avoids_echo && condition.empty() && account == 0 &&
      batcher_.add(route_, subject_.name, headers, payload, id, cost, is_request))
    return;

  batcher_.flush();
  PublishOptions options{.headers = headers,
                         .token = options_.token,
                         .long_name = true,
                         .origin = avoids_echo ? id_ : 0,
                         .id = id,
                         .sender = id_,
                         .expects_reply = is_request};
  const std::uint64_t period = flushes_.period();
  const Payload borrowed(nullptr, payload);  // the node copies it within the call
  const auto publish_alone = [&](detail::Completion<PublishResult> done) {
    node::PublishIntake::of(context_.hub.node)
        .publish(GroupName(subject_), borrowed, std::move(options), std::move(done),
                 node::Recipients::all, condition);
  };
  if (!is_request)
    return publish_alone([self = shared_from_this(), cost, period, account](
                             error_code error, const PublishResult& result) {
      if (error) self->note_failure(error, result);
      self->context_.jobs.release(account, cost);
      self->on_completed(cost, period);
    });
  Request request{subject_, std::string(command.reply)};
  if (context_.native_responders.may_exist(subject_.name, net::mono_now()))
    request.content = Content{headers, Payload(payload)};
  publish_alone([self = shared_from_this(), cost, period, account, request = std::move(request)](
                    error_code error, const PublishResult& result) mutable {
    self->finish_request(request, error, result);
    self->context_.jobs.release(account, cost);
    self->on_completed(cost, period);
  });
}

// The report is posted, so that it follows the deliveries that the messages have caused here.
void ClientConnection::collect_completions() {
  if (const std::size_t cost = batcher_.collect(waiting_ || !connection_->is_open()))
    boost::asio::post(connection_->executor(),
                      [self = shared_from_this(), cost, period = flushes_.period()] {
                        self->on_completed(cost, period);
                      });
}

void ClientConnection::on_completed(std::size_t cost, std::uint64_t period) {
  flushes_.complete(period, cost);
  unacknowledged_bytes_ -= cost;
  context_.unacknowledged_bytes -= cost;
  ticks_without_echo_ = 0;
  if (unacknowledged_bytes_ <= window_bytes / 2 || flushes_.is_due()) wake();
  if (!context_.awaiting_room.empty() && context_.unacknowledged_bytes < shared_bytes_max)
    for (const auto& resume : std::exchange(context_.awaiting_room, {})) resume();
  if (unacknowledged_bytes_ == 0 && connection_->is_closed())
    context_.closed_but_publishing.erase(id_);
}

void ClientConnection::note_failure(error_code error, const PublishResult& result) {
  // It is no failure that nobody has subscribed.
  if (error == errc::no_such_group &&
      (error_cause(error) != ErrorCause::deleted || result.no_subscribers))
    return;
  ++context_.counts.publishes_failed;
  subscribers_.forget_echoes();
  if (context_.log_limit.allow())
    log::warn("a message of the NATS client {} may be lost: {}",
              format_endpoint(connection_->client()), error.message());
}

void ClientConnection::on_tick(MonoTime now) {
  if (!session_.client().is_known() && context_.ready && now >= connect_by_) {
    ++context_.counts.unauthorized;
    return fail("Authentication Timeout", "it sent no CONNECT");
  }
  session_.tick();
  cancel_abandoned_requests();
  batcher_.flush();
  collect_completions();
  // An access list or a failure can keep the client's own message from its subscription.
  if (unacknowledged_bytes_ == 0 && subscribers_.awaits_echoes() && !connection_->congested() &&
      ++ticks_without_echo_ > echo_ticks_max)
    subscribers_.forget_echoes();
  // A slow worker would lose its jobs with its connection, and a PING would wait behind them.
  if (connection_->unsent() != 0 && session_.keeps_jobs())
    return connection_->extend_write_deadline();
  if (now < next_ping_) return;
  next_ping_ = now + context_.settings.ping_interval;
  if (waiting_) return;  // its answer would not be read
  if (++unanswered_pings_ > unanswered_pings_max)
    return fail("Stale Connection", "it did not answer two PINGs");
  write("PING\r\n");
}

void ClientConnection::on_output_failed() {
  if (!holds_work_) subscribers_.clear();
  wake();
}

void ClientConnection::on_handshake_failed(const std::string& reason) {
  if (context_.log_limit.allow())
    log::warn("the TLS handshake with the NATS client {} failed: {}",
              format_endpoint(connection_->client()), reason);
}

void ClientConnection::on_closed() {
  if (!holds_work_) subscribers_.clear();
  batcher_.flush();
  cancel_abandoned_requests();
  context_.clients.erase(id_);
  if (unacknowledged_bytes_ != 0) context_.closed_but_publishing.emplace(id_, shared_from_this());
  collect_completions();
}

void ClientConnection::dismiss() {
  holds_work_ = connection_->is_open() && subscribers_.has_queue_members();
  if (holds_work_) context_.holding_work.emplace_back(net::mono_now(), shared_from_this());
  disconnect();
}

void ClientConnection::release_work() {
  holds_work_ = false;
  on_output_failed();
}

void ClientConnection::disconnect() {
  connection_->finish();
  // A subscriber may be calling.
  boost::asio::post(connection_->executor(),
                    [self = shared_from_this()] { self->on_output_failed(); });
}

void ClientConnection::acknowledge() {
  if (options_.verbose) write("+OK\r\n");
}

void ClientConnection::send_error(std::string_view text) {
  write(fmt::format("-ERR '{}'\r\n", text));
}

void ClientConnection::deny(std::string_view action, std::string_view subject,
                            std::string_view queue) {
  ++context_.counts.denied;
  std::string text =
      fmt::format("Permissions Violation for {} to {}", action, quoted_subject(subject));
  if (!queue.empty()) text += " using queue " + quoted_subject(queue);
  send_error(text);
  if (context_.log_limit.allow())
    log::warn("refused the NATS client {}: {}", format_endpoint(connection_->client()),
              printable_excerpt(text, 2 * max_name_size));
}

void ClientConnection::fail(std::string_view error, std::string_view reason) {
  if (std::exchange(failed_, true)) return;
  if (!error.empty()) send_error(error);
  shed(reason);
}

void ClientConnection::shed(std::string_view reason) {
  if (context_.log_limit.allow())
    log::warn("disconnected the NATS client {}: {}", format_endpoint(connection_->client()),
              reason);
  disconnect();
}

json::object ClientConnection::describe() const {
  constexpr std::size_t groups_max = 8;
  constexpr std::size_t group_bytes_max = 512;
  json::array groups;
  for (const std::string_view filter : subscribers_.some_filters(groups_max)) {
    const GroupName group{std::string(filter), {}};
    groups.emplace_back(printable_excerpt(group.to_string({}), group_bytes_max));
  }
  return {{"id", id_},
          {"protocol", "nats"},
          {"address", format_endpoint(connection_->client())},
          {"token_fingerprint", session_.client().fingerprint()},
          {"name", printable_excerpt(options_.name, max_name_size)},
          {"language", printable_excerpt(options_.language, max_name_size)},
          {"version", printable_excerpt(options_.version, max_name_size)},
          {"connected_ms", (net::mono_now() - started_) / std::chrono::milliseconds(1)},
          {"subscriptions", subscribers_.size()},
          {"groups", std::move(groups)},
          {"published", published_},
          {"delivered", subscribers_.delivered()},
          {"unsent_bytes", connection_->unsent()}};
}

}  // namespace canopy::clients::nats
