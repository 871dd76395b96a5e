#include "node/bootstrap/election.hpp"

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

using namespace std::chrono_literals;
using SeedLists = std::vector<std::vector<std::string>>;  // a peer's address is its index

// Peers that start at random times and poll their seeds with random delays.
class ElectionModel {
 public:
  ElectionModel(const SeedLists& lists, std::uint64_t seed) : random_(seed) {
    const std::uint64_t spread_ms = std::uint64_t{1} << random_.below(14);
    for (const auto& list : lists) {
      const Id id = Id::hash_of(std::to_string(random_.next()));
      voters_.push_back({id, Seeds(list, {}, random_.fork()), Election(id),
                         now_ + std::chrono::milliseconds(random_.below(spread_ms))});
    }
  }

  int count_founders() {
    for (const MonoTime end = now_ + 20s; now_ < end; now_ += Election::update_interval)
      for (Voter& voter : voters_)
        if (voter.start <= now_ && !voter.member && random_.chance(0.7)) step(voter);
    return founders_;
  }

 private:
  struct Voter {
    Id id;
    Seeds seeds;
    Election election;
    MonoTime start;
    bool member = false;
  };

  void step(Voter& voter) {
    if (voter.election.update(voter.seeds.survey(), false, now_)) {
      ++founders_;
      voter.member = true;
      return;
    }
    if (voter.election.involved(now_)) voter.seeds.hurry(now_ + Election::update_interval);
    for (const std::string& address : voter.seeds.due(now_)) dial(voter, address);
  }

  void dial(Voter& voter, const std::string& address) {
    const std::size_t index = std::stoul(address);
    if (index >= voters_.size() || now_ < voters_[index].start) {
      voter.seeds.failed(address, now_);
    } else if (Voter& seed = voters_[index]; &seed == &voter) {
      voter.seeds.is_self(address);
    } else if (seed.member) {
      voter.member = true;
    } else {
      seed.election.caller_announced(voter.election.announcement(now_), now_);
      voter.seeds.joining(address, seed.id, now_);
      voter.election.seed_announced(seed.election.announcement(now_), now_);
    }
  }

  Random random_;
  MonoTime now_{1h};
  std::vector<Voter> voters_;
  int founders_ = 0;
};

void expect_founders(const SeedLists& lists, int count) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed)
    ASSERT_EQ(ElectionModel(lists, seed).count_founders(), count)
        << "seed " << seed << ", " << ::testing::PrintToString(lists);
}

TEST(ElectionTest, HasOneWinnerInAnyStartOrder) {
  expect_founders(SeedLists(9, {"0", "1", "2"}), 1);
  expect_founders(SeedLists(5, {"0", "1", "2", "3", "4"}), 1);
  expect_founders(SeedLists(2, {"0", "1", "99"}), 1);
  expect_founders(SeedLists(3, {"0"}), 1);
  expect_founders({{"1"}, {"2"}, {"3"}, {"4"}, {"5"}, {"0"}}, 1);
  expect_founders({{"1", "2", "3"}, {"0", "2", "3"}, {"0", "1", "3"}, {"0", "1", "2"}}, 1);
}

TEST(ElectionTest, HasNoWinnerWithoutAMajorityOfTheSeeds) {
  expect_founders(SeedLists(4, {"0", "98", "99"}), 0);
  expect_founders(SeedLists(2, {"0", "1", "98", "99"}), 0);
  expect_founders(SeedLists(2, {"0", "1", "01", "98", "99"}), 0);  // two addresses of one peer
  expect_founders({{"1"}, {"2"}, {"3"}, {"99"}}, 0);
}

TEST(ElectionTest, CountsTheCurrentAddressesOfASingleName) {
  Seeds seeds({"all:1"}, {}, Random(1));
  seeds.resolved("all:1", {"10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1", "[fd00::1]:1"});
  seeds.is_self("10.0.0.1:1");
  EXPECT_EQ(seeds.survey().missing, 2U);
  seeds.resolved("all:1", {"10.0.0.1:1", "10.0.0.4:1"});
  EXPECT_EQ(seeds.survey().missing, 1U);
  EXPECT_EQ(seeds.due(MonoTime(1h)), std::vector<std::string>{"10.0.0.4:1"});
}

TEST(ElectionTest, TheDerivedUuidIgnoresOrderAndRepetition) {
  const Uuid uuid = derive_cluster_uuid("c", {"a:1", "b:1"});
  EXPECT_EQ(uuid, derive_cluster_uuid("c", {"b:1", "a:1", "b:1"}));
  EXPECT_NE(uuid, derive_cluster_uuid("d", {"a:1", "b:1"}));
  EXPECT_NE(uuid, derive_cluster_uuid("c", {"a:1", "b:2"}));
}

}  // namespace
}  // namespace canopy::node
