#include "clients/web/pubsub/event_stream.hpp"

#include <utility>

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include "clients/web/pubsub/event_json.hpp"
#include "clients/web/pubsub/feed.hpp"
#include "io/clock.hpp"

namespace canopy::web {
namespace {

class EventStream final : public Feed, public Protocol {
 public:
  EventStream(Hub& hub, const std::shared_ptr<HttpSession>& session, const Client& client,
              GroupName group, JoinOptions options)
      : Feed(hub, session->connection(), std::move(group), std::move(options)),
        session_(session),
        client_(client),
        chunked_(session->supports_chunks()) {}

 private:
  void on_started(error_code error) override {
    const auto session = std::exchange(session_, {}).lock();
    session->keep(nullptr);
    if (error) return refuse_event_stream(*session, failure(error));
    if (chunked_) session->add_header("Transfer-Encoding", "chunked");
    session->add_header("Connection", "close");
    session->add_header("X-Accel-Buffering", "no");  // keeps nginx from holding events back
    session->write_head(200, "text/event-stream; charset=utf-8");
    session->take_connection(200, std::static_pointer_cast<EventStream>(shared_from_this()));
    ++hub().traffic.event_streams;
    // The id lets a client resume even if it is disconnected before the first message.
    write_event(": subscribed\nretry: 1000\nid: " + format_position(subscription().position()));
    on_input();
  }

  void on_messages(const Message& run, std::uint32_t count) override {
    const auto encoded = hub().encoder.encode(run, count, false);
    StreamPosition position = subscription().position();
    const std::uint64_t step = position.sequence >= count ? 1 : 0;  // 0 if it is unknown
    position.sequence -= step * count;
    for (const Payload& fields : encoded->messages) {
      position.sequence += step;
      write_event("id: " + format_position(position) + "\ndata: {", fields);
    }
  }

  void on_notice(const Event& event) override {
    const auto* lost = std::get_if<Lost>(&event);
    const bool rewinds = lost && lost->cause == LossCause::restored;
    write_notice(notice_json(event), rewinds || std::holds_alternative<Gap>(event));
    if (std::holds_alternative<Detached>(event)) finish();
  }

  // Reading serves only to notice when the client disconnects.
  void on_input() override {
    connection().consume(connection().input().size());
    connection().read();
  }

  void on_tick(MonoTime now) override {
    if (!hub().tokens.still_grants(client_)) {
      json::object notice = failure(401, "unauthorized", "the token has been revoked").body;
      notice["event"] = "ended";
      write_notice(notice, false);
      return finish();
    }
    retry();
    if (now < next_heartbeat_) return;
    next_heartbeat_ = now + heartbeat_interval;
    write_event(":");
  }

  void on_shutdown() override { on_notice(Detached{errc::shutting_down}); }
  void on_closed() override { --hub().traffic.event_streams; }

  void write_notice(const json::object& notice, bool with_id) {
    const std::string id =
        with_id ? "id: " + format_position(subscription().position()) + "\n" : "";
    write_event(fmt::format("{}event: {}\ndata: {}", id, notice.at("event").as_string().c_str(),
                            json::serialize(notice)));
  }

  void write_event(std::string_view start, const Payload& rest = {}) {
    if (chunked_) connection().write(fmt::format("{:x}\r\n", start.size() + rest.size() + 2));
    connection().write(start);
    connection().write(rest);
    connection().write(chunked_ ? "\n\n\r\n" : "\n\n");
  }

  void finish() {
    if (chunked_) connection().write("0\r\n\r\n");
    connection().finish();
  }

  std::weak_ptr<HttpSession> session_;  // owns this stream until it has started
  const Client client_;
  const bool chunked_;
  MonoTime next_heartbeat_ = net::mono_now() + heartbeat_interval;
};

}  // namespace

void serve_event_stream(Hub& hub, const std::shared_ptr<HttpSession>& session, const Client& client,
                        GroupName group, JoinOptions options) {
  const auto stream =
      std::make_shared<EventStream>(hub, session, client, std::move(group), std::move(options));
  session->keep(stream);
  stream->start();
}

void refuse_event_stream(HttpSession& session, const Result& refusal) {
  const bool temporary = refusal.status == 429 || refusal.status >= 500;
  if (!temporary || session.request().field("last-event-id").empty())
    return session.respond(refusal);
  json::object notice = refusal.body;
  notice["event"] = "ended";
  session.respond(Response{200, "text/event-stream; charset=utf-8",
                           "retry: 1000\nevent: ended\ndata: " + json::serialize(notice) + "\n\n"});
}

}  // namespace canopy::web
