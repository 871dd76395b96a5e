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
  void fill(Group* group) {
    group->set_id(id());
    group->set_mode(mode());
    fill(group->mutable_parent());
  }
  void fill(AccessRights* rights) {
    for (Grant* grant :
         {rights->mutable_publish(), rights->mutable_join(), rights->mutable_manage()}) {
      grant->add_keys(std::string(valid() ? 32 : 33, 'k'));
      for (int peers = valid() ? 63 : 64; peers > 0; --peers) grant->add_peers(id());
    }
  }
  template <class T>
  T* with_group(T* answer) {
    answer->set_group_id(id());
    answer->set_mode(mode());
    return answer;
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
      [](Request& out, CheckedFields& fields) { out.set_route(fields.id()); });
  expect_validated<Request>([](Request& out, CheckedFields& fields) {
    out.mutable_create()->set_mode(fields.mode());
    fields.fill(out.mutable_create()->mutable_access());
  });
  expect_validated<Request>([](Request& out, CheckedFields& fields) {
    fields.fill(out.mutable_set_access()->mutable_access());
  });
  expect_validated<Request>(
      [](Request& out, CheckedFields& fields) { out.mutable_publish()->set_ack(fields.ack()); },
      true);
  expect_validated<Request>(
      [](Request& out, CheckedFields& fields) {
        out.mutable_publish_batch()->set_ack(fields.ack());
        out.mutable_publish_batch()->set_count(fields.batch_count());
      },
      true);
  expect_validated<Request>([](Request& out, CheckedFields&) { out.mutable_anycast(); }, true);
  expect_validated<Request>([](Request& out, CheckedFields&) { out.mutable_ask(); }, true);
  expect_validated<Request>(
      [](Request& out, CheckedFields& fields) {
        fields.fill(out.mutable_reply()->mutable_request());
      },
      true);
}

TEST(ControlCodec, validates_every_checked_field_of_answers) {
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { out.mutable_done()->set_mode(fields.mode()); });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(fields.with_group(out.mutable_access())->mutable_access());
  });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(out.mutable_status()->mutable_self());
    fields.fill(out.mutable_status()->add_leaves());
  });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.fill(out.mutable_ring()->add_peers()); });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    out.mutable_route()->set_key(fields.id());
    fields.fill(out.mutable_route()->mutable_self());
    fields.fill(out.mutable_route()->add_hops());
  });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(fields.with_group(out.mutable_tree())->add_nodes()->mutable_peer());
  });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.fill(out.mutable_groups()->add_groups()); });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.fill(out.mutable_published()); });
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(out.mutable_batch_outcome()->mutable_published());
  });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.with_group(out.mutable_joined()); });
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) { fields.fill(out.mutable_message()->mutable_id()); },
      true);
  expect_validated<Answer>(
      [](Answer& out, CheckedFields& fields) {
        fields.fill(out.mutable_message_batch()->mutable_id());
        out.mutable_message_batch()->set_count(fields.batch_count());
      },
      true);
  expect_validated<Answer>([](Answer& out, CheckedFields& fields) {
    fields.fill(out.mutable_taken()->mutable_id());
    fields.fill(out.mutable_taken()->mutable_member());
  });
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

// The counts are consecutive from `count`.
Bridge bridge_of(const wire::GroupName& group, const std::string& queue, const std::string& url,
                 const std::string& problem, std::uint64_t count) {
  Bridge bridge;
  *bridge.mutable_group() = to_proto(group);
  bridge.set_queue(queue);
  bridge.set_queue_url(url);
  bridge.set_joined(true);
  bridge.set_problem(problem);
  bridge.mutable_counts()->set_sent(count++);
  bridge.mutable_counts()->set_duplicates(count++);
  bridge.mutable_counts()->set_late(count++);
  bridge.mutable_counts()->set_unseen(count++);
  bridge.mutable_counts()->set_lost(count++);
  bridge.mutable_counts()->set_refused(count++);
  bridge.mutable_counts()->set_encoded(count++);
  bridge.mutable_counts()->set_headers_left_out(count++);
  return bridge;
}

template <class List, class Entry>
AnswerEnvelope copies(Entry* (List::*add)(), std::size_t count, const Entry& entry) {
  List list;
  for (; count > 0; --count) *(list.*add)() = entry;
  return make_answer(list);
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
  // As a client of an earlier version writes it.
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

TEST(ControlCodec, bridges_are_written_as_ever) {
  BridgeName name;
  *name.mutable_group() = to_proto(wire::GroupName{"g", "c"});
  name.set_queue("q");
  EXPECT_EQ(hex_of(encode(77, request(&Request::mutable_add_bridge, name)).value()),
            "000000138000000f084d720b0a060a0167120163120171");
  EXPECT_EQ(hex_of(encode(77, request(&Request::mutable_remove_bridge, name)).value()),
            "000000138000000f084d7a0b0a060a0167120163120171");
  EXPECT_EQ(hex_of(encode(77, request(&Request::mutable_bridges)).value()),
            "0000000980000005084d820100");
  const Bridge bridge = bridge_of({"g", "c"}, "q", "u", "p", 1);
  EXPECT_EQ(hex_of(encode(77, copies(&Bridges::add_bridges, 1, bridge), true).value()),
            "000000328100002e084d10018a01270a250a060a01671201631201711a017520012a01703210"
            "08011002180320042805300638074008");
}

TEST(ControlCodec, a_page_of_bridges_fits_with_the_longest_names) {
  const std::string name(255, 'n');
  const std::uint64_t most = ~std::uint64_t{0};
  const Bridge bridge =
      bridge_of({name, name}, name, std::string(600, 'u'), std::string(400, 'p'), most - 8);
  EXPECT_TRUE(encode(most, copies(&Bridges::add_bridges, bridge_page_size, bridge), true));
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

TEST(ControlCodec, a_page_of_the_longest_entries_fits_a_frame) {
  const auto page = round_trip(copies(&Ring::add_peers, page_size, longest_peer()));
  EXPECT_EQ(page.value().header.ring().peers_size(), static_cast<int>(page_size));
}

TEST(ControlCodec, lists_longer_than_a_frame_are_refused) {
  EXPECT_EQ(encode(1, copies(&Ring::add_peers, 1'000, longest_peer())).error(),
            make_error_code(errc::too_large));
}

TEST(ControlCodec, what_a_later_version_says_is_left_empty) {
  EXPECT_EQ(round_trip(RequestEnvelope{}).value().header.what_case(), Request::WHAT_NOT_SET);
  EXPECT_EQ(round_trip(AnswerEnvelope{}).value().header.what_case(), Answer::WHAT_NOT_SET);
}

TEST(ControlCodec, refuses_frames_of_another_kind) {
  Pipe pipe;
  auto frame = pipe.through(encode(1, request(&Request::mutable_status)).value());
  EXPECT_FALSE(decode_answer(*frame));
  frame->kind = 1;
  EXPECT_FALSE(decode_request(*frame));
}

TEST(ControlCodec, refuses_ids_of_another_length_and_content_that_is_none) {
  Frame frame;
  frame.kind = request_kind;
  frame.header = std::string_view(
      "\x32\x03"
      "abc",
      5);  // route = "abc"
  EXPECT_EQ(decode_request(frame).error().code, make_error_code(errc::protocol));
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
