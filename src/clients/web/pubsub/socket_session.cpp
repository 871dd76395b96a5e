#include "clients/web/pubsub/socket_session.hpp"

#include <list>
#include <utility>

#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "clients/session/id_text.hpp"
#include "clients/session/verbs.hpp"
#include "clients/web/pubsub/publishing.hpp"
#include "clients/web/pubsub/socket_sink.hpp"
#include "clients/web/transport/websocket.hpp"
#include "io/clock.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::clients::web {
namespace {

constexpr std::size_t socket_requests_max = 1024;
constexpr std::size_t socket_request_bytes_max = std::size_t{16} << 20;
// Reading pauses while this much is unacknowledged, which passes flow control on to the client.
constexpr std::size_t socket_window_bytes = std::size_t{512} << 10;

class SocketSession final : public net::Protocol,
                            public std::enable_shared_from_this<SocketSession> {
 public:
  SocketSession(WebContext& context, std::shared_ptr<Connection> connection, const Client& client)
      : context_(context),
        connection_(std::move(connection)),
        session_(context.hub, client, {.freshness = Freshness::recent}) {}

  void start(HttpSession& session) {
    reader_ = WebSocketReader::accept(
        connection_, session.request(), context_.request_bytes_max,
        [this](std::string_view message, bool binary) { on_message(message, binary); });
    if (!reader_) return;
    session.take_connection(101, shared_from_this());
    ++context_.counts.websockets;
    session_.list_as("websocket", format_endpoint(connection_->client()),
                     [this] { return connection_->unsent(); });
    reader_->read();
  }

 private:
  struct Command {
    Fields fields;
    std::optional<std::string_view> raw_payload;
    const json::value& ref;
    std::size_t bytes;
  };

  void on_input() override { reader_->wake(); }

  void on_tick(MonoTime now) override {
    if (!context_.tokens.still_grants(session_.client()))
      return close_websocket(*connection_, CloseCode::policy, "the token has been revoked");
    session_.tick();
    if (connection_->unsent() != 0 && session_.keeps_jobs()) connection_->extend_write_deadline();
    if (now < next_ping_) return;
    next_ping_ = now + heartbeat_interval;
    connection_->write(frame_header(Opcode::ping, 0));
  }

  bool on_shutdown() override {
    close_websocket(*connection_, CloseCode::going_away, "the daemon is shutting down");
    return false;
  }

  void on_closed() override {
    --context_.counts.websockets;
    session_.close();
    for (auto& signal : cancellations_) signal.emit(boost::asio::cancellation_type::terminal);
    reader_->wake();
  }

  void on_message(std::string_view message, bool binary) {
    json::value ref;
    try {
      const std::size_t end = binary ? message.find('\n') : std::string_view::npos;
      Command command{Fields::from_json(message.substr(0, end)), {}, ref, message.size()};
      if (end != std::string_view::npos) command.raw_payload = message.substr(end + 1);
      if (const json::value* given = command.fields.find("ref")) {
        if (!given->is_int64() &&
            !(given->is_string() && given->get_string().size() <= max_name_size))
          command.fields.refuse("ref", "must be an integer or a string of at most 255 bytes");
        ref = *given;
      }
      dispatch(command);
    } catch (const InvalidRequest& invalid) {
      answer(ref, invalid.result());
    }
    read_if_room();
  }

  void dispatch(Command& command) {
    const std::string op = command.fields.required_text("op");
    if (op == "publish") return on_publish(command);
    if (op == "subscribe") return on_subscribe(command);
    if (op == "unsubscribe") return on_unsubscribe(command);
    if (op == "confirm") return on_confirm(command);
    if (op == "request") return on_request(command);
    if (op == "reply") return on_reply(command);
    if (op == "decline") return on_decline(command);
    if (const Verb* verb = find_verb(op)) return on_verb(*verb, command);
    command.fields.refuse(
        "op",
        "must be one of: subscribe, unsubscribe, publish, request, reply, decline, confirm, " +
            verb_names());
  }

  void on_subscribe(Command& command) {
    Fields& fields = command.fields;
    const std::string name = fields.required_text("group");
    const GroupName group = read_group_name(name);
    const std::string id = fields.text("subscription").value_or(name);
    const bool confirms = fields.flag("confirm");
    const bool binary = fields.flag("binary");
    JoinOptions options = read_join_options(group, fields, connection_->client(), confirms);
    options.tells_caught_up = fields.flag("announce") && options.resume_after;
    options.requests = fields.number("requests", 0, socket_requests_max).value_or(0);
    session_.permissions().require_subscription(group, options);
    if (options.requests != 0 && options.pattern)
      fields.refuse("pattern", "cannot be combined with 'requests'");
    fields.refuse_unknown();
    if (id != name && !is_valid_name(id))
      fields.refuse("subscription", "must be 1 to 255 bytes of printable text");
    if (session_.has_subscription(id))
      fields.refuse("subscription", "is already in use on this connection");
    const auto sink = std::make_shared<SocketSink>(
        context_, connection_, id, binary,
        [this, ref = command.ref](Result result) { answer(ref, std::move(result)); });
    sink->continue_from(options);
    if (confirms) sink->expect_confirmations();
    if (!session_.subscribe(id, group, std::move(options), sink))
      throw InvalidRequest("the limit is 1024 subscriptions per connection", 429, "limit");
  }

  void on_unsubscribe(Command& command) {
    const std::string id = read_subscription(command.fields);
    command.fields.refuse_unknown();
    session_.unsubscribe(id);
    answer(command.ref, {});
  }

  void on_confirm(Command& command) {
    const std::string id = read_subscription(command.fields);
    const auto count = command.fields.number("count", 0, INT64_MAX);
    if (!count) command.fields.refuse("count", "is required");
    command.fields.refuse_unknown();
    session_.confirm(id, *count);
    answer(command.ref, {});
  }

  void on_publish(Command& command) {
    PublishCommand publication =
        read_publish(command.fields.required_text("group"), command.fields);
    session_.permissions().require(Rights::publish, publication.group);
    json::value* batch = command.raw_payload ? nullptr : command.fields.find("messages");
    if (batch)
      publication.messages = read_batch(*batch, context_.hub.payload_bytes_max);
    else
      publication.messages.push_back(content_of(command));
    command.fields.refuse_unknown();
    publication.batch = batch != nullptr;
    publication.quiet = command.ref.is_null();
    ResultHandler done = occupy_window(command, publication.messages.size());
    publish(context_, session_, std::move(publication), std::move(done));
  }

  void on_request(Command& command) {
    const GroupName group = read_group_name(command.fields.required_text("group"));
    session_.permissions().require(Rights::publish, group);
    RequestOptions options = read_request_options(command.fields);
    Content content = content_of(command);
    command.fields.refuse_unknown();
    auto answer = [this, counted = count_request(command),
                   cancel = cancellations_.emplace(cancellations_.end())](Result result) {
      cancellations_.erase(cancel);
      counted(std::move(result));
    };
    send_request(session_, group, std::move(content), std::move(options), std::move(answer),
                 cancellations_.back().slot());
  }

  void on_verb(const Verb& verb, Command& command) {
    Fields& fields = command.fields;
    const GroupName group =
        verb.has_group() ? read_group_name(fields.required_text("group")) : GroupName();
    const std::string token = read_group_token(fields);
    session_.call(verb, group, token, fields, count_request(command));
  }

  void on_reply(Command& command) {
    session_.permissions().require_replying();
    const std::string subscription = read_subscription(command.fields);
    const auto id = parse_id(command.fields.required_text("id"));
    const auto status = command.fields.number("status", 0, UINT32_MAX).value_or(0);
    Content content = content_of(command);
    command.fields.refuse_unknown();
    session_.reply(subscription, id.value_or(MessageId()), std::move(content),
                   static_cast<std::uint32_t>(status),
                   [done = occupy_window(command, 1)](error_code error) {
                     done(error ? failure(error) : Result{});
                   });
  }

  void on_decline(Command& command) {
    const std::string subscription = read_subscription(command.fields);
    const auto id = parse_id(command.fields.required_text("id"));
    command.fields.refuse_unknown();
    if (id) session_.decline(subscription, *id);
    if (!command.ref.is_null()) answer(command.ref, {});
  }

  Content content_of(Command& command) const {
    return read_content(command.fields, context_.hub.payload_bytes_max, command.raw_payload);
  }

  std::string read_subscription(Fields& fields) const {
    std::string id = fields.required_text("subscription");
    if (!session_.has_subscription(id))
      fields.refuse("subscription", "does not exist on this connection");
    return id;
  }

  // Requests stay outside the window, because their replies may come through this connection. One
  // counts for as long as the returned handler exists.
  ResultHandler count_request(const Command& command) {
    if (requests_ >= socket_requests_max || request_bytes_ >= socket_request_bytes_max)
      throw InvalidRequest("the limit is 1024 open requests, or 16 MiB, per connection", 429,
                           "limit");
    ++requests_;
    request_bytes_ += command.bytes;
    const std::shared_ptr<SocketSession> counted(
        this, [self = shared_from_this(), bytes = command.bytes](SocketSession*) {
          --self->requests_;
          self->request_bytes_ -= bytes;
        });
    return [counted, ref = command.ref](Result result) { counted->answer(ref, std::move(result)); };
  }

  // Returns the handler that frees the command's share of the window and answers it.
  ResultHandler occupy_window(const Command& command, std::size_t messages) {
    const std::size_t bytes = wire::flow_bytes(command.bytes, messages);
    unacknowledged_bytes_ += bytes;
    return [self = shared_from_this(), ref = command.ref, bytes](Result result) {
      self->unacknowledged_bytes_ -= bytes;
      if (!result.ok() || !ref.is_null()) self->answer(ref, std::move(result));
      self->read_if_room();
    };
  }

  void read_if_room() {
    if (connection_->is_open() && unacknowledged_bytes_ < socket_window_bytes) reader_->read();
  }

  void answer(const json::value& ref, Result result) {
    result.body["event"] = result.ok() ? "ok" : "error";
    if (!ref.is_null()) result.body["ref"] = ref;
    write_json_frame(*connection_, result.body);
  }

  WebContext& context_;
  const std::shared_ptr<Connection> connection_;
  Session session_;
  std::shared_ptr<WebSocketReader> reader_;
  std::list<boost::asio::cancellation_signal> cancellations_;  // of the open requests
  std::size_t unacknowledged_bytes_ = 0;
  std::size_t requests_ = 0;
  std::size_t request_bytes_ = 0;
  MonoTime next_ping_ = net::mono_now() + heartbeat_interval;
};

}  // namespace

void serve_websocket(WebContext& context, HttpSession& session, const Client& client) {
  std::make_shared<SocketSession>(context, session.connection(), client)->start(session);
}

}  // namespace canopy::clients::web
