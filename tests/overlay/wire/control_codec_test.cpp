#include "overlay/wire/control_codec.hpp"

#include <algorithm>

#include <gtest/gtest.h>

#include <canopy/error.hpp>

#include "base/random.hpp"
#include "base/text.hpp"
#include "support/control_requests.hpp"

namespace canopy::control {
namespace {

using wire::EncodedFrame;
using wire::Frame;

// What a parser on the other end of a socket makes of an encoded frame.
class Pipe {
 public:
  std::optional<Frame> through(const EncodedFrame& frame) {
    feed(frame.head);
    feed(frame.body.view());
    return parser_.next();
  }

 private:
  void feed(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::span<char> room = parser_.prepare();
      const std::size_t size = std::min(room.size(), bytes.size());
      std::copy_n(bytes.begin(), size, room.begin());
      parser_.commit(size);
      bytes.remove_prefix(size);
    }
  }
  wire::FrameParser parser_;
};

wire::Decoded<RequestEnvelope> round_trip(const RequestEnvelope& message) {
  return decode_request(Pipe().through(encode(77, message).value()).value());
}

wire::Decoded<AnswerEnvelope> round_trip(const AnswerEnvelope& message) {
  return decode_answer(Pipe().through(encode(77, message).value()).value());
}

// Supplies the validated fields of a message, and makes the one at index `broken` invalid.
struct CheckedFields {
  int broken = -1;
  int count = 0;

  bool valid() { return count++ != broken; }
  std::string id() { return std::string(valid() ? 20 : 19, 'i'); }
  std::uint32_t mode() { return valid() ? 3 : 4; }
  std::uint32_t ack() { return valid() ? 2 : 3; }
  std::uint32_t batch_count() { return valid() ? 1 : 2; }
  Buffer body() { return valid() ? text_body("x") : Buffer::copy_of("x"); }
  void fill(Peer* peer) { peer->set_id(id()); }
  void fill(MessageId* message) { message->set_publisher(id()); }
  void fill(Published* published) {
    fill(published->mutable_id());
    fill(published->mutable_root());
    fill(published->add_unreachable());
  }
};

// The message survives a round trip, and is refused if any one of its checked fields is invalid.
template <class Header>
void expect_validated(void (*build)(Header&, CheckedFields&), bool has_content = false) {
  for (int broken = -1, count = 0; broken < count; ++broken) {
    CheckedFields fields{broken};
    Envelope<Header> message;
    message.header.set_id(77);
    build(message.header, fields);
    if (has_content) message.body = fields.body();
    count = fields.count;
    const auto decoded = round_trip(message);
    ASSERT_EQ(decoded.has_value(), broken < 0)
        << message.header.what_case() << ", field " << broken;
    if (!decoded) continue;
    EXPECT_EQ(decoded->header.SerializeAsString(), message.header.SerializeAsString());
    EXPECT_EQ(decoded->body, message.body);
  }
}

TEST(ControlCodec, validates_every_checked_field_of_requests) {
  expect_validated<Request>(
      [](Request& out, CheckedFields& fields) { out.mutable_publish()->set_ack(fields.ack()); },
      true);
  expect_validated<Request>(
      [](Request& out, CheckedFields& fields) {
        out.mutable_publish_batch()->set_ack(fields.ack());
        out.mutable_publish_batch()->set_count(fields.batch_count());
      },
      true);
  expect_validated<Request>([](Request& out, CheckedFields&) { out.mutable_ask(); }, true);
  expect_validated<Request>(
      [](Request& out, CheckedFields& fields) {
        fields.fill(out.mutable_reply()->mutable_request());
      },
      true);
}

TEST(ControlCodec, validates_every_checked_field_of_answers) {
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    out.mutable_greeting()->set_protocol(wire::protocol_version);
    fields.fill(out.mutable_greeting()->mutable_self());
  });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.fill(out.mutable_published()); });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(out.mutable_batch_outcome()->mutable_published());
  });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    out.mutable_joined()->set_group_id(fields.id());
    out.mutable_joined()->set_mode(fields.mode());
  });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.fill(out.mutable_message()->mutable_id()); },
      true);
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) {
        fields.fill(out.mutable_message_batch()->mutable_id());
        out.mutable_message_batch()->set_count(fields.batch_count());
      },
      true);
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) {
        fields.fill(out.mutable_replied()->mutable_id());
        fields.fill(out.mutable_replied()->mutable_peer());
      },
      true);
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(out.mutable_request_ended()->mutable_id());
  });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    out.mutable_presence()->add_joined()->set_id(fields.id());
    out.mutable_presence()->add_left()->set_id(fields.id());
  });
}

AnswerEnvelope queue_answer(std::uint32_t status, std::string_view json) {
  QueueAnswer answer;
  answer.set_status(status);
  return make_answer(answer, Buffer::copy_of(json));
}

Peer longest_peer() {
  Peer peer;
  peer.set_id(to_proto(Id::hash_of("x")));
  peer.set_name(std::string(255, 'n'));
  peer.set_zone(std::string(255, 'z'));
  peer.set_incarnation(~0ULL);
  for (int i = 0; i < 8; ++i) peer.add_addresses(std::string(255, 'h') + ":65535");
  return peer;
}

std::string hex_of(const EncodedFrame& frame) {
  return to_hex(frame.head + std::string(frame.body.view()));
}

// A later version must still say the same in the same way.
TEST(ControlCodec, calls_to_queues_are_written_as_ever) {
  const auto call = queue_request("SendMessage", "{}", "111122223333", "eu-west-1");
  EXPECT_EQ(hex_of(encode(77, call).value()),
            "00000030"                      // length
            "8000002a"                      // kind, flags, header length
            "084d6a26"                      // the request's id, a call
            "0a0b53656e644d657373616765"    // action
            "120c313131313232323233333333"  // account
            "1a0965752d776573742d31"        // region
            "7b7d");                        // body
  EXPECT_EQ(hex_of(encode(77, queue_answer(400, "{}"), true).value()),
            "00000010"
            "8100000a"
            "084d1001"      // the request's id, more to come
            "820103089003"  // an answer: status
            "7b7d");
}

TEST(ControlCodec, a_join_is_read_as_ever) {
  EXPECT_EQ(hex_of(encode(77, group_request(&Request::mutable_join, {"g", "c"})).value()),
            "0000000e8000000a084d4a060a0167120163");
}

TEST(ControlCodec, requests_and_replies_are_written_as_ever) {
  const wire::MessageId id{Id::hash_of("alpha"), 7, 8};
  const std::string publisher = id.publisher.to_hex();
  auto ask = ask_request({"g", "c"}, "x", true, std::chrono::milliseconds(3));
  ask.header.mutable_ask()->set_replies(2);
  auto reply = reply_request(2, to_proto(id), "x");
  reply.header.mutable_reply()->set_decline(true);
  reply.header.mutable_reply()->set_status(3);
  EXPECT_EQ(hex_of(encode(1, ask).value()),
            "0000001a80000013"
            "0801"
            "92010e"
            "0a060a0167120163"
            "100118022003"
            "010078");
  EXPECT_EQ(hex_of(encode(1, reply).value()),
            "0000002e80000027"
            "0801"
            "9a0122"
            "0802121a0a14" +
                publisher +
                "10071808"
                "18012003"
                "010078");
}

// Programs of all protocol versions need these to tell each other which of them to upgrade.
TEST(ControlCodec, the_exchange_of_versions_is_written_as_ever) {
  RequestEnvelope question = hello();
  question.header.mutable_hello()->set_protocol(7);
  EXPECT_EQ(hex_of(encode(1, question).value()), "0000000a80000006080112020807");
  Greeting greeting;
  greeting.set_protocol(7);
  EXPECT_EQ(hex_of(encode(1, make_answer(greeting)).value()), "0000000a8100000608012a021807");
  Failure refusal;
  refusal.set_error(7);
  refusal.set_text("x");
  EXPECT_EQ(hex_of(encode(0, make_answer(refusal)).value()), "0000000b8100000722050807120178");
}

TEST(ControlCodec, a_greeting_of_another_version_needs_no_other_field) {
  for (const std::uint32_t version : {0U, wire::protocol_version + 1U}) {
    Greeting greeting;
    greeting.set_protocol(version);
    EXPECT_EQ(round_trip(make_answer(greeting)).value().header.greeting().protocol(), version);
  }
}

TEST(ControlCodec, calls_to_queues_are_bounded) {
  const auto text = [](std::size_t size) { return std::string(size, ' '); };
  const std::string name(255, 'n');
  const auto largest = encode(1, queue_request(name, text(queue_call_bytes_max), name, name));
  ASSERT_TRUE(largest);
  EXPECT_LE(largest->size(), wire::default_max_frame);
  EXPECT_EQ(encode(1, queue_request(name, text(queue_call_bytes_max + 1), name, name)).error(),
            make_error_code(errc::too_large));
  EXPECT_EQ(encode(1, queue_answer(200, text(queue_part_bytes_max + 1))).error(),
            make_error_code(errc::too_large));
}

TEST(ControlCodec, the_payload_is_shared_with_the_frame_it_came_in) {
  Pipe pipe;
  auto frame = pipe.through(encode(1, publish_request({"g", "c"}, "payload")).value());
  const auto envelope = decode_request(frame.value()).value();
  const std::string_view payload = envelope.content().payload.view();
  EXPECT_GE(payload.data(), frame->body.data());
  EXPECT_LE(payload.data() + payload.size(), frame->body.data() + frame->body.size());
}

TEST(ControlCodec, lists_longer_than_a_frame_are_refused) {
  Published published;
  for (int i = 0; i < 1'000; ++i) *published.add_unreachable() = longest_peer();
  EXPECT_EQ(encode(1, make_answer(published)).error(), make_error_code(errc::too_large));
}

TEST(ControlCodec, what_a_later_version_says_is_left_empty) {
  EXPECT_EQ(round_trip(RequestEnvelope{}).value().header.what_case(), Request::WHAT_NOT_SET);
  EXPECT_EQ(round_trip(AnswerEnvelope{}).value().header.what_case(), Answer::WHAT_NOT_SET);
}

TEST(ControlCodec, refuses_frames_of_another_kind) {
  Pipe pipe;
  auto frame = pipe.through(encode(1, hello()).value());
  EXPECT_FALSE(decode_answer(*frame));
  frame->kind = 1;
  EXPECT_FALSE(decode_request(*frame));
}

TEST(ControlCodec, refuses_ids_of_another_length_and_content_that_is_none) {
  Frame frame;
  frame.kind = request_kind;
  frame.header = std::string_view(
      "\x9a\x01\x07\x12\x05\x0a\x03"
      "abc",
      10);  // reply.request.publisher = "abc"
  frame.body = text_body("x");
  EXPECT_EQ(decode_request(frame).error().code, make_error_code(errc::protocol));
  frame.body = {};
  frame.header = std::string_view("\x5a\x00", 2);  // publish without content
  EXPECT_FALSE(decode_request(frame));
}

TEST(ControlCodec, random_bytes_neither_crash_nor_hang_it) {
  Random random(1);
  for (int round = 0; round < 20'000; ++round) {
    std::string header(random.below(64), '\0');
    for (char& c : header) c = static_cast<char>(random.below(256));
    Frame frame;
    frame.kind = random.chance(0.5) ? request_kind : answer_kind;
    frame.header = header;
    frame.body = Buffer::copy_of(header);
    (void)decode_request(frame);
    (void)decode_answer(frame);
  }
}

}  // namespace
}  // namespace canopy::control
