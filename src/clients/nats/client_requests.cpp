#include "clients/nats/client_requests.hpp"

#include <boost/asio/post.hpp>
#include <boost/json/serialize.hpp>

#include "base/error_cause.hpp"
#include "clients/nats/expectations.hpp"
#include "overlay/peer/common/batch_outcome.hpp"

namespace canopy::clients::nats {
namespace {

constexpr std::string_view no_responders_block = "NATS/1.0 503\r\n\r\n";

}  // namespace

void ClientRequests::on_outcome(std::string_view subject, Content content, error_code error,
                                const PublishResult& result) {
  if (error) client_.note_failure(error, result);
  Request request{{std::string(subject), {}},
                  std::string(unpack(content.headers, {}, context_.header_block).reply)};
  if (request.reply.empty()) return;
  if (context_.native_responders.may_exist(request.subject.name, net::mono_now()))
    request.content = std::move(content);
  answer_request(request, error, result);
}

// For a request that was published outside a batch.
void ClientRequests::finish_request(Request& request, error_code error,
                                    const PublishResult& result) {
  // A false condition is an ordinary answer, and no loss.
  if (error == errc::conflict && error_cause(error) != ErrorCause::none) {
    if (result.stored_in.empty()) client_.subscribers.forget_echoes();
  } else if (error) {
    client_.note_failure(error, result);
  }
  answer_request(request, error, result);
}

// The answers for durable groups have the form of JetStream's acknowledgements.
void ClientRequests::answer_request(Request& request, error_code error,
                                    const PublishResult& result) {
  const std::string& subject = request.subject.name;
  const std::string& reply = request.reply;
  // JetStream compares only ids, so a message with another payload is a duplicate too.
  if ((!error || error_cause(error) == ErrorCause::id_reused) && result.persisted) {
    json::object stored{{"stream", result.stored_in.empty() ? subject : result.stored_in},
                        {"seq", result.position}};
    if (result.duplicate) stored["duplicate"] = true;
    answer(reply, {{}, Payload(json::serialize(stored))});
  } else if (const std::string refusal = refusal_of_condition(subject, error, result);
             !refusal.empty()) {
    answer(reply, {{}, Payload(refusal)});
  } else if (error == errc::no_storage) {
    const json::object failure{{"code", 503}, {"description", error.message()}};
    answer(reply, {{}, Payload(json::serialize(json::object{{"error", failure}}))});
  } else if (error == errc::denied) {
    client_.deny("Publish", subject);
  } else if (error == errc::no_such_group || (!error && node::has_reached_nobody(result))) {
    ++context_.counts.no_responders;
    if (client_.options.no_responders)
      client_.subscribers.answer(reply, {.header_block = no_responders_block});
  }
  const bool reached_group =
      !error && !node::has_reached_nobody(result) && !result.without_group && !result.bypassed_root;
  if (reached_group && !result.duplicate && request.content)
    offer_to_native_responders(request, result.persisted);
}

// They have had the message like any member, but can reply only to a request of Canopy's own.
void ClientRequests::offer_to_native_responders(Request& request, bool is_stored) {
  // The log's acknowledgement may be all that the client waits for.
  const bool needs_inbox = !is_stored && client_.subscribers.matches(request.reply);
  const auto offer = offered_.add(needs_inbox ? request.reply : std::string(),
                                  request.content->payload.size(), net::mono_now());
  RequestOptions options{.token = client_.options.token};
  options.within = OfferedRequests::lifetime_max;
  client_.session.request(
      request.subject, std::move(options), std::move(*request.content),
      [self = client_.share(this), offer, subject = request.subject.name, reply = request.reply,
       sent = net::mono_now()](error_code error, const RequestResult& result) {
        // The signal must outlive this handler.
        boost::asio::post(self->client_.connection->executor(), [self, offer] {
          self->offered_.remove(offer);
          self->client_.owner.wake();
        });
        if (error == errc::no_member || error == errc::no_such_group)
          self->context_.native_responders.found_none(subject, sent);
        if (error || result.replies.empty()) return;
        Content content{result.replies.front().headers, result.replies.front().payload};
        add_service_status(result.replies.front().status, content.headers);
        self->answer(reply, std::move(content));
      },
      offer->cancel.slot());
}

void ClientRequests::cancel_abandoned() {
  offered_.cancel_abandoned(net::mono_now(), [this](std::string_view inbox) {
    return !client_.connection->is_closed() && client_.subscribers.matches(inbox);
  });
}

// The reply subject may belong to somebody else. Then the answer is a publish of this client.
void ClientRequests::answer(const std::string& reply, Content content) {
  std::string block;
  Envelope envelope = unpack(content.headers, content.payload.view(), block);
  if (!client_.options.headers) envelope.header_block = {};
  if (client_.subscribers.answer(reply, envelope)) return;
  client_.session.publish(
      {reply, {}}, {.token = client_.options.token, .long_name = true}, {std::move(content)},
      [self = client_.share(this)](std::size_t, error_code error, const PublishResult&) {
        if (error && error != errc::denied) self->client_.note_failure(error);
      });
}

}  // namespace canopy::clients::nats
