#include "node/client/owed_replies.hpp"

namespace canopy::client {

// As the deleter of a request, it leads a reply back here.
struct OwedReplies::Origin : std::default_delete<detail::OpenRequest> {
  const Uplink* uplink;
  std::weak_ptr<OwedReplies> owner;
};

WantedReply OwedReplies::open(const control::Message& message,
                              const std::shared_ptr<detail::SubscriptionState>& queue,
                              std::shared_ptr<const peer::HostHandle> host) {
  const auto declined = [weak = weak_from_this()](const wire::MessageId& id, bool) {
    if (const auto self = weak.lock()) self->decline(id);
  };
  auto made = std::make_unique<detail::OpenRequest>(from_proto(message.id()), queue,
                                                    std::move(host), declined);
  const std::shared_ptr<detail::OpenRequest> request(made.release(),
                                                     Origin{{}, &uplink_, weak_from_this()});
  open_[request->id()] = request;
  return {std::chrono::milliseconds(message.reply_within_ms()), request};
}

void OwedReplies::end(const wire::MessageId& id, error_code reason) {
  const auto found = open_.extract(id);
  if (const auto request = found ? found.mapped().lock() : nullptr) request->end(reason);
}

void OwedReplies::end_all() {
  while (!open_.empty()) end(open_.begin()->first, errc::unreachable);
}

control::RequestEnvelope OwedReplies::reply_to(const wire::MessageId& id, Buffer content) const {
  control::Reply reply;
  reply.set_join(join_);
  *reply.mutable_request() = control::to_proto(id);
  return control::request(&control::Request::mutable_reply, std::move(reply), std::move(content));
}

void OwedReplies::decline(const wire::MessageId& id) {
  if (open_.erase(id) == 0) return;
  control::RequestEnvelope request = reply_to(id, wire::encode_content({}, {}).value());
  request.header.mutable_reply()->set_decline(true);
  uplink_.connection().send(std::move(request));
  settled_();
}

void OwedReplies::reply(Uplink& uplink, const std::shared_ptr<detail::OpenRequest>& request,
                        Buffer content, std::uint32_t status,
                        const std::shared_ptr<Promise<>>& done) {
  const Origin* const origin = std::get_deleter<Origin>(request);
  const auto self = origin && origin->uplink == &uplink ? origin->owner.lock() : nullptr;
  if (!self || request->over() || !request->claim()) return done->fail(errc::not_awaited);
  control::RequestEnvelope envelope = self->reply_to(request->id(), std::move(content));
  envelope.header.mutable_reply()->set_status(status);
  // A connection that ends drops its handlers.
  const std::shared_ptr<Promise<>> result(done.get(),
                                          [done](auto*) { done->fail(errc::unreachable); });
  uplink.connection().start(
      std::move(envelope), [self, request, result](const control::AnswerEnvelope& answer, bool) {
        const control::Failure& failure = answer.header.failure();
        if (is(failure, errc::queue_full)) {
          request->release();
        } else {
          request->keep();
          self->open_.erase(request->id());
          self->settled_();
        }
        if (self->uplink_.note_shutdown(failure)) return;
        result->complete(failure.error() == 0 ? error_code() : error_of(failure));
      });
}

}  // namespace canopy::client
