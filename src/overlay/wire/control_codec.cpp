#include "overlay/wire/control_codec.hpp"

#include <algorithm>

#include <canopy/error.hpp>

#include "overlay/wire/named_batch.hpp"
#include "overlay/wire/proto_frame.hpp"
#include "overlay/wire/protocol_version.hpp"

namespace canopy::control {
namespace {

bool is_id(const std::string& bytes) { return bytes.size() == Id::byte_count; }
bool is_mode(std::uint32_t mode) {
  return mode <= static_cast<std::uint32_t>(wire::GroupMode::durable);
}

// Whether the body is a batch of `count` well-formed contents.
bool has_contents(const Buffer& body, std::uint32_t count) {
  return wire::is_batch(body.view(), count) &&
         wire::has_valid_contents(body.view(), count, body.size());
}

bool has_named_contents(const Buffer& body, std::uint32_t count) {
  if (!wire::is_batch(body.view(), count)) return false;
  for (wire::BatchReader reader(body.view(), count); !reader.done();) {
    const std::string_view entry = reader.next();
    if (!wire::NamedEntry::is_valid(entry) ||
        !wire::has_valid_contents(wire::NamedEntry::parse(entry).content, 1, body.size()))
      return false;
  }
  return true;
}

bool is_valid(const MessageId& id) { return is_id(id.publisher()); }
bool is_valid(const Peer& peer) { return is_id(peer.id()); }
bool is_valid(const MemberName& member) { return is_id(member.id()); }

template <class List>
bool all_valid(const List& list) {
  return std::all_of(list.begin(), list.end(), [](const auto& item) { return is_valid(item); });
}

bool is_valid(const Published& published) {
  return is_valid(published.id()) && (!published.has_root() || is_valid(published.root())) &&
         all_valid(published.unreachable());
}

bool is_valid_batch(const Publish& in, const Buffer& body) {
  if (!in.named()) return has_contents(body, in.count());
  return !in.to_one() && in.chain() == 0 && in.id().empty() && has_named_contents(body, in.count());
}

bool is_valid(const Request& in, const Buffer& body) {
  switch (in.what_case()) {
    case Request::kJoin: {
      constexpr std::uint32_t last_start_kind = 3;  // The highest value of ReplayStart::Kind.
      return std::max(in.join().from_kind(), in.join().until_kind()) <= last_start_kind;
    }
    case Request::kPublish:
    case Request::kAsk: return has_contents(body, 1);
    case Request::kReply: return is_valid(in.reply().request()) && has_contents(body, 1);
    case Request::kPublishBatch: return is_valid_batch(in.publish_batch(), body);
    default: return true;
  }
}

bool is_valid(const Answer& in, const Buffer& body) {
  switch (in.what_case()) {
    case Answer::kGreeting:
      return in.greeting().protocol() != wire::protocol_version || is_valid(in.greeting().self());
    case Answer::kPublished: return is_valid(in.published());
    case Answer::kBatchOutcome: return is_valid(in.batch_outcome().published());
    case Answer::kJoined: return is_id(in.joined().group_id()) && is_mode(in.joined().mode());
    case Answer::kMessage: return is_valid(in.message().id()) && has_contents(body, 1);
    case Answer::kMessageBatch: {
      const auto& batch = in.message_batch();
      if (batch.values()) return is_valid(batch.id());  // run_of_values() checks the body.
      return is_valid(batch.id()) && (batch.named() ? has_named_contents(body, batch.count())
                                                    : has_contents(body, batch.count()));
    }
    case Answer::kReplied:
      return is_valid(in.replied().id()) && has_contents(body, 1) &&
             (!in.replied().has_peer() || is_valid(in.replied().peer()));
    case Answer::kRequestEnded: return is_valid(in.request_ended().id());
    case Answer::kPresence:
      return all_valid(in.presence().joined()) && all_valid(in.presence().left());
    default: return true;
  }
}

wire::Malformed malformed(std::string reason) {
  return {make_error_code(errc::protocol), std::move(reason)};
}

template <class Header>
boost::system::result<wire::EncodedFrame> framed(std::uint8_t kind, Envelope<Header>& message) {
  if (message.header.ByteSizeLong() > wire::max_header) return errc::too_large;
  return wire::frame_of(kind, message.header, std::move(message.body));
}

}  // namespace

boost::system::result<wire::EncodedFrame> encode(std::uint64_t id, RequestEnvelope request) {
  if (request.header.has_queue_call() && request.body.size() > queue_call_bytes_max)
    return errc::too_large;
  request.header.set_id(id);
  return framed(request_kind, request);
}

boost::system::result<wire::EncodedFrame> encode(std::uint64_t id, AnswerEnvelope answer,
                                                 bool more) {
  if (answer.header.has_queue_answer() && answer.body.size() > queue_part_bytes_max)
    return errc::too_large;
  answer.header.set_id(id);
  answer.header.set_more(more);
  return framed(answer_kind, answer);
}

wire::Decoded<RequestEnvelope> decode_request(const wire::Frame& frame) {
  Request in;
  if (frame.kind != request_kind) return malformed("a frame that is no request");
  if (!wire::parse_header(frame, in)) return malformed("a request that cannot be parsed");
  const Publish& publish = in.has_publish_batch() ? in.publish_batch() : in.publish();
  if (publish.ack() > static_cast<std::uint32_t>(wire::AckMode::members))
    return malformed("an unknown ack mode");
  if (!is_valid(in, frame.body)) return malformed("a request with a malformed key or content");
  return RequestEnvelope{std::move(in), frame.body};
}

wire::Decoded<AnswerEnvelope> decode_answer(const wire::Frame& frame) {
  Answer in;
  if (frame.kind != answer_kind) return malformed("a frame that is no answer");
  if (!wire::parse_header(frame, in)) return malformed("an answer that cannot be parsed");
  if (!is_valid(in, frame.body)) return malformed("an answer with a malformed id or content");
  return AnswerEnvelope{std::move(in), frame.body};
}

}  // namespace canopy::control
