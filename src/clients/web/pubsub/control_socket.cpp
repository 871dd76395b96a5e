#include "clients/web/pubsub/control_socket.hpp"

#include <utility>

#include <boost/asio/post.hpp>

#include "base/options/option_value.hpp"
#include "clients/control/control_session.hpp"
#include "clients/web/transport/websocket.hpp"
#include "io/clock.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::clients::web {
namespace {

constexpr std::size_t control_message_bytes_max = std::size_t{1} << 20;
// The client pings as often as the daemon does, also while it takes no messages.
constexpr auto control_silence_max = 3 * heartbeat_interval;

class ControlSocket final : public net::Protocol,
                            public net::Channel,
                            public std::enable_shared_from_this<ControlSocket> {
 public:
  ControlSocket(WebContext& context, std::shared_ptr<Connection> connection, Client client)
      : context_(context), connection_(std::move(connection)), client_(std::move(client)) {}

  void accept(HttpSession& http) {
    reader_ = WebSocketReader::accept(connection_, http.request(), control_message_bytes_max,
                                      [this](std::string_view bytes, bool) {
                                        input_ = bytes;
                                        unparsed_ = input_;
                                        deliver();
                                      });
    if (!reader_) return;
    http.take_connection(101, shared_from_this());
    ++context_.counts.websockets;
    session_ = context_.hub.control->serve(shared_from_this(), client_);
    deliver();
  }

 private:
  std::string address() const override { return format_endpoint(connection_->client()); }
  std::size_t queued_bytes() const override { return connection_->unsent(); }

  void start(net::ChannelHandlers handlers) override {
    handlers_ = std::make_shared<net::ChannelHandlers>(std::move(handlers));
  }

  bool send(wire::EncodedFrame frame) override {
    if (!connection_->is_open()) return true;
    if (connection_->congested()) {
      if (!std::exchange(refused_, true))
        connection_->when_writable([weak = weak_from_this()] {
          if (const auto self = weak.lock()) self->on_writable();
        });
      return false;
    }
    connection_->write(frame_header(Opcode::binary, frame.size()) + frame.head);
    if (!frame.body.empty()) connection_->write(node::to_payload(frame.body));
    return true;
  }

  void set_reading(bool reading) override {
    if (std::exchange(reading_, reading) || !reading) return;
    heard_ = net::mono_now();
    boost::asio::post(connection_->executor(), [self = shared_from_this()] { self->deliver(); });
  }

  void finish() override {
    handlers_.reset();
    if (connection_->is_open()) close_websocket(*connection_, CloseCode::going_away, {});
  }
  void close() override { finish(); }

  void on_writable() {
    refused_ = false;
    if (const auto handlers = handlers_) handlers->writable();
  }

  // Asks for the next message only when all frames of the last one have been handed over.
  void deliver() {
    while (reading_ && connection_->is_open()) {
      const auto handlers = handlers_;
      if (!handlers) return;
      if (const auto frame = parser_.next()) {
        handlers->frame(*frame);
      } else if (const auto& malformed = parser_.error()) {
        return handlers->closed(malformed->reason);
      } else if (unparsed_.empty()) {
        std::string().swap(input_);  // an idle client keeps no buffer
        return reader_->read();
      } else {
        const std::span<char> room = parser_.prepare();
        const std::size_t size = unparsed_.copy(room.data(), room.size());
        parser_.commit(size);
        unparsed_.remove_prefix(size);
      }
    }
  }

  void on_input() override {
    heard_ = net::mono_now();
    connection_->extend_write_deadline();
    reader_->wake();
  }

  void on_tick(MonoTime now) override {
    const auto session = session_.lock();
    if (!session || !session->is_open()) return;
    if (!context_.tokens.still_grants(client_))
      return session->dismiss(errc::denied, "the token has been revoked");
    if (reading_ && now > heard_ + control_silence_max) return connection_->close();
    session->tick();
    if (now < next_ping_) return;
    next_ping_ = now + heartbeat_interval;
    connection_->write(frame_header(Opcode::ping, 0));
  }

  void on_closed() override {
    --context_.counts.websockets;
    if (const auto handlers = std::exchange(handlers_, nullptr)) handlers->closed("end of stream");
    reader_->wake();
  }

  WebContext& context_;
  const std::shared_ptr<Connection> connection_;
  const Client client_;
  std::shared_ptr<WebSocketReader> reader_;
  std::shared_ptr<net::ChannelHandlers> handlers_;  // they keep the session alive
  std::weak_ptr<node::ControlSession> session_;
  wire::FrameParser parser_;
  std::string input_;
  std::string_view unparsed_;  // the end of input_
  bool reading_ = true;
  bool refused_ = false;
  MonoTime heard_ = net::mono_now();
  MonoTime next_ping_ = heard_ + heartbeat_interval;
};

}  // namespace

void serve_control_socket(WebContext& context, HttpSession& session, const Client& client) {
  if (context.hub.control == nullptr)
    return session.respond(failure(503, "shutting_down", "the daemon is shutting down"));
  std::make_shared<ControlSocket>(context, session.connection(), client)->accept(session);
}

}  // namespace canopy::clients::web
