#include "clients/nats/client_connection.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "base/text/excerpt.hpp"
#include "io/log.hpp"

namespace canopy::clients::nats {
namespace {

constexpr std::size_t large_reads_bytes_max = std::size_t{16} << 20;  // of all clients
constexpr std::size_t transitions_max = 1024;  // subscriptions that are starting or ending
constexpr std::size_t unsent_bytes_max = std::size_t{4} << 20;
constexpr auto flush_patience = std::chrono::milliseconds(50);
constexpr auto early_ping_delay = std::chrono::milliseconds(2);
constexpr unsigned unanswered_pings_max = 2;

// Clients compare these texts, and many give up for good on one that they do not know.
constexpr std::string_view authorization_violation = "Authorization Violation";
constexpr std::string_view invalid_subject = "Invalid Subject";
constexpr std::string_view too_many_subscriptions = "maximum subscriptions exceeded";

}  // namespace

ClientConnection::ClientConnection(Context& context, std::shared_ptr<net::Connection> connection)
    : context_(context),
      client_{context, std::move(connection), *this},
      started_(net::mono_now()),
      patience_timer_(client_.connection->executor()),
      next_ping_(started_ + context.settings.ping_interval) {
  context_.clients.emplace(client_.id, this);
}

std::string ClientConnection::greeting() {
  return format_info(context_.info, client_.id, client_.connection->client().host);
}

// Publishes to many groups form batches only if many are read together.
std::size_t ClientConnection::read_bytes_max() const {
  return client_.connection->traffic().input_bytes < large_reads_bytes_max
             ? ClientPublisher::window_bytes
             : Protocol::read_bytes_max();
}

void ClientConnection::on_opened() {
  connect_by_ = net::mono_now() + context_.settings.connect_timeout;
  client_.lifetime = weak_from_this();
  publisher_.open();
  if (context_.clients.size() <= context_.settings.connections_max) return;
  ++client_.connection->traffic().refused;
  fail("maximum connections exceeded", "--limit-nats-connections is reached");
}

void ClientConnection::send_info() {
  info_changed_ = !ponged_;
  if (ponged_ && client_.options.protocol == 1) client_.write(greeting());
}

void ClientConnection::on_input() {
  unanswered_pings_ = 0;
  process();
}

void ClientConnection::wake() {
  if (!waiting_ && flushes_.is_due()) send_deferred_pongs();
  if (!waiting_ || std::exchange(wake_posted_, true)) return;
  boost::asio::post(client_.connection->executor(), [self = shared_from_this()] {
    self->wake_posted_ = false;
    if (self->waiting_) self->process();
  });
}

void ClientConnection::process() {
  waiting_ = false;
  const std::string_view input = client_.connection->input();
  std::size_t used = 0;
  while (!failed_ && !client_.connection->is_closed()) {
    const Parsed parsed = parse_command(input.substr(used), context_.hub.payload_bytes_max);
    if (parsed.status == ParseStatus::incomplete) {
      send_deferred_pongs();
      while (pings_due_ != 0 && send_pong()) --pings_due_;
      waiting_ = pings_due_ != 0;
      break;
    }
    if (parsed.status != ParseStatus::complete) {
      reject(parsed.status);
    } else if (execute(parsed.command, input.substr(used, parsed.size))) {
      used += parsed.size;
    } else {
      waiting_ = true;
      break;
    }
  }
  publisher_.end_input(waiting_, failed_);
  client_.connection->consume(failed_ ? input.size() : used);
  scanned_bytes_ -= std::min(scanned_bytes_, used);
  if (!waiting_) return client_.connection->read();
  if (client_.subscribers.joining() != 0 || publisher_.is_checking()) look_ahead();
}

void ClientConnection::reject(ParseStatus status) {
  ++client_.connection->traffic().malformed;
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

bool ClientConnection::execute(const Command& command, std::string_view text) {
  if (!context_.ready || (flushes_.is_due() && !send_deferred_pongs())) return false;
  if (command.operation != Operation::connect && !client_.session.client().is_known()) {
    ++context_.counts.unauthorized;
    fail(authorization_violation, "it sent no token");
    return true;
  }
  if (client_.connection->unsent() > unsent_bytes_max && client_.connection->is_open()) {
    if (!std::exchange(awaits_output_, true))
      client_.connection->when_writable([self = shared_from_this()] {
        self->awaits_output_ = false;
        self->wake();
      });
    return false;
  }
  switch (command.operation) {
    case Operation::publish:
      if (!command.has_headers || client_.options.headers) return publisher_.publish(command, text);
      fail({}, "it sent HPUB without having enabled headers");
      break;
    case Operation::subscribe: return subscribe(command);
    case Operation::ping: return ping();
    case Operation::unsubscribe:
      if (!client_.subscribers.remove(command.sid, command.messages_max,
                                      publisher_.unacknowledged_bytes() != 0))
        return false;
      client_.acknowledge();
      break;
    case Operation::connect:
      if (publisher_.has_parked()) return false;
      publisher_.flush();  // with the present token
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
    ++client_.connection->traffic().malformed;
    return fail({}, "it sent CONNECT with invalid arguments: " + problem);
  }
  client_.options = std::move(*options);
  const Client client = context_.tokens.identify(client_.options.token);
  if (!client.is_known() || !client_.options.account.empty()) {
    ++context_.counts.unauthorized;
    return fail(authorization_violation,
                client.is_known() ? "it asked for an account" : "its token is missing or unknown");
  }
  if (client_.options.protocol != 0 && client_.options.protocol != 1)
    return fail("invalid client protocol", "its protocol version is unknown");
  if (client_.options.no_responders && !client_.options.headers)
    return fail("no responders requires headers support", "it set no_responders without headers");
  client_.session.set_client(client);
  publisher_.forget_admission();
  client_.acknowledge();
}

void ClientConnection::review_rights() {
  if (!client_.session.client().is_known()) return;
  const Client client = context_.tokens.identify(client_.options.token);
  if (!client.is_known()) return fail(authorization_violation, "its token has been revoked");
  client_.session.set_client(client);
  publisher_.forget_admission();
}

// nats-py writes the PING of a flush before the commands that it has buffered. They follow within
// microseconds, and the flush must cover them.
bool ClientConnection::ping() {
  if (!ponged_ || !client_.options.language.starts_with("python")) return send_pong();
  if (pings_early_++ != 0) return true;
  const auto timer =
      std::make_shared<boost::asio::steady_timer>(client_.connection->executor(), early_ping_delay);
  timer->async_wait([self = shared_from_this(), timer](error_code /*error*/) {
    self->pings_due_ += std::exchange(self->pings_early_, 0);
    self->process();
  });
  return true;
}

bool ClientConnection::send_pong() {
  if (flushes_.empty() && publisher_.unacknowledged_bytes() == 0 && !publisher_.awaits_joins()) {
    if (!client_.subscribers.is_settled()) return false;
    write_pong();
  } else {
    if (client_.subscribers.joining() != 0 || flushes_.is_full() ||
        (flushes_.empty() && !has_waited_enough()))
      return false;
    publisher_.defer_flush(1);
  }
  waiting_since_ = never;
  return true;
}

void ClientConnection::write_pong() {
  client_.write("PONG\r\n");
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

// Returns false if a PONG waits only for the subscriptions, which settle once the commands pause.
bool ClientConnection::send_deferred_pongs() {
  for (; flushes_.is_due(); flushes_.pop()) {
    if (flushes_.due_pongs() != 0 && !client_.subscribers.is_settled()) return false;
    for (std::size_t left = flushes_.due_pongs(); left > 0; --left) write_pong();
  }
  return true;
}

bool ClientConnection::subscribe(const Command& command) {
  if (!client_.connection->is_open()) return true;
  if (client_.subscribers.joining() + client_.subscribers.draining() >= transitions_max ||
      client_.subscribers.is_draining(command.sid))
    return false;
  if (publisher_.unacknowledged_bytes() != flushes_.cost() &&
      !interest::is_any_inbox(command.subject)) {
    if (flushes_.is_full() || !has_waited_enough()) return false;
    publisher_.defer_flush(0);
  }
  waiting_since_ = never;
  if (!is_filter(command.subject)) {
    client_.send_error(invalid_subject);
  } else if (!client_.subscribers.may_add(command.subject, command.queue)) {
    client_.deny("Subscription", command.subject, command.queue);
  } else if (client_.subscribers.contains(command.sid)) {
    client_.acknowledge();
  } else if (client_.subscribers.size() >= context_.settings.subscriptions_max) {
    ++context_.counts.subscriptions_refused;
    client_.send_error(too_many_subscriptions);
  } else {
    client_.acknowledge();
    publisher_.flush();
    client_.subscribers.add(command.subject, command.queue, command.sid);
  }
  return true;
}

// Some clients subscribe to a new inbox before each request. Starting those that are already in the
// buffer lets the requests share one wait. Later, their commands are ignored as repetitions.
// Likewise, publishes to many groups share the wait for their access lists.
void ClientConnection::look_ahead() {
  std::string_view checked = publisher_.latest_subject();
  while (client_.subscribers.joining() < transitions_max) {
    const auto [status, size, command] = parse_command(
        client_.connection->input().substr(scanned_bytes_), context_.hub.payload_bytes_max);
    if (status != ParseStatus::complete || command.operation == Operation::connect ||
        command.operation == Operation::ping ||
        (command.operation == Operation::publish && command.subject.starts_with(inbox_prefix)))
      return;
    scanned_bytes_ += size;
    if (command.operation == Operation::publish &&
        std::exchange(checked, command.subject) != command.subject)
      client_.session.check_sender({std::string(checked), {}}, client_.options.token,
                                   [](error_code) {});
    if (command.operation == Operation::subscribe && client_.connection->is_open() &&
        client_.subscribers.size() + transitions_max < context_.settings.subscriptions_max &&
        command.subject.starts_with(inbox_prefix) && is_filter(command.subject) &&
        client_.subscribers.may_add(command.subject, command.queue) &&
        !client_.subscribers.contains(command.sid) && !client_.subscribers.is_draining(command.sid))
      client_.subscribers.add(command.subject, command.queue, command.sid);
  }
}

void ClientConnection::on_refused(std::string_view filter, std::string_view queue,
                                  error_code error) {
  if (error == errc::denied || error == errc::no_such_group || error == errc::name_conflict)
    return client_.deny("Subscription", filter, queue);
  if (error == errc::bad_name) return client_.send_error(invalid_subject);
  if (error == errc::limit) return client_.send_error(too_many_subscriptions);
  // The client subscribes again when it has reconnected.
  shed(fmt::format("its subscription to '{}' failed: {}", printable_excerpt(filter, max_name_size),
                   error.message()));
}

void ClientConnection::on_too_slow() {
  ++context_.counts.slow_clients;
  shed("it reads too slowly, and has lost messages");
}

void ClientConnection::on_dropped() {
  if (client_.connection->is_open())
    shed("another daemon could not reach this one in time, and has dropped messages for it");
}

void ClientConnection::on_tick(MonoTime now) {
  if (!client_.session.client().is_known() && context_.ready && now >= connect_by_) {
    ++context_.counts.unauthorized;
    return fail("Authentication Timeout", "it sent no CONNECT");
  }
  client_.session.tick();
  publisher_.tick(waiting_);
  // A slow worker would lose its jobs with its connection, and a PING would wait behind them.
  if (client_.connection->unsent() != 0 && client_.session.keeps_jobs())
    return client_.connection->extend_write_deadline();
  if (now < next_ping_) return;
  next_ping_ = now + context_.settings.ping_interval;
  if (waiting_) return;  // its answer would not be read
  if (++unanswered_pings_ > unanswered_pings_max)
    return fail("Stale Connection", "it did not answer two PINGs");
  client_.write("PING\r\n");
}

void ClientConnection::on_output_failed() {
  if (!holds_work_) client_.subscribers.clear();
  wake();
}

void ClientConnection::on_handshake_failed(const std::string& reason) {
  if (context_.log_limit.allow())
    log::warn("the TLS handshake with the NATS client {} failed: {}",
              format_endpoint(client_.connection->client()), reason);
}

void ClientConnection::on_closed() {
  if (!holds_work_) client_.subscribers.clear();
  context_.clients.erase(client_.id);
  publisher_.close();
  if (publisher_.unacknowledged_bytes() != 0)
    context_.closed_but_publishing.emplace(client_.id, shared_from_this());
}

void ClientConnection::dismiss() {
  holds_work_ = client_.connection->is_open() && client_.subscribers.has_queue_members();
  if (holds_work_) context_.holding_work.emplace_back(net::mono_now(), shared_from_this());
  disconnect();
}

void ClientConnection::release_work() {
  holds_work_ = false;
  on_output_failed();
}

void ClientConnection::disconnect() {
  client_.connection->finish();
  // A subscriber may be calling.
  boost::asio::post(client_.connection->executor(),
                    [self = shared_from_this()] { self->on_output_failed(); });
}

void ClientConnection::fail(std::string_view error, std::string_view reason) {
  if (std::exchange(failed_, true)) return;
  if (!error.empty()) client_.send_error(error);
  shed(reason);
}

void ClientConnection::shed(std::string_view reason) {
  if (context_.log_limit.allow())
    log::warn("disconnected the NATS client {}: {}", format_endpoint(client_.connection->client()),
              reason);
  disconnect();
}

json::object ClientConnection::describe() const {
  constexpr std::size_t groups_max = 8;
  constexpr std::size_t group_bytes_max = 512;
  json::array groups;
  for (const std::string_view filter : client_.subscribers.some_filters(groups_max)) {
    const GroupName group{std::string(filter), {}};
    groups.emplace_back(printable_excerpt(group.to_string({}), group_bytes_max));
  }
  return {{"id", client_.id},
          {"protocol", "nats"},
          {"address", format_endpoint(client_.connection->client())},
          {"token_fingerprint", client_.session.client().fingerprint()},
          {"name", printable_excerpt(client_.options.name, max_name_size)},
          {"language", printable_excerpt(client_.options.language, max_name_size)},
          {"version", printable_excerpt(client_.options.version, max_name_size)},
          {"connected_ms", (net::mono_now() - started_) / std::chrono::milliseconds(1)},
          {"subscriptions", client_.subscribers.size()},
          {"groups", std::move(groups)},
          {"published", publisher_.published()},
          {"delivered", client_.subscribers.delivered()},
          {"unsent_bytes", client_.connection->unsent()}};
}

}  // namespace canopy::clients::nats
