#include "overlay/wire/plain_codec.hpp"

#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "sample_messages.hpp"

namespace canopy::wire {
namespace {

// The content of a Relay always goes through the general codec, which is the reference here.
class PlainCodec : public ::testing::Test {
 protected:
  Message sample_plain() {
    if (random.chance(0.3)) {
      auto ack = sampler.sample<PublishAck>();
      ack.reach = {};
      return ack;
    }
    if (random.chance(0.5)) {
      auto publish = sampler.sample<Publish>();
      publish.proof = {};
      publish.stored = {};
      publish.holder = publish.omitted = 0;
      publish.root = {};
      return publish;
    }
    auto multicast = sampler.sample<Multicast>();
    multicast.key = {};
    multicast.tracking.round = multicast.stored = {};
    multicast.asking.asker = {};
    multicast.chunks = {};
    multicast.omitted = 0;
    return multicast;
  }

  std::optional<Relay> relayed(Relay relay) {
    relay.from = relay.to = sampler.sample<PeerRef>();
    const auto frame = encode(relay, peers, default_max_frame);
    ReceiveDictionary unused;
    const auto decoded = decode(view_of(frame.value()), peers, unused);
    if (!decoded) return std::nullopt;
    return get<Relay>(**decoded);
  }

  Random random{45};
  PeerTable peers;
  testing::Sampler sampler{random, peers};
  ReceiveDictionary groups;
};

TEST_F(PlainCodec, WritesAndReadsTheBytesOfProtobuf) {
  int handled = 0;
  for (int round = 0; round < 1000; ++round) {
    const Message message = sample_plain();
    const auto frame = encode_plain(message, peers, nullptr, default_max_frame);
    if (!frame) continue;  // it has a long name or address
    const auto reference = relayed({.message = std::make_shared<const Message>(message)});
    ASSERT_EQ(view_of(*frame).header, reference.value().received->header.view());
    const auto read = decode_plain(view_of(*frame), peers, groups);
    if (!read) continue;  // it names an earlier incarnation of a peer
    ASSERT_EQ(testing::describe(*read, peers), testing::describe(message, peers));
    ++handled;
  }
  EXPECT_GT(handled, 500);
}

TEST_F(PlainCodec, ReadsAChangedHeaderLikeProtobufOrNotAtAll) {
  int accepted = 0;
  for (int round = 0; round < 5000; ++round) {
    const auto frame = encode_plain(sample_plain(), peers, nullptr, default_max_frame);
    if (!frame) continue;
    Frame changed = view_of(*frame);
    std::string header(changed.header);
    header[random.below(header.size())] = static_cast<char>(random.next());
    if (random.chance(0.3)) header.resize(random.below(header.size()));
    changed.header = header;
    ReceiveDictionary aliases;
    const auto read = decode_plain(changed, peers, aliases);
    const auto is_defined = [&](std::uint32_t alias) { return aliases.find(alias).has_value(); };
    bool has_alias = false;  // which a Relay may not contain
    for (std::uint32_t alias = 1; read && alias <= group_dictionary_capacity; ++alias)
      has_alias = has_alias || is_defined(alias);
    if (!read || has_alias) continue;
    const auto reference = relayed({.received = std::make_shared<const OpaqueBody>(OpaqueBody{
                                        changed.kind, Buffer::copy_of(header), changed.body})});
    ASSERT_TRUE(reference && reference->message) << round;
    ASSERT_EQ(testing::describe(*read, peers), testing::describe(*reference->message, peers));
    ++accepted;
  }
  EXPECT_GT(accepted, 500);
}

}  // namespace
}  // namespace canopy::wire
