// Tables that differ without any report of a loss.
#include <gtest/gtest.h>

#include "overlay/delivery/counter_lookup.hpp"
#include "overlay/delivery/table_peer.hpp"

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

class TableUpkeep : public testing::Test {
 protected:
  TableUpkeep() {
    net.build(20);
    const std::vector<scribe::test::Box*> boxes = net.live();
    for (scribe::test::Box* box : boxes) peers.emplace_back(*box);
    net.run_for(5s);
    for (TablePeer& peer : peers)
      if (peer.box.scribe().view(interest::table_group_id()).value().children.empty())
        leaves.push_back(&peer);
  }

  std::uint64_t add(TablePeer& owner, const std::string& pattern) {
    bool active = false;
    const auto id = owner.peer.add_filter({{pattern, "ann"}}, nullptr, [&] { active = true; });
    EXPECT_TRUE(net.run_until([&] { return active; }, 10s));
    return id;
  }

  static bool has(const TablePeer& peer, const std::string& pattern) {
    const interest::Targets* targets = peer.peer.index().find({pattern, "ann"}, false);
    return targets != nullptr && targets->active();
  }

  std::uint64_t rounds() const {
    std::uint64_t sum = 0;
    for (const TablePeer& peer : peers) sum += counter_of(peer.peer, "pattern.rounds");
    return sum;
  }

  scribe::test::MiniNet net{1};
  std::deque<TablePeer> peers;
  std::vector<TablePeer*> leaves;
};

TEST_F(TableUpkeep, TheDigestShowsAPeerThatItLacksAnEntry) {
  TablePeer& deaf = *leaves.at(0);
  deaf.ignores_rounds = true;
  add(*leaves.at(1), "a.>");
  deaf.ignores_rounds = false;
  ASSERT_FALSE(has(deaf, "a.>"));
  net.run_for(11s);
  EXPECT_TRUE(has(deaf, "a.>"));
}

TEST_F(TableUpkeep, AnOwnerThatOnlyOnePeerRemembersExpires) {
  TablePeer& deaf = *leaves.at(0);
  add(*leaves.at(1), "a.>");
  const std::uint64_t ended = add(*leaves.at(2), "b.>");
  deaf.ignores_rounds = true;
  leaves.at(2)->peer.remove_filter(ended);
  net.run_for(1s);
  deaf.ignores_rounds = false;
  net.lost = [&](PeerRef, PeerRef to, const wire::Message& message) {
    const auto* data = get_if<wire::InterestData>(&message);
    interest::pb::Frame frame;
    return data && to == deaf.box.ref && frame.ParseFromString(std::string(data->header.view())) &&
           frame.has_page();
  };
  ASSERT_TRUE(has(deaf, "b.>"));
  net.run_for(75s);
  EXPECT_FALSE(has(deaf, "b.>"));
  EXPECT_TRUE(has(deaf, "a.>"));
}

TEST_F(TableUpkeep, APeerFetchesTheTableAfterAPauseButNotBehindABacklog) {
  TablePeer& busy = *leaves.at(0);
  leaves.at(1)->peer.add_filter({{"a", "ann"}, true, interest::FilterKind::route}, nullptr, [] {});
  net.run_for(2s);
  ASSERT_EQ(busy.peer.index().literal_routes(), 1U);
  net.hang(busy.box.ref);
  int frames = 0;
  net.lost = [&](PeerRef from, PeerRef, const wire::Message& message) {
    if (from == busy.box.ref && get_if<wire::InterestData>(&message)) ++frames;
    return false;
  };
  for (int turn = 0; turn < 20; ++turn) {
    net.run_for(100ms);
    busy.peer.after_input();
  }
  EXPECT_EQ(frames, 0);
  net.run_for(1s);
  busy.peer.after_input();
  EXPECT_EQ(frames, 1);
}

TEST_F(TableUpkeep, AnEmptyTableNeedsNoRounds) {
  leaves.at(0)->peer.remove_filter(add(*leaves.at(0), "a.>"));
  net.run_for(30s);
  const std::uint64_t before = rounds();
  net.run_for(60s);
  EXPECT_EQ(rounds(), before);
}

}  // namespace
}  // namespace canopy::delivery
