// A publisher that gets a subscriber's entry late, on a ring in virtual time.
#include <gtest/gtest.h>

#include "overlay/delivery/parts.hpp"
#include "overlay/scribe/mini_net.hpp"

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

struct TablePeer final : scribe::test::UpperLayer {
  explicit TablePeer(scribe::test::Box& host) : box(host) {
    box.upper = this;
    peer.start();
  }

  void tick() override { peer.tick(); }
  void multicast(const wire::Multicast& message) override { peer.on_multicast(message); }
  void lost(const Id& group, std::uint64_t, LossCause cause) override {
    peer.on_lost(group, cause);
  }
  bool defers_ack(const wire::Multicast& message) override { return peer.defers_ack(message); }
  bool anycast(const wire::Anycast&) override { return false; }
  void detached(const Id&, boost::system::error_code) override {}
  void interest_data(PeerRef from, const wire::InterestData& data) override {
    peer.on_data(from, data);
  }

  scribe::test::Box& box;
  int missed = 0;
  Parts peer{{box.net.config.scribe, box.peer->pastry(), box.scribe(), box},
             std::make_shared<interest::Index>(),
             {[this](std::uint64_t) { ++missed; }, [this](const Id&) { ++missed; }}};
};

class LateEntry : public testing::Test {
 protected:
  LateEntry() {
    net.build(4);
    for (scribe::test::Box* box : net.live()) {
      TablePeer& peer = peers.emplace_back(*box);
      if (box->ref != net.closest_live(table)) leaves.push_back(&peer);
    }
    net.run_for(5s);
  }

  TablePeer& writer() { return *leaves.at(0); }
  TablePeer& reader() { return *leaves.at(1); }
  TablePeer& bystander() { return *leaves.at(2); }

  // The reader subscribes while the writer publishes and the link to `stalled` carries no data.
  void subscribe_during_a_stall(TablePeer& stalled, const std::string& published) {
    const MonoTime end = stalled.box.now() + 1500ms;
    net.lag = [&stalled, end](PeerRef, PeerRef to, const wire::Message& message) {
      const bool stalls = to == stalled.box.ref && std::holds_alternative<wire::Multicast>(message);
      return stalls ? std::max(end - stalled.box.now(), Duration::zero()) : Duration::zero();
    };
    bool active = false;
    reader().peer.add_filter({{"_INBOX.a.>", "ann"}}, nullptr, [&] { active = true; });
    reader().box.scribe().join(scribe::filter_group({"_INBOX.a.>", "ann"}), [](const auto&) {});
    for (int step = 0; step < 14; ++step) {
      writer().peer.publish({published, "ann"}, 0, wire::AckMode::root, Buffer::copy_of("x"),
                            [](const auto&) {}, {});
      net.run_for(100ms);
    }
    EXPECT_TRUE(active);
    net.run_for(20s);
  }

  const Id table = scribe::group_id(interest::table_group(), Id::bits);
  scribe::test::MiniNet net{1};
  std::deque<TablePeer> peers;
  std::vector<TablePeer*> leaves;
};

TEST_F(LateEntry, IsReportedIfTheSubscriberHadStoppedWaiting) {
  subscribe_during_a_stall(writer(), "_INBOX.a.x");
  EXPECT_EQ(reader().missed, 1);
}

TEST_F(LateEntry, IsReportedToEachOfManyIfTheRemindersAreAsLate) {
  constexpr int filters = 3000;
  net.lag = [peer = writer().box.ref](PeerRef, PeerRef to, const wire::Message& message) {
    return to == peer && std::holds_alternative<wire::Multicast>(message) ? 1800ms : 0ms;
  };
  net.lost = [](PeerRef, PeerRef, const wire::Message& message) {
    const auto* data = std::get_if<wire::InterestData>(&message);
    return data && data->header.size() > interest::update_bytes_max;
  };
  int active = 0;
  for (int n = 0; n < filters; ++n)
    reader().peer.add_filter({{"_INBOX." + std::to_string(n) + ".>", "ann"}}, nullptr,
                             [&] { ++active; });
  net.run_for(1200ms);
  ASSERT_EQ(active, filters);
  writer().peer.publish({"_INBOX.0.x", "ann"}, 0, wire::AckMode::root, Buffer::copy_of("x"),
                        [](const auto&) {}, {});
  net.run_for(20s);
  EXPECT_EQ(reader().missed, filters);
  EXPECT_EQ(reader().peer.counters().missed, std::uint64_t{filters});
}

TEST_F(LateEntry, IsNoLossIfThePublisherUsedOtherNames) {
  subscribe_during_a_stall(writer(), "orders");
  EXPECT_EQ(reader().missed, 0);
}

TEST_F(LateEntry, IsNoLossIfOnlyAnotherPeerWasLate) {
  subscribe_during_a_stall(bystander(), "_INBOX.a.x");
  EXPECT_EQ(reader().missed, 0);
}

TEST(RoomForFilters, AFullTableHasAReserveForInboxesAndModestPeers) {
  EXPECT_TRUE(interest::has_room_for_filter(199'999, 199'999, false));
  EXPECT_FALSE(interest::has_room_for_filter(200'000, 4096, false));
  EXPECT_TRUE(interest::has_room_for_filter(200'000, 4095, false));
  EXPECT_TRUE(interest::has_room_for_filter(349'999, 200'000, true));
  EXPECT_FALSE(interest::has_room_for_filter(350'000, 0, true));
}

}  // namespace
}  // namespace canopy::delivery
