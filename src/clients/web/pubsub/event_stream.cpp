#include "clients/web/pubsub/event_stream.hpp"

#include <utility>

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "clients/web/pubsub/event_json.hpp"
#include "io/clock.hpp"
#include "io/http/http_text.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::clients::web {
namespace {

class EventStream final : public ConnectionSink,
                          public net::Protocol,
                          public std::enable_shared_from_this<EventStream> {
 public:
  EventStream(WebContext& context, const std::shared_ptr<HttpSession>& http, const Client& client,
              bool announces)
      : ConnectionSink(context, http->connection()),
        http_(http),
        session_(context.hub, client),
        chunked_(http->supports_chunks()),
        announces_(announces) {}

  // The session belongs to this object, so it must not own it in turn.
  void start(GroupName group, JoinOptions options) {
    continue_from(options);
    session_.subscribe({}, std::move(group), std::move(options), {std::shared_ptr<void>(), this});
  }

 private:
  void on_started(error_code error, const Subscription& subscription) override {
    const auto self = shared_from_this();
    const auto session = std::exchange(http_, {}).lock();
    session->keep(nullptr);
    if (error) return refuse_event_stream(*session, failure(error));
    if (chunked_) session->add_header("Transfer-Encoding", "chunked");
    session->add_header("Connection", "close");
    session->add_header("X-Accel-Buffering", "no");  // keeps nginx from holding events back
    session->begin_stream("text/event-stream; charset=utf-8");
    session->take_connection(200, self);
    ++context_.counts.event_streams;
    session_.list_as("events", format_endpoint(connection_->client()),
                     [this] { return connection_->unsent(); });
    // The id lets a client resume even if it is disconnected before the first message.
    write_event(": subscribed\nretry: 1000\nid: " + after_text(subscription.position()));
    // A page sees an id only together with an event.
    if (announces_) write_notice({{"event", "subscribed"}}, "");
    on_input();
  }

  void on_messages(const Message& run, std::uint32_t count, const StreamPosition& last) override {
    context_.counts.delivered += count;
    const auto encoded = context_.encoder.encode(run, count, false);
    const StreamPosition known = last.sequence >= count ? last : StreamPosition{last.epoch, 0};
    for (const Payload& fields : encoded->messages)
      write_event("id: " + after_text(known, --count) + "\ndata: {", fields);
  }

  void on_notice(const Event& event, const StreamPosition& position) override {
    // An EventSource takes the id without an event.
    if (has_mark() && detail::SubscriptionReader::is_skip(event))
      return write_event("id: " + after_text(position));
    const auto* detached = std::get_if<Detached>(&event);
    const bool may_rewind = std::holds_alternative<Lost>(event) && position.epoch != 0;
    const bool moves = has_mark() || may_rewind || std::holds_alternative<Gap>(event) ||
                       (std::holds_alternative<Sync>(event) && position.epoch != 0) ||
                       (detached && !detached->reason);
    write_notice(notice_json(event, position), moves ? "id: " + after_text(position) + "\n" : "");
    if (detached) finish();
  }

  // Reading serves only to notice when the client disconnects.
  void on_input() override {
    connection_->consume(connection_->input().size());
    connection_->read();
  }

  void on_tick(MonoTime now) override {
    if (!context_.tokens.still_grants(session_.client())) {
      json::object notice = failure(401, "unauthorized", "the token has been revoked").body;
      notice["event"] = "ended";
      write_notice(notice, "");
      return finish();
    }
    session_.tick();
    if (connection_->unsent() != 0 && session_.keeps_jobs()) connection_->extend_write_deadline();
    if (now < next_heartbeat_) return;
    next_heartbeat_ = now + heartbeat_interval;
    write_event(":");
  }

  bool on_shutdown() override {
    on_mark({});
    on_notice(Detached{errc::shutting_down}, {});
    return false;
  }
  void on_closed() override { --context_.counts.event_streams; }

  void write_notice(const json::object& notice, const std::string& id) {
    write_event(fmt::format("{}event: {}\ndata: {}", id, notice.at("event").as_string().c_str(),
                            json::serialize(notice)));
  }

  void write_event(std::string_view start, const Payload& rest = {}) {
    if (chunked_) connection_->write(fmt::format("{:x}\r\n", start.size() + rest.size() + 2));
    connection_->write(start);
    connection_->write(rest);
    connection_->write(chunked_ ? "\n\n\r\n" : "\n\n");
  }

  void finish() {
    if (chunked_) connection_->write("0\r\n\r\n");
    connection_->finish();
  }

  std::weak_ptr<HttpSession> http_;  // owns this stream until it has started
  Session session_;
  const bool chunked_;
  const bool announces_;
  MonoTime next_heartbeat_ = net::mono_now() + heartbeat_interval;
};

}  // namespace

void serve_event_stream(WebContext& context, const std::shared_ptr<HttpSession>& session,
                        const Client& client, GroupName group, JoinOptions options, bool announce) {
  const auto stream = std::make_shared<EventStream>(context, session, client, announce);
  session->keep(stream);
  stream->start(std::move(group), std::move(options));
}

std::string last_event_id(const gateway::Request& request) {
  const std::string_view header = request.field("last-event-id");
  if (!header.empty()) return std::string(header);
  return gateway::form_parameter(request.query(), "lastEventId").value_or("");
}

void refuse_event_stream(HttpSession& session, const Result& refusal) {
  const bool temporary = refusal.status == 429 || refusal.status >= 500;
  if (!temporary || last_event_id(session.request()).empty()) return session.respond(refusal);
  json::object notice = refusal.body;
  notice["event"] = "ended";
  session.respond(Response{200, "text/event-stream; charset=utf-8",
                           "retry: 1000\nevent: ended\ndata: " + json::serialize(notice) + "\n\n"});
}

}  // namespace canopy::clients::web
