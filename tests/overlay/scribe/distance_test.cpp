// Whole peers with the default configuration, on links with long or changing round trips.
#include <algorithm>
#include <map>
#include <ostream>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"

namespace canopy::scribe::test {
namespace {

struct Geography {
  int round_trip_ms = 0;   // between sites
  unsigned sites = 0;      // 0: only one peer is far from the others
  int loss_per_mille = 0;  // between sites

  friend std::ostream& operator<<(std::ostream& out, const Geography& geography) {
    return out << geography.round_trip_ms << "ms_" << geography.sites << "sites_"
               << geography.loss_per_mille << "lost";
  }
};

// Links behave like TCP with TLS: connecting takes three round trips, and a lost packet holds up
// the link until it is sent again.
class DistantRing : public ::testing::TestWithParam<Geography> {
 protected:
  static constexpr std::size_t peers = 12;

  DistantRing() {
    net.config.pastry.leaf_set_size = 8;
    net.control_goes_first = true;
    net.lag = [this](PeerRef from, PeerRef to, const wire::Message&) {
      const Duration trip = between(from, to);
      const MonoTime dialled = dials.try_emplace(std::minmax(from, to), net.now()).first->second;
      const bool lost = trip > 0s && net.random().chance(GetParam().loss_per_mille / 1000.0);
      return std::max<Duration>(dialled + 3 * trip - net.now(), 0s) + trip / 2 +
             (lost ? 2 * std::min(trip, known_to_tcp) + 200ms : 0s);
    };
    net.link_round_trip = [this](PeerRef from, PeerRef to) {
      const auto dial = dials.find(std::minmax(from, to));
      const bool connected = dial != dials.end() && net.now() >= dial->second + between(from, to);
      return connected ? std::min(between(from, to), reported_max) : 0s;
    };
  }

  Duration between(PeerRef a, PeerRef b) const {
    const auto site = [sites = GetParam().sites](PeerRef peer) {
      return sites == 0 ? unsigned{peer.index() == 5} : peer.index() % sites;
    };
    return site(a) == site(b) ? 0s : round_trip;
  }

  void form(wire::GroupMode mode = wire::GroupMode::ordered) {
    net.build(1);
    while (net.live().size() < peers) net.begin_add("peer-" + std::to_string(net.live().size()));
    const auto is_active = [](Box* box) { return box->peer->pastry().active(); };
    ASSERT_TRUE(net.run_until([&] { return std::ranges::all_of(net.live(), is_active); }, 5min));
    net.run_for(30s);
    root = net.closest_live(group);
    publisher = net.live()[net.live()[0]->ref == root ? 1 : 0]->ref;
    ASSERT_EQ(net.create(publisher, prices, mode), boost::system::error_code());
    for (Box* box : net.live()) ASSERT_FALSE(net.join(box->ref, prices));
  }

  // Publishes 100 messages a second, and checks that no two peers act for the group's key.
  void stream(Duration span) {
    for (const MonoTime end = net.now() + span; net.now() < end; net.run_for(10ms)) {
      net[publisher].scribe().publish(
          prices, wire::AckMode::root, Buffer::copy_of(std::to_string(published++)),
          [this](const PublishOutcome& outcome) { acknowledged += outcome.error ? 0U : 1U; });
      ASSERT_LE(owners().size(), 1U);
    }
  }

  std::set<PeerRef> owners() {
    std::set<PeerRef> found;
    for (Box* box : net.live()) {
      pastry::Pastry& pastry = box->peer->pastry();
      if (pastry.is_root(group) && pastry.may_act(group)) found.insert(box->ref);
    }
    return found;
  }

  void expect_all_delivered() {
    net.run_for(30s);
    EXPECT_EQ(acknowledged, published);
    std::set<std::size_t> counts;
    for (Box* box : net.live())
      if (!box->hung) counts.insert(box->delivered.size());
    EXPECT_EQ(counts, std::set{published});
  }

  std::uint64_t total(std::uint64_t pastry::Counters::*counter) {
    std::uint64_t sum = 0;
    for (Box* box : net.live()) sum += box->peer->pastry().counters().*counter;
    return sum;
  }

  bool root_is_replaced_within(Duration limit) {
    net.hang(root);
    return net.run_until([&] { return owners().contains(net.closest_live(group)); }, limit);
  }

  MiniNet net{1};
  Duration round_trip = std::chrono::milliseconds(GetParam().round_trip_ms);
  Duration known_to_tcp = 1h;  // limits the round trip that times its retransmissions
  Duration reported_max = 1h;  // by links
  std::map<std::pair<PeerRef, PeerRef>, MonoTime> dials;
  const Id group = group_id(prices, Id::bits);
  PeerRef root;
  PeerRef publisher;
  std::size_t published = 0;
  std::size_t acknowledged = 0;
};

TEST_P(DistantRing, FormsAndServesWithoutEvictions) {
  ASSERT_NO_FATAL_FAILURE(form(wire::GroupMode::best_effort));
  stream(3s);
  expect_all_delivered();
  std::size_t walked = 0;
  for (Box* box : net.live()) {
    box->peer->pastry().walk_ring(30s,
                                  [&](const auto& ring) { walked += ring ? ring->size() : 0; });
    EXPECT_EQ(net.publish(box->ref, prices, "x", wire::AckMode::members).reach.members, peers);
    EXPECT_FALSE(net.anycast(box->ref, prices, "x").first);
    EXPECT_EQ(net.members(box->ref, prices).second.members, peers);
  }
  const std::uint64_t routed = net.sent("GroupJoin");
  net.run_for(1min);
  EXPECT_EQ(net.sent("GroupJoin"), routed) << "a live parent was given up";
  EXPECT_EQ(walked, peers * peers);
  EXPECT_EQ(total(&pastry::Counters::evictions), 0U);
}

TEST_P(DistantRing, IsJoinedThroughAProxyThatHidesTheRoundTripFromTheLink) {
  reported_max = 0s;
  net.lag = [this](PeerRef, PeerRef, const wire::Message&) { return round_trip / 2; };
  net.build(1);
  Box& newcomer = net.begin_add("far");
  EXPECT_TRUE(net.run_until([&] { return newcomer.peer->pastry().active(); }, 20 * round_trip));
}

TEST_P(DistantRing, ASurveyOfThePeersGetsMoreThanItsOneSecond) {
  ASSERT_NO_FATAL_FAILURE(form(wire::GroupMode::best_effort));
  net.lag = [this](PeerRef from, PeerRef to, const wire::Message&) {
    return between(from, to) / 2;
  };
  bool complete = false;
  net[PeerRef(5)].scribe().request(
      prices, {}, {.to_all = true, .within = 1s, .reachable_only = true},
      [&](const RequestOutcome& outcome) { complete = outcome.complete; });
  EXPECT_TRUE(net.run_until([&] { return complete; }, 30s));
}

TEST_P(DistantRing, RenewsLeasesBeforeTheyExpire) {
  ASSERT_NO_FATAL_FAILURE(form());
  net.lag = [this](PeerRef from, PeerRef to, const wire::Message&) {
    return between(from, to) / 2;
  };
  net.run_for(10s);
  for (int step = 0; step < 1000; ++step, net.run_for(10ms))
    for (Box* box : net.live()) ASSERT_TRUE(box->peer->pastry().may_act(group)) << step;
}

TEST_P(DistantRing, PublishesOutlastTheFailureOfTheRoot) {
  ASSERT_NO_FATAL_FAILURE(form());
  net.hang(root);
  stream(4s + 15 * round_trip);
  EXPECT_EQ(net[net.closest_live(group)].peer->pastry().leaf_set().contains(root), false);
  expect_all_delivered();
}

TEST_P(DistantRing, AMemberThatHangsHidesNoOtherFromATrackedPublish) {
  ASSERT_NO_FATAL_FAILURE(form());
  const auto depth = [&](Box* box) {
    return box->ref == publisher ? 0 : box->scribe().view(group).value().root_path.size();
  };
  const PeerRef silent = std::ranges::max(net.live(), {}, depth)->ref;
  net.lag = [this](PeerRef from, PeerRef to, const wire::Message&) {
    return between(from, to) / 2;
  };
  net.hang(silent);
  EXPECT_EQ(net.publish(publisher, prices, "x", wire::AckMode::members).reach.members, peers - 1);
}

TEST_P(DistantRing, ANewRootTakesOverInMidStream) {
  ASSERT_NO_FATAL_FAILURE(form());
  std::string name = "closer";
  while (!closer_to(group, Id::hash_of(name), net.table().id(root))) name += '+';
  Box& newcomer = net.begin_add(name);
  stream(3s + 30 * round_trip);
  net.run_for(30s);
  EXPECT_EQ(net.roots(group), std::vector{newcomer.ref});
  EXPECT_EQ(acknowledged, published);
  for (const PeerRef member : net.members(group))
    ASSERT_EQ(net[member].delivered.size(), published);
  EXPECT_EQ(total(&pastry::Counters::evictions), 0U);
}

TEST_P(DistantRing, TheRootDepartsInMidStream) {
  // Here, two lost packets take longer than the default of --limit-departure, which does not grow.
  if (round_trip >= 1s && GetParam().loss_per_mille > 0) net.config.scribe.departure_time_max = 20s;
  ASSERT_NO_FATAL_FAILURE(form());
  stream(3s);
  net[root].peer->depart();
  while (!net[root].peer->departed()) stream(10ms);
  EXPECT_EQ(net[root].scribe().groups_left_behind(), 0U);
  net.kill(root);
  stream(3s);
  expect_all_delivered();
}

TEST_P(DistantRing, SurvivesAJumpOfTheRoundTripAndIsQuickAgainAfterwards) {
  const Duration far = std::exchange(round_trip, 10ms);
  reported_max = 10ms;  // a link's minimum lags behind a rise
  ASSERT_NO_FATAL_FAILURE(form(wire::GroupMode::best_effort));
  stream(2s);
  round_trip = std::min<Duration>(far, 1s);
  known_to_tcp = 10ms;
  stream(round_trip);
  known_to_tcp = round_trip;
  stream(6s);
  round_trip = 10ms;
  stream(2s);
  expect_all_delivered();
  EXPECT_EQ(total(&pastry::Counters::evictions), 0U);
  EXPECT_TRUE(root_is_replaced_within(3500ms));
}

INSTANTIATE_TEST_SUITE_P(Distances, DistantRing,
                         ::testing::Values(Geography{200, 12, 10}, Geography{600, 12, 10},
                                           Geography{600, 3, 0}, Geography{1000, 0, 0},
                                           Geography{1000, 3, 10}, Geography{1400, 12, 0}),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace canopy::scribe::test
