#include "node/bootstrap/life_cycle.hpp"

#include <chrono>
#include <map>
#include <utility>

#include <gtest/gtest.h>

#include <canopy/error.hpp>

namespace canopy::node {
namespace {

using namespace std::chrono_literals;

const Uuid staging = Uuid::from_random_bits(1, 1);
const Uuid production = Uuid::from_random_bits(2, 2);

// A life cycle in virtual time. `hosts` says how each address answers; the others are down.
class ScriptedMember final : public LifeCycleHost {
 public:
  struct Answer {
    Uuid cluster = {};
    errc error = errc::timed_out;  // without a cluster; not_active for a candidate
    Duration delay = 1ms;
  };
  static Answer self() { return {.error = errc::denied}; }
  static Answer wrong_ca() { return {.error = errc::protocol}; }
  static Answer other_name() { return {.error = errc::wrong_cluster}; }
  static Answer other_version() { return {.error = errc::version}; }
  static Answer candidate() { return {.error = errc::not_active}; }

  explicit ScriptedMember(const LifeCycle::Origin& origin, std::uint64_t seed = 1)
      : life(origin, {.seeds = {.pause_max = 2s}, .lonely_pause = 1s}, Random(seed), *this),
        cluster(origin.has_cluster ? staging : Uuid()) {}

  void run(Duration span) {
    life.start(now);
    for (const MonoTime end = now + span; now < end; now += 10ms) {
      while (!dials_.empty() && dials_.begin()->first <= now)
        answer(dials_.extract(dials_.begin()).mapped());
      if (wake_ > now) continue;
      wake_ = never;
      life.tick(now);
    }
  }
  bool called_by_production(const std::string& callee, const std::string& seed_list) {
    return life.caller_offers({.cluster = production,
                               .peer = {.id = Id::hash_of("caller")},
                               .callee = callee,
                               .seed_list = seed_list},
                              now);
  }
  void lose(const std::string& seed) {
    ring.erase(peer_at(seed));
    life.peer_lost(peer_at(seed), now);
  }
  bool is_ready() const {
    return life.phase() == LifeCycle::Phase::active && life.obstacle().empty();
  }

  LifeCycle life;
  Uuid cluster;
  MonoTime now = MonoTime() + 1h;
  std::map<std::string, Answer> hosts;
  std::set<PeerRef> ring;
  bool joins_succeed = true;
  Duration distance{};
  double peers = 2;
  int dials = 0;
  int meetings = 0;
  bool founded = false;
  boost::system::error_code failure;

 private:
  static PeerRef peer_at(const std::string& seed) {
    return PeerRef(static_cast<unsigned char>(seed[0]));
  }
  void answer(const std::string& seed) {
    const Answer host = hosts[seed];
    if (host.error == errc::not_active) return life.seed_joining(seed, {{Id::hash_of(seed)}}, now);
    if (host.cluster.is_nil()) return life.seed_failed(seed, host.error, "", now);
    if (host.cluster == cluster || life.seed_offers(seed, host.cluster, now)) {
      life.linked(peer_at(seed), true, now);
      life.seed_answered(seed, peer_at(seed), now);
    } else if (!cluster.is_nil()) {
      life.seed_failed(seed, errc::wrong_cluster, "", now);
    }
  }

  void wake_at(MonoTime deadline) override { wake_ = deadline; }
  void dial_seed(const std::string& seed) override {
    ++dials;
    dials_.emplace(now + hosts[seed].delay, seed);
  }
  void found_cluster() override {
    founded = true;
    cluster = staging;
    life.activated(now);
  }
  void adopt_cluster(const Uuid& chosen) override { cluster = chosen; }
  void resume_alone() override { life.activated(now); }
  void join_by(PeerRef contact) override {
    ++meetings;
    if (!joins_succeed) return;
    ring.insert(contact);
    if (life.phase() == LifeCycle::Phase::joining) life.activated(now);
  }
  void announce(wire::Candidates) override {}
  void give_up(boost::system::error_code error, const std::string&) override { failure = error; }
  void info(const std::string&) override {}
  void warn(const std::string&) override {}
  Duration join_delay(PeerRef) const override { return distance; }
  bool has_found_ring() const override { return false; }
  bool smaller_id_than(PeerRef) const override { return true; }
  bool shares_ring_with(PeerRef peer) const override { return ring.contains(peer); }
  bool alone() const override { return ring.empty(); }
  double ring_size() const override { return peers; }

  MonoTime wake_ = never;
  std::multimap<MonoTime, std::string> dials_;
};

TEST(LifeCycle, MeetsItsSeedAgainNowAndThenUnlessTheRingIsLarge) {
  ScriptedMember node({"n", {"a"}});
  node.hosts["a"] = {staging};
  node.run(20s);
  EXPECT_EQ(node.dials, 1);
  node.hosts["a"] = {};
  node.run(80s);
  EXPECT_GT(node.dials, 1);
  node.hosts["a"] = {staging};
  node.meetings = 0;
  node.run(80s);
  EXPECT_GT(node.meetings, 0);
  node.peers = 1e15;
  node.dials = 0;
  node.run(10min);
  EXPECT_EQ(node.dials, 0);
  node.lose("a");
  node.run(2s);
  EXPECT_EQ(node.ring.size(), 1U);
}

TEST(LifeCycle, ANewMemberWaitsForASeedThatHasBecomeSlowButNotForOneThatIsDown) {
  for (const errc error : {errc::timed_out, errc::unreachable}) {
    ScriptedMember node({"n", {"a", "b"}});
    node.joins_succeed = false;
    node.hosts["b"] = ScriptedMember::candidate();
    node.run(100ms);
    node.hosts["a"] = {staging};
    node.hosts["b"] = {.error = error, .delay = 3s};
    node.run(25s);
    EXPECT_EQ(node.life.phase() == LifeCycle::Phase::joining, error == errc::timed_out);
    node.run(10s);
    EXPECT_EQ(node.life.phase(), LifeCycle::Phase::active);
  }
}

TEST(LifeCycle, DoesNotResumeAloneWhileItJoinsThroughADistantSeed) {
  ScriptedMember node({.name = "n", .seeds = {"a"}, .has_cluster = true});
  node.hosts["a"] = {staging};
  node.joins_succeed = false;
  node.distance = 1min;
  node.run(1min);
  EXPECT_FALSE(node.is_ready());
  node.run(10s);
  EXPECT_TRUE(node.is_ready());
}

TEST(LifeCycle, AcceptsAFormerNeighborOnlyIfItHasTheSameSeeds) {
  for (const auto& seed : {ScriptedMember::Answer(), ScriptedMember::self()}) {
    ScriptedMember node({"n", {"a"}});
    node.hosts["a"] = seed;
    node.run(5s);
    EXPECT_FALSE(node.called_by_production("n", "other seeds"));
    EXPECT_FALSE(node.called_by_production("", node.life.seed_list()));
    EXPECT_TRUE(node.called_by_production("n", node.life.seed_list()));
  }
}

TEST(LifeCycle, FollowsTheFounderThatItHelpedToElect) {
  ScriptedMember node({"n", {"a"}});
  node.run(1s);
  for (const bool ready : {false, true}) {
    node.life.caller_joining({{Id::hash_of("caller"), 0, ready}}, node.now);
    EXPECT_EQ(node.called_by_production("", "other seeds"), ready);
  }
}

TEST(LifeCycle, AFounderGivesWayOnlyWithoutDataAndLinks) {
  for (const auto& [has_data, had_link] : {std::pair(false, false), {true, false}, {false, true}}) {
    ScriptedMember node({.name = "n", .has_data = has_data});
    node.run(1s);
    if (had_link) node.life.linked(PeerRef(1), false, node.now);
    EXPECT_EQ(node.called_by_production("n", ""), !has_data && !had_link);
  }
}

TEST(LifeCycle, GivesUpOnlyIfNoAddressOfItsSeedCanHelp) {
  for (const auto& other :
       {ScriptedMember::Answer(), ScriptedMember::self(), ScriptedMember::candidate()}) {
    ScriptedMember node({.name = "n", .seeds = {"name"}, .may_found = true});
    node.life.seed_resolved("name", {"a", "b"}, node.now);
    node.hosts = {{"a", ScriptedMember::other_name()}, {"b", other}};
    node.run(20s);
    EXPECT_EQ(node.failure == errc::wrong_cluster, other.error == errc::timed_out);
    EXPECT_FALSE(node.founded);
  }
}

TEST(LifeCycle, GivesUpIfItsSeedHasAnotherVersion) {
  ScriptedMember node({.name = "n", .seeds = {"a"}, .may_found = true});
  node.hosts = {{"a", ScriptedMember::other_version()}};
  node.run(20s);
  EXPECT_EQ(node.failure, errc::version);
  EXPECT_FALSE(node.founded);
}

TEST(LifeCycle, AMajorityOfSeedsFoundsNoClusterWhileOneHasAnotherVersion) {
  ScriptedMember node({.name = "n", .seeds = {"a", "b", "n"}});
  node.hosts = {{"a", ScriptedMember::other_version()},
                {"b", ScriptedMember::candidate()},
                {"n", ScriptedMember::self()}};
  node.run(60s);
  EXPECT_FALSE(node.founded);
  node.hosts["a"] = ScriptedMember::candidate();
  node.run(60s);
  EXPECT_TRUE(node.founded);
}

TEST(LifeCycle, AMemberDoesNotResumeAloneWhileAKnownPeerHasAnotherVersion) {
  ScriptedMember node({.name = "n", .has_cluster = true});
  node.life.remember({"a", "b"});
  node.hosts = {{"a", ScriptedMember::other_version()}};
  node.run(60s);
  EXPECT_FALSE(node.is_ready());
  node.hosts["a"] = {};
  node.run(60s);
  EXPECT_TRUE(node.is_ready());
}

TEST(LifeCycle, IsNotReadyWhileItIsAloneAndRefused) {
  ScriptedMember node({.name = "n", .seeds = {"a", "b", "n"}, .has_cluster = true});
  node.hosts = {{"a", ScriptedMember::wrong_ca()}, {"n", ScriptedMember::self()}};
  for (int step = 0; step < 1000; ++step) {
    node.run(10ms);
    ASSERT_FALSE(node.is_ready());
  }
  node.hosts["b"] = {staging};
  node.run(5s);
  EXPECT_TRUE(node.is_ready());
  node.hosts["b"] = {};
  node.lose("b");
  node.run(5s);
  EXPECT_TRUE(node.is_ready());
  node.hosts["b"] = ScriptedMember::wrong_ca();
  node.run(5s);
  EXPECT_FALSE(node.is_ready());
}

TEST(LifeCycle, AwaitsAMajorityOfTheSeedsOnlyAtTheStart) {
  ScriptedMember node({.name = "n", .seeds = {"a", "b", "c", "n"}, .has_cluster = true});
  node.life.remember({"x"});
  node.hosts = {{"a", {staging}}, {"x", {staging}}, {"n", ScriptedMember::self()}};
  node.run(5s);
  EXPECT_FALSE(node.life.await_majority(node.now));
  node.hosts["b"] = {staging};
  node.joins_succeed = false;
  node.run(5s);
  EXPECT_FALSE(node.life.await_majority(node.now));
  node.joins_succeed = true;
  node.run(3s);
  node.lose("a");
  node.lose("b");
  EXPECT_TRUE(node.life.await_majority(node.now));
}

TEST(LifeCycle, CountsASeedThatIsANeighborWithoutDiallingIt) {
  ScriptedMember node({"n", {"a", "b", "c"}});
  node.hosts["a"] = {staging};
  node.run(5s);
  node.dials = 0;
  EXPECT_FALSE(node.life.has_met_seed_majority({"a", "x"}));
  node.run(10s);
  EXPECT_EQ(node.dials, 0);
  EXPECT_TRUE(node.life.has_met_seed_majority({"b"}));
  EXPECT_TRUE(node.life.has_met_seed_majority({}));
}

TEST(LifeCycle, WaitsWhileItsSeedsDisagreeWhateverTheOrderOfEvents) {
  for (std::uint64_t seed = 0; seed < 500; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ScriptedMember node({.name = "n", .seeds = {"name"}, .may_found = random.chance(0.5)}, seed);
    const std::vector<ScriptedMember::Answer> kinds{{staging},
                                                    {production},
                                                    {},
                                                    ScriptedMember::self(),
                                                    ScriptedMember::wrong_ca(),
                                                    ScriptedMember::other_name(),
                                                    ScriptedMember::candidate()};
    std::vector<std::string> record;
    bool is_stale = false;
    for (auto index = 1 + random.below(8); index-- > 0;) {
      auto& host = node.hosts[record.emplace_back(1, static_cast<char>('a' + index))];
      host = kinds[index == 0 ? 0 : random.below(kinds.size())];
      host.delay = 1ms * (1 + static_cast<int>(random.below(host.cluster.is_nil() ? 3000 : 900)));
      is_stale |= host.cluster == production;
    }
    node.life.seed_resolved("name", record, node.now);
    for (int step = 0; step < 20; ++step) {
      ASSERT_FALSE(node.called_by_production(random.chance(0.5) ? "n" : "", "other seeds"));
      node.run(1ms * (200 + static_cast<int>(random.below(1000))));
    }
    ASSERT_EQ(node.cluster.is_nil(), is_stale);
    ASSERT_EQ(node.is_ready(), !is_stale);
    std::erase_if(record, [&](const std::string& address) {
      return node.hosts[address].cluster == production;
    });
    node.life.seed_resolved("name", record, node.now);
    node.run(5s);
    ASSERT_TRUE(node.is_ready() && node.cluster == staging && !node.ring.empty());
    ASSERT_FALSE(node.founded || node.failure);
  }
}

}  // namespace
}  // namespace canopy::node
