// Peers arrive and leave while thousands of groups carry messages. Nothing fails, so the member
// must get every message once and must not be told of a loss.
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/mini_net.hpp"

namespace canopy::scribe::test {
namespace {

class BusyHandover : public testing::TestWithParam<wire::GroupMode> {
 protected:
  static constexpr std::size_t groups = 1000;

  static wire::GroupName name_of(std::size_t number) {
    return {"hall" + std::to_string(number), "ann"};
  }

  void SetUp() override {
    net.config.pastry.leaf_set_size = 16;
    net.config.scribe.children_entries_max = 0;
    net.config.scribe.keeps_states = true;
    net.control_goes_first = true;
    net.build(4);
    for (Box* box : net.live()) refs.push_back(box->ref);
    std::size_t done = 0;
    const auto count = [&](auto error) { done += error ? 0 : 1; };
    for (std::size_t n = 0; n < groups; ++n)
      publisher().scribe().create(name_of(n), GetParam(), count);
    ASSERT_TRUE(net.run_until([&] { return done == groups; }, 20s));
    for (std::size_t n = 0; n < groups; ++n) member().scribe().join(name_of(n), count);
    ASSERT_TRUE(net.run_until([&] { return done == 2 * groups; }, 20s));
    net.run_for(2s);
  }

  // One message to each group.
  void publish_round() {
    for (std::size_t n = 0; n < groups; ++n) {
      publisher().scribe().publish(
          name_of(n), wire::AckMode::root, Buffer::copy_of(std::to_string(published++)),
          [this](const PublishOutcome& outcome) { acknowledged += outcome.error ? 0 : 1; });
    }
  }

  // A peer that has departed exits, as a daemon does.
  void run_for(Duration span) {
    for (const MonoTime end = net.now() + span; net.now() < end; net.run_for(50ms)) {
      for (Box* box : net.live()) {
        if (box->peer->departed()) net.kill(box->ref);
      }
    }
  }

  // A name whose id is closest to many groups that the member is not the root of.
  std::string newcomer_name() {
    for (int attempt = 0;; ++attempt) {
      std::string name = "newcomer" + std::to_string(attempt);
      const Id peer = Id::hash_of(name, 160);
      std::size_t taken = 0;
      for (std::size_t n = 0; n < groups; ++n) {
        const Id id = group_id(name_of(n), 160);
        const PeerRef root = net.closest_live(id);
        taken += root != member().ref && closer_to(id, peer, net.table().id(root)) ? 1 : 0;
      }
      if (taken >= groups / 5) return name;
    }
  }

  void publish_and_expect_no_loss() {
    for (int round = 0; round < 4; ++round) {
      publish_round();
      run_for(300ms);
    }
    run_for(20s);
    std::set<std::string> texts;
    for (const Delivered& message : member().delivered) texts.insert(message.text);
    EXPECT_EQ(acknowledged, published);
    EXPECT_EQ(texts.size(), published);
    EXPECT_EQ(member().delivered.size(), published);
    EXPECT_EQ(member().loss_causes.size(), 0U);
    EXPECT_EQ(member().gaps.size(), 0U);
    std::size_t misplaced = 0;
    for (std::size_t n = 0; n < groups; ++n) {
      const Id id = group_id(name_of(n), 160);
      misplaced += net.roots(id) == std::vector{net.closest_live(id)} ? 0 : 1;
    }
    EXPECT_EQ(misplaced, 0U);
  }

  void slow_down_links(Duration lag) {
    net.lag = [lag](PeerRef, PeerRef, const wire::Message&) { return lag; };
  }

  // Only the old root is late, as on a busy host. The holders of replicas answer at once.
  void delay_handovers(Duration lag) {
    net.lag = [lag](PeerRef, PeerRef, const wire::Message& message) {
      const auto* states = get_if<wire::RootStates>(&message);
      const auto* reply = get_if<wire::RootStateReply>(&message);
      return (states && states->handover) || (reply && reply->root) ? lag : Duration::zero();
    };
  }

  void stop(PeerRef ref) {
    net[ref].peer->depart();
    run_for(6s);
    ASSERT_FALSE(net[ref].alive);
  }

  void restart_with_disk(PeerRef ref) {
    Box& box = net.begin_add(net.table()[ref].name);
    for (const auto& [id, state] : net[ref].disk) box.scribe().restore(state);
    box.scribe().returned();
    ASSERT_TRUE(net.run_until([&] { return box.peer->pastry().active(); }, 20s));
  }

  Box& member() { return net[refs[0]]; }
  Box& publisher() { return net[refs[1]]; }

  MiniNet net{5};
  std::vector<PeerRef> refs;
  std::size_t published = 0;
  std::size_t acknowledged = 0;
};

TEST_P(BusyHandover, APeerArrivesOverSlowLinks) {
  slow_down_links(80ms);
  net.add(newcomer_name());
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, APeerArrivesWhilePublishersKnowTheOldRoots) {
  publish_round();
  net.run_for(1s);
  slow_down_links(150ms);
  net.add(newcomer_name());
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, ANewcomerWaitsForAnOldRootThatAnswersLate) {
  delay_handovers(700ms);
  net.add(newcomer_name());
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, APeerRestartsWithItsDisk) {
  stop(refs[3]);
  delay_handovers(700ms);
  restart_with_disk(refs[3]);
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, ANewcomerGetsReplicasBeforeTheirHandover) {
  slow_down_links(80ms);
  const PeerRef newcomer = net.add(newcomer_name()).ref;
  // As if the newcomer's digest had differed. The old roots send it all of their states.
  for (const PeerRef ref : refs)
    net[ref].peer->receive(newcomer, wire::RootStatesAck{0, false, true});
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, AnOldRootStallsBeforeItsHandoverIsConfirmed) {
  publish_round();
  net.run_for(1s);
  const MonoTime until = net.now() + 2s;
  net.lost = [&](PeerRef from, PeerRef, const wire::Message& message) {
    const bool is_answer = holds_alternative<wire::RootStatesAck>(message) ||
                           holds_alternative<wire::RootStateReply>(message);
    return is_answer && net.now() < until && std::ranges::find(refs, from) == refs.end();
  };
  net.add(newcomer_name());
  net.run_for(100ms);
  for (const PeerRef ref : {refs[2], refs[3]})
    static_cast<pastry::Application&>(net[ref].scribe()).stalled();
  net.run_for(300ms);
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, ManyPeersArriveTogether) {
  slow_down_links(20ms);
  for (int n = 0; n < 12; ++n) net.begin_add("newcomer" + std::to_string(n));
  for (int round = 0; round < 4; ++round) {
    net.run_for(200ms);
    publish_round();
  }
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, APeerLeavesOverSlowLinks) {
  slow_down_links(60ms);
  net[refs[3]].peer->depart();
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, TwoPeersLeaveTogether) {
  slow_down_links(20ms);
  net[refs[2]].peer->depart();
  net[refs[3]].peer->depart();
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, APeerLeavesWhileOthersArrive) {
  slow_down_links(40ms);
  for (int n = 0; n < 3; ++n) net.begin_add("newcomer" + std::to_string(n));
  net.run_for(300ms);
  net[refs[3]].peer->depart();
  publish_and_expect_no_loss();
}

TEST_P(BusyHandover, ANewcomerGivesUpOnARootThatNeverAnswers) {
  net.lost = [](PeerRef, PeerRef, const wire::Message& message) {
    const auto* states = get_if<wire::RootStates>(&message);
    const auto* reply = get_if<wire::RootStateReply>(&message);
    return (states && states->handover) || (reply && reply->root);
  };
  Box& newcomer = net.add(newcomer_name());
  std::size_t n = 0;
  while (net.closest_live(group_id(name_of(n), 160)) != newcomer.ref) ++n;
  net.shout(newcomer.ref, name_of(n), "x", wire::AckMode::root);
  net.run_for(7900ms);
  EXPECT_EQ(newcomer.scribe().counters().takeovers, 0U);
  net.run_for(200ms);
  EXPECT_TRUE(newcomer.scribe().is_root(group_id(name_of(n), 160)));
}

// More than half of the ring is empty, and the group's id lies in that gap. A leaf set that is not
// full does not span it, so the root's next hop comes from its table and is farther from the id.
TEST(Handover, ARootKeepsItsGroupWhileItsLeafSetIsRepaired) {
  MiniNet net(1);
  net.config.pastry.b = 1;
  net.config.pastry.leaf_set_size = 4;
  net.build(1);
  Box& member = *net.live().front();
  ASSERT_TRUE(net.table().id(member.ref).to_hex().starts_with('f'));
  for (int n = 0; net.live().size() < 8; ++n) {
    const std::string peer = "peer" + std::to_string(n);
    if (Id::hash_of(peer).to_hex().starts_with('4')) net.add(peer);
  }
  wire::GroupName name = prices;
  for (int n = 0; !group_id(name, Id::bits).to_hex().starts_with('8'); ++n)
    name.name = "hall" + std::to_string(n);
  const Id id = group_id(name, Id::bits);
  net.run_for(30s);
  ASSERT_FALSE(net.create(member.ref, name, wire::GroupMode::ordered));
  ASSERT_FALSE(net.join(member.ref, name));
  Box& root = net[net.closest_live(id)];
  std::size_t handovers = 0;
  net.lag = [&](PeerRef, PeerRef, const wire::Message& message) {
    const auto* states = get_if<wire::RootStates>(&message);
    handovers += states && states->handover ? 1 : 0;
    return holds_alternative<wire::LeafProbe>(message) ? 100ms : 0ms;
  };
  net[root.peer->pastry().closest(id, 2).back()].peer->depart();
  ASSERT_TRUE(net.run_until([&] { return root.peer->pastry().next_hop(id) == member.ref; }, 5s));
  net.run_for(10s);
  EXPECT_EQ(handovers, 0U);
  EXPECT_TRUE(member.gaps.empty());
  EXPECT_EQ(net.roots(id), std::vector{root.ref});
}

INSTANTIATE_TEST_SUITE_P(Modes, BusyHandover,
                         testing::Values(wire::GroupMode::best_effort, wire::GroupMode::ordered));

}  // namespace
}  // namespace canopy::scribe::test
