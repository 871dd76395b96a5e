// A publisher that gets a subscriber's entry late, on a ring in virtual time.
#include <gtest/gtest.h>

#include "overlay/delivery/counter_lookup.hpp"
#include "overlay/delivery/table_peer.hpp"

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

// The parameter is the size of the ring. In the larger one, publishers begin with suspicions.
class LateEntry : public testing::TestWithParam<std::size_t> {
 protected:
  LateEntry() {
    net.build(GetParam());
    for (scribe::test::Box* box : net.live()) peers.emplace_back(*box);
    net.run_for(5s);
    for (TablePeer& peer : peers)
      if (peer.box.scribe().view(table).value().children.empty()) leaves.push_back(&peer);
  }

  TablePeer& writer() { return *leaves.at(0); }
  TablePeer& reader() { return *leaves.at(1); }
  TablePeer& bystander() { return *leaves.at(2); }

  // The reader subscribes while the writer publishes and the link to `stalled` carries no data.
  void subscribe_during_a_stall(TablePeer& stalled, const std::string& published) {
    const MonoTime end = stalled.box.now() + 1500ms;
    net.lag = [&stalled, end](PeerRef, PeerRef to, const wire::Message& message) {
      const bool stalls = to == stalled.box.ref && holds_alternative<wire::Multicast>(message);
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

TEST_P(LateEntry, IsReportedIfTheSubscriberHadStoppedWaiting) {
  subscribe_during_a_stall(writer(), "_INBOX.a.x");
  EXPECT_EQ(reader().missed, 1);
}

TEST_P(LateEntry, IsReportedToEachOfManyIfTheRemindersAreAsLate) {
  constexpr int filters = 3000;
  net.lag = [peer = writer().box.ref](PeerRef, PeerRef to, const wire::Message& message) {
    return to == peer && holds_alternative<wire::Multicast>(message) ? 1800ms : 0ms;
  };
  net.lost = [](PeerRef, PeerRef, const wire::Message& message) {
    const auto* data = get_if<wire::InterestData>(&message);
    interest::pb::Frame frame;
    return data && data->header.size() > interest::update_bytes_max &&
           frame.ParseFromString(std::string(data->header.view())) && frame.has_missed();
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
  EXPECT_EQ(counter_of(reader().peer, "pattern.missed_reports"), std::uint64_t{filters});
}

TEST_P(LateEntry, IsNoLossIfThePublisherUsedOtherNames) {
  subscribe_during_a_stall(writer(), "orders");
  EXPECT_EQ(reader().missed, 0);
}

TEST_P(LateEntry, IsNoLossIfOnlyAnotherPeerWasLate) {
  subscribe_during_a_stall(bystander(), "_INBOX.a.x");
  EXPECT_EQ(reader().missed, 0);
}

INSTANTIATE_TEST_SUITE_P(Peers, LateEntry, testing::Values(4, 20));

TEST(RoomForFilters, AFullTableHasAReserveForInboxesAndModestPeers) {
  EXPECT_TRUE(interest::has_room_for_filter(199'999, 199'999, false));
  EXPECT_FALSE(interest::has_room_for_filter(200'000, 4096, false));
  EXPECT_TRUE(interest::has_room_for_filter(200'000, 4095, false));
  EXPECT_TRUE(interest::has_room_for_filter(349'999, 200'000, true));
  EXPECT_FALSE(interest::has_room_for_filter(350'000, 0, true));
}

}  // namespace
}  // namespace canopy::delivery
