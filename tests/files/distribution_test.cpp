// Senders and receivers together, in virtual time.
#include <list>

#include <gtest/gtest.h>

#include "files/commands/sender.hpp"
#include "files/commands/status_query.hpp"
#include "files/receiver.hpp"
#include "files/simulated_ring.hpp"
#include "support/seeds.hpp"

namespace canopy::files {
namespace {

using namespace std::chrono_literals;

struct Fleet : SimulatedRing {
  struct Host {
    std::shared_ptr<MemoryDestination> disk = std::make_shared<MemoryDestination>();
    std::optional<SimulatedProcess> process;
    FileTransfer latest;
    int gap_warnings = 0;
  };

  explicit Fleet(int receivers, std::uint64_t seed = 1) : SimulatedRing(seed) {
    for (int number = 0; number < receivers; ++number) start(number);
    run_for(100ms);
  }

  void start(int number, std::uint64_t count = 0, const std::string& name = {}) {
    Host& host = hosts[number];
    const auto note = [&host](const FileTransfer& transfer) {
      host.latest = transfer;
      host.gap_warnings += transfer.id.empty() ? 1 : 0;
    };
    if (!name.empty()) host.disk->label = std::to_string(number);
    SimulatedProcess& process =
        host.process.emplace(*this, name.empty() ? std::to_string(number) : name);
    process.job = std::make_unique<Receiver>(process, host.disk,
                                             ReceiveFilesOptions{"", count, 0, "", note, note});
  }
  SimulatedProcess& send(const FileSet& set, SendFilesOptions options = {}) {
    SimulatedProcess& process = senders.emplace_back(*this, "sender");
    source = std::make_shared<MemorySource>(set);
    process.job = std::make_unique<Sender>(process, Content{source}, std::move(options));
    return process;
  }
  FileTransfer finish(const SimulatedProcess& sender) {
    EXPECT_TRUE(run_until([&] { return sender.outcome.has_value(); }));
    return sender.result.at(0);
  }
  bool reach(std::uint64_t bytes) {
    return run_until([&] { return hosts[0].latest.done_bytes >= bytes; });
  }
  bool converge(const FileSet& set) {
    return run_until([&] {
      return std::ranges::all_of(hosts,
                                 [&](auto& each) { return each.second.disk->installed == set; });
    });
  }

  std::map<int, Host> hosts;
  std::list<SimulatedProcess> senders;
  std::shared_ptr<MemorySource> source;
  const FileSet large{{"data", noise(random, 400'000)}};
};

TEST(Distribution, ASendSucceedsOnlyOnceItsLastAnnouncementIsStored) {
  for (const Duration outage : {10s, 100s}) {
    Fleet fleet(1);
    const SimulatedProcess& sender = fleet.send(fleet.large);
    ASSERT_TRUE(fleet.reach(100'000));
    fleet.rootless_until = fleet.now + outage;
    const FileTransfer sent = fleet.finish(sender);
    const bool is_listed = Catalog().read(fleet.last["g"].view()).offers(0).succeeded();
    EXPECT_EQ(is_listed, outage == 10s);
    EXPECT_EQ(sent.state, is_listed ? TransferState::complete : TransferState::failed);
  }
}

TEST(Distribution, ASendEndsAsSoonAsEveryReceiverHasTheFiles) {
  Fleet fleet(1);
  fleet.one_way = 100us;
  const MonoTime began = fleet.now;
  EXPECT_EQ(fleet.finish(fleet.send({{"small", "text"}})).state, TransferState::complete);
  // The simulated disk takes 30 ms for each step.
  EXPECT_LE(fleet.now - began, 200ms);
}

TEST(Distribution, ASendWaitsForEachReceiverOfOneHost) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Fleet fleet(0, seed);
    fleet.one_way = 200ms;
    for (int number = 0; number < 6; ++number) fleet.start(number, 0, "shared");
    fleet.run_for(2s);
    const FileSet files{{"small", "text"}};
    EXPECT_EQ(fleet.finish(fleet.send(files)).receivers.size(), 6U) << seed;
    for (const auto& [number, host] : fleet.hosts) EXPECT_EQ(host.disk->installed, files) << seed;
  }
}

TEST(Distribution, ASendWaitsForLateReceiversIfCountingThemFails) {
  Fleet fleet(1);
  fleet.request_time_max = 0s;
  const FileSet files{{"small", "text"}};
  const SimulatedProcess& sender = fleet.send(files);
  fleet.run_for(100ms);
  fleet.request_time_max = Duration::max();
  fleet.run_for(700ms);
  EXPECT_EQ(fleet.hosts[0].latest.done_bytes, 0U);
  fleet.start(1);
  const FileTransfer sent = fleet.finish(sender);
  EXPECT_EQ(sent.receivers.size(), 2U);
  ASSERT_EQ(sent.warnings.size(), 1U);
  EXPECT_TRUE(sent.warnings[0].contains("further receivers"));
  EXPECT_EQ(fleet.hosts[1].disk->installed, files);
}

TEST(Distribution, AllReceiversShareOneCopy) {
  Fleet fleet(100);
  fleet.one_way = 100ms;
  const FileSet set{{"a", noise(fleet.random, 20'000)}, {"empty", ""}};
  const FileTransfer sent = fleet.finish(fleet.send(set));
  EXPECT_EQ(sent.state, TransferState::complete);
  EXPECT_EQ(sent.receivers.size(), 100U);
  EXPECT_EQ(sent.moved_bytes, 20'000U);
  EXPECT_TRUE(fleet.converge(set));
  EXPECT_EQ(fleet.finish(fleet.send(set)).moved_bytes, 0U);
}

TEST(Distribution, ReceiversInAnOverloadedRingStayWithTheStream) {
  Fleet fleet(100);
  const auto& sender = fleet.send(fleet.large);
  ASSERT_TRUE(fleet.reach(1));
  fleet.one_way = 2s;
  fleet.request_time_max = 5s;
  fleet.backlog = 7s;
  const FileTransfer sent = fleet.finish(sender);
  EXPECT_EQ(sent.state, TransferState::complete);
  EXPECT_EQ(sent.moved_bytes, 400'000U);
  EXPECT_TRUE(fleet.converge(fleet.large));
}

TEST(Distribution, FailedTransfersDoNotDisplaceADeliveredOne) {
  Fleet fleet(1);
  const FileSet good{{"good", "x"}};
  fleet.finish(fleet.send(good));
  for (int number = 0; number < 34; ++number) {
    const auto& sender = fleet.send({{std::to_string(number), "y"}});
    fleet.source->changed = true;
    EXPECT_EQ(fleet.finish(sender).state, TransferState::failed);
  }
  fleet.start(1);
  EXPECT_TRUE(fleet.converge(good));
}

TEST(Distribution, AKilledReceiverFetchesOnlyTheRest) {
  Fleet fleet(3);
  const auto& sender = fleet.send(fleet.large);
  ASSERT_TRUE(fleet.reach(320'000));
  fleet.hosts[0].process.reset();
  fleet.run_for(8s);
  fleet.start(0);
  EXPECT_EQ(fleet.finish(sender).state, TransferState::complete);
  EXPECT_LE(fleet.hosts[0].latest.moved_bytes, 80'000U);
}

TEST(Distribution, AReceiverThatStaysAwayIsNamed) {
  Fleet fleet(2);
  const auto& sender = fleet.send(fleet.large);
  ASSERT_TRUE(fleet.reach(1));
  fleet.hosts[0].process.reset();
  const FileTransfer sent = fleet.finish(sender);
  EXPECT_EQ(sender.outcome->code, errc::unconfirmed);
  EXPECT_EQ(sent.receivers.at(0).state, TransferState::failed);
  EXPECT_EQ(sent.receivers.at(1).state, TransferState::complete);
}

TEST(Distribution, AHostThatIsNotCurrentIsNamedEvenIfItRestartsAsTheTransferEnds) {
  Fleet fleet(2);
  fleet.hosts[0].disk->difference = "'data' differs";
  const auto& sender = fleet.send({{"data", "x"}});
  fleet.run_until([&] { return !sender.job || !sender.job->transfers().at(0).problem.empty(); });
  ASSERT_TRUE(sender.job);
  fleet.loss = 1;  // The sender goes on repeating its last announcement.
  fleet.start(0);
  const FileTransfer sent = fleet.finish(sender);
  EXPECT_EQ(sent.problem, "1 of 2 receivers are not current");
  EXPECT_EQ(sent.warnings, std::vector<std::string>{"0 is not current: 'data' differs"});
}

TEST(Distribution, ManyLateReceiversShareASecondRound) {
  Fleet fleet(0);
  const auto& sender = fleet.send(fleet.large);
  fleet.run_for(1min);
  fleet.one_way = 100ms;
  fleet.start(0, 1);
  ASSERT_TRUE(fleet.reach(300'000));
  for (int number = 1; number <= 10; ++number) fleet.start(number, 1);
  EXPECT_LT(fleet.finish(sender).moved_bytes, 4 * 400'000U);
  EXPECT_TRUE(fleet.converge(fleet.large));
}

TEST(Distribution, AKilledSenderLeavesTheEarlierVersionAndItsSuccessorResumes) {
  Fleet fleet(2);
  const FileSet earlier{{"data", "earlier"}};
  fleet.finish(fleet.send(earlier));
  fleet.send(fleet.large);
  ASSERT_TRUE(fleet.reach(300'000));
  fleet.senders.clear();
  fleet.start(2);
  fleet.run_for(1min);
  EXPECT_EQ(fleet.hosts[0].latest.state, TransferState::failed);
  EXPECT_TRUE(fleet.converge(earlier));
  fleet.hosts.erase(2);
  EXPECT_LE(fleet.finish(fleet.send(fleet.large)).moved_bytes, 100'000U);
  EXPECT_TRUE(fleet.converge(fleet.large));
}

TEST(Distribution, NothingIsInstalledUnlessTheSenderConfirmsItsFiles) {
  Fleet fleet(2);
  const auto& sender = fleet.send({{"data", "x"}});
  fleet.source->changed = true;
  EXPECT_EQ(fleet.finish(sender).problem, "changed");
  fleet.run_for(1min);
  EXPECT_EQ(fleet.hosts[0].latest.problem, "the sender has stopped: changed");
  EXPECT_TRUE(fleet.hosts[0].disk->installed.empty());
}

TEST(Distribution, TheLaterSenderWinsAlthoughItsClockIsBehind) {
  Fleet fleet(2);
  const auto& first = fleet.send(fleet.large);
  ASSERT_TRUE(fleet.reach(1));
  fleet.send({{"data", "later"}}).skew = -30min;
  EXPECT_EQ(fleet.finish(first).state, TransferState::failed);
  EXPECT_TRUE(fleet.converge({{"data", "later"}}));
}

// An announcement has 4 KiB here.
TEST(Distribution, AFullListNamesWhatItDropsAndWarnsOnlyTheReceiversThatMissIt) {
  Fleet fleet(3);
  std::vector<std::string> warnings;
  for (int i = 0; i < 35; ++i) {
    if (i == 1) fleet.hosts[1].process.reset();
    if (i == 33) fleet.hosts[2].process.reset();
    for (auto& each : fleet.finish(fleet.send({{std::to_string(i), "x"}})).warnings)
      warnings.push_back(each);
  }
  for (std::size_t i = 0; i < warnings.size(); ++i)
    EXPECT_NE(warnings[i].find("no longer get '" + std::to_string(i) + "'"), std::string::npos);
  for (const int number : {1, 2, 3}) fleet.start(number);
  fleet.run_for(40s);
  EXPECT_EQ(fleet.hosts[3].disk->installed.size(), 35 - warnings.size());
  EXPECT_EQ(fleet.hosts[0].disk->stored.size(), 35 - warnings.size());
  fleet.finish(fleet.send({{"last", "x"}}));
  for (const auto& [number, host] : fleet.hosts) {
    EXPECT_EQ(host.gap_warnings, number % 2) << number;
    EXPECT_EQ(host.disk->installed.size() == 36, number % 2 == 0) << number;
  }
}

TEST(Distribution, ANewHostIsNotCurrentBeforeAShortenedListIsRestored) {
  for (std::uint64_t seed = 1; seed <= seeds_or(10); ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet(1, seed);
    const FileSet all{{"a", "1"}, {"b", "2"}};
    for (const auto& file : all) fleet.finish(fleet.send({file}));

    Announcement shortened = Catalog().read(fleet.last["g"].view());
    shortened.set_dropped_order(shortened.offers(1).order());
    shortened.mutable_offers()->RemoveLast();
    fleet.last["g"] = Buffer::copy_of("canopy-files 1\n" + shortened.SerializeAsString());
    for (const Interest& member : fleet.members_of("g"))
      member.on_message(fleet.last["g"], nullptr);

    const auto disk = std::make_shared<MemoryDestination>();
    ReceiveFilesOptions options;
    options.until_current = true;
    SimulatedProcess late(fleet, "late");
    late.job = std::make_unique<Receiver>(late, disk, options);
    ASSERT_TRUE(fleet.run_until([&] { return late.outcome.has_value(); }));
    EXPECT_FALSE(*late.outcome);
    EXPECT_EQ(disk->installed, all);
  }
}

TEST(Distribution, AnInterruptedSenderSaysWhetherHostsWillSwitch) {
  std::set<bool> outcomes;
  for (Duration time = 0ms; time < 20s; time += 40ms) {
    Fleet fleet(2);
    fleet.one_way = 50ms;
    fleet.finish(fleet.send({{"data", "old"}}));
    fleet.loss = 0.3;
    const std::string data = noise(fleet.random, 30'000);
    const auto& sender = fleet.send({{"data", data}});
    fleet.run_for(time);
    if (sender.outcome) break;
    sender.job->stop({errc::cancelled, "interrupted"});
    const bool stands = fleet.finish(sender).problem != "interrupted";
    outcomes.insert(stands);
    fleet.start(2);
    fleet.run_for(30s);
    EXPECT_TRUE(fleet.converge({{"data", stands ? data : "old"}})) << time.count();
  }
  EXPECT_EQ(outcomes.size(), 2U);
}

TEST(Distribution, StatusNamesAHostThatHasNotHeardOfTheNewestTransfer) {
  Fleet fleet(1);
  fleet.finish(fleet.send({{"a", "x"}}));
  Inventory nothing;
  nothing.set_host("deaf");
  const auto reply = [&](const Buffer&, const Respond& respond) {
    respond(Buffer::copy_of(nothing.SerializeAsString()));
    return true;
  };
  SimulatedProcess asking(fleet, "asking");
  fleet.members[0] = {status_group(asking.here), reply, 1};
  asking.job = std::make_unique<StatusQuery>(asking);
  const FileTransfer newest = fleet.finish(asking);
  EXPECT_EQ(newest.state, TransferState::waiting);
  ASSERT_EQ(newest.receivers.size(), 2U);
  EXPECT_EQ(newest.receivers[1].host, "deaf");
}

TEST(Distribution, AllHostsEndWithTheNewestFilesDespiteLossesAndRestarts) {
  for (std::uint64_t seed = 1; seed <= seeds_or(300); ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet(3, seed);
    Random& random = fleet.random;
    fleet.loss = 0.15 * random.unit();
    fleet.one_way = Duration(1000 + random.below(150'000));
    FileSet newest;
    for (int step = 0; step < 3; ++step) {
      std::array<FileSet, 2> sets;
      for (const char* name : {"a", "b", "c", "d"})
        if (random.chance(0.7))
          sets.at(random.below(2))[name] = newest[name] = noise(random, random.below(60'000));
      fleet.senders.clear();
      for (const FileSet& set : sets)
        if (!set.empty()) fleet.send(set);
      for (int restart = 0; restart < 3; ++restart) {
        fleet.run_for(Duration(random.below(1'500'000)));
        fleet.start(static_cast<int>(random.below(5)));
      }
      for (const SimulatedProcess& sender : fleet.senders)
        ASSERT_EQ(fleet.finish(sender).problem, "");
    }
    fleet.start(9);
    ASSERT_TRUE(fleet.converge(newest));
  }
}

}  // namespace
}  // namespace canopy::files
