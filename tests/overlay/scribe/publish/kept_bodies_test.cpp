// Durable publishes whose bodies the gateway has kept, in a small virtual network.
#include "overlay/scribe/state/kept_bodies.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "support/batches.hpp"

namespace canopy::scribe::test {
namespace {

class HolderTest : public testing::Test, public Events {
 protected:
  static constexpr std::uint32_t batch = 20;

  void start(RelayPolicy relay = RelayPolicy::always) {
    net.config.scribe.relay = relay;
    net.config.scribe.plan_burst_bytes = 4096;
    net.config.scribe.plan_chunk_bytes = 512;
    net.build(8);
    root = net.closest_live(group);
    ASSERT_FALSE(net.create(root, prices, wire::GroupMode::durable));
    for (Box* box : net.live()) {
      ASSERT_FALSE(net.join(box->ref, prices));
      box->log = this;
      if (box->ref == root) continue;
      // The last two peers other than the root become the publisher and the gateway.
      publisher = gateway;
      gateway = box->ref;
    }
    net.run_for(2s);
    net.lost = [this](PeerRef from, PeerRef to, const wire::Message& message) {
      const auto count = [&](const auto* carrier) {
        if (!carrier) return;
        sent[from] += carrier->body.size();
        received[to] += carrier->body.size();
      };
      const auto* publish = get_if<wire::Publish>(&message);
      if (publish && from == publisher) second_copies += publish->body.size();
      count(publish);
      count(get_if<wire::Multicast>(&message));
      count(get_if<wire::Chunk>(&message));
      return false;
    };
  }

  void multicast(const wire::Multicast&) override {}
  bool anycast(const wire::Anycast&) override { return false; }
  void detached(const Id&, boost::system::error_code) override {}
  bool stores(const Id&, const wire::GroupName&) override { return position != 0; }
  PeerRef log_gateway(const Id&) override { return net[gateway].alive ? gateway : PeerRef{}; }
  bool store(const wire::Publish& publish, wire::LogLabels&&, const Stored& done) override {
    appends.emplace_back(publish, done);
    return true;
  }

  void answer_appends() {
    const PeerDescriptor& holder = net.table()[gateway];
    for (const auto& [publish, done] : std::exchange(appends, {})) {
      if (keeps) net[gateway].scribe().keep_body(group, publish.id, publish.body, publish.count);
      position += publish.count;
      const StoredRun run{publish.count,
                          {1, position},
                          false,
                          announces ? boot_mark(holder.id, holder.incarnation) : 0};
      done({}, {&run, 1});
    }
  }

  void publish(wire::AckMode ack = wire::AckMode::root) {
    const Buffer body = numbered_batch(published, batch, 100).body;
    net[publisher].scribe().publish(prices, ack, body,
                                    [this](const PublishOutcome& outcome) { last = outcome; },
                                    {.count = batch});
    published += batch;
    bytes += body.size();
    net.run_until([this] { return !appends.empty(); }, 1s);
    answer_appends();
  }

  void stream(wire::AckMode ack = wire::AckMode::root) {
    for (int i = 0; i < 40; ++i) {
      publish(ack);
      net.run_for(50ms);
    }
  }

  // Counts bytes only after the plan has settled.
  void measure(wire::AckMode ack = wire::AckMode::root) {
    stream();
    net.run_for(500ms);
    sent.clear();
    received.clear();
    bytes = second_copies = 0;
    stream(ack);
    EXPECT_EQ(second_copies, 0U);
    expect_everything();
  }

  void expect_everything() {
    net.run_for(6s);
    EXPECT_TRUE(last.persisted);
    for (Box* box : net.live()) {
      ASSERT_EQ(box->delivered.size(), published);
      for (std::uint32_t i = 0; i < published; ++i) {
        ASSERT_NE(box->delivered[i].text.find(std::to_string(i) + " "), std::string::npos);
        ASSERT_EQ(box->delivered[i].id.publisher, net.table().id(publisher));
      }
    }
  }

  MiniNet net{1};
  const Id group = group_id(prices, Id::bits);
  PeerRef root, gateway, publisher;
  bool keeps = true;      // The gateway keeps the bodies.
  bool announces = true;  // It tells the publisher that it has kept them.
  std::vector<std::pair<wire::Publish, Stored>> appends;
  std::uint64_t position = 0;
  std::uint32_t published = 0;
  std::size_t bytes = 0;
  std::size_t second_copies = 0;  // The bytes in the publisher's Publish messages.
  std::map<PeerRef, std::size_t> sent, received;
  PublishOutcome last;
};

TEST_F(HolderTest, TheGatewaySendsOneCopyAndReceivesNone) {
  start();
  measure(wire::AckMode::members);
  EXPECT_NE(net.sent("Chunk"), 0U);
  EXPECT_EQ(sent[gateway], bytes);
  EXPECT_EQ(received[gateway], 0U);
  EXPECT_EQ(received[root], bytes);
  EXPECT_EQ(last.reach.members, 8U);
}

TEST_F(HolderTest, TheSameHoldsWithoutAPlanAndWithoutAcknowledgements) {
  start(RelayPolicy::automatic);
  measure(wire::AckMode::none);
  EXPECT_EQ(net.sent("Chunk"), 0U);
  EXPECT_EQ(received[gateway], 0U);
}

TEST_F(HolderTest, ARootThatIsTheGatewayReceivesNoCopy) {
  start();
  gateway = root;
  measure();
  EXPECT_EQ(received[root], 0U);
}

TEST_F(HolderTest, IfTheRootPublishesThePlanStartsAtTheGateway) {
  start();
  publisher = root;
  measure();
  EXPECT_EQ(sent[root], 0U);
  EXPECT_EQ(sent[gateway], bytes);
}

TEST_F(HolderTest, ThePublisherSendsABodyThatTheGatewayLacks) {
  start();
  stream();
  keeps = false;
  publish();
  expect_everything();
}

TEST_F(HolderTest, TheRootSendsChunksThatTheGatewayLacks) {
  start();
  publisher = root;
  stream();
  keeps = false;
  publish();
  keeps = true;
  stream();
  expect_everything();
}

TEST_F(HolderTest, ThePublisherBypassesAGatewayThatHasFailed) {
  start();
  stream();
  net.run_for(500ms);
  publish();
  net.kill(gateway);
  expect_everything();
}

TEST_F(HolderTest, MessagesKeepTheirOrderWhenThePathChanges) {
  start();
  for (int i = 0; i < 30; ++i) {
    keeps = announces = i % 3 != 0;
    publish();
  }
  expect_everything();
}

TEST(KeptBodiesTest, PartsAreFoundUntilTheyExpireAndRoomIsLimited) {
  const wire::Batch batch = numbered_batch(0, 10, 1000);
  KeptBodies kept(batch.body.size() * 5);
  const auto keep = [&](std::uint64_t last) { return kept.keep({}, {{}, 0, last}, batch, {}); };
  const auto body_of = [&](std::uint64_t last, std::uint32_t count) {
    wire::Publish header{.id = {{}, 0, last}, .omitted = count};
    return kept.restore(header) ? header.body : Buffer{};
  };
  for (const std::uint64_t last : {20U, 30U, 40U, 50U}) EXPECT_TRUE(keep(last));
  EXPECT_EQ(body_of(15, 3), wire::slice_batch(batch.body, 10, 2, 3));
  EXPECT_TRUE(body_of(15, 6).empty());
  EXPECT_TRUE(body_of(51, 1).empty());
  EXPECT_FALSE(keep(60));
  kept.release({}, {{}, 0, 20});
  EXPECT_FALSE(keep(60));
  kept.release({}, {{}, 0, 30});
  EXPECT_TRUE(keep(60));
  kept.tick(MonoTime{} + KeptBodies::lifetime);
  EXPECT_TRUE(body_of(60, 10).empty());
  EXPECT_EQ(kept.next_deadline(), never);
}

}  // namespace
}  // namespace canopy::scribe::test
