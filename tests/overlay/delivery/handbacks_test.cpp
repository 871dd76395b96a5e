// Work that is handed back, and the keys of members with identities, on a ring in virtual time.
#include <gtest/gtest.h>

#include "overlay/delivery/counter_lookup.hpp"
#include "overlay/delivery/table_peer.hpp"
#include "overlay/interest/member_rank.hpp"

namespace canopy::delivery {
namespace {

using namespace std::chrono_literals;

const wire::GroupName shared_jobs{"jobs", "ann"};

struct CountingWorker final : channel::Receiver::Member {
  channel::Receiver::Room room() override { return {.messages = free, .gone = gone}; }
  void add(const channel::Receiver::Share& share) override {
    free -= share.batch.count;
    keys.insert(share.keys.begin(), share.keys.end());
  }
  bool commit() override { return true; }

  std::uint64_t id = 0;
  std::uint32_t free = UINT32_MAX;
  bool gone = false;
  std::multiset<std::uint64_t> keys;
};

class SharedWork : public testing::Test {
 protected:
  static constexpr std::size_t job_bytes = 1000;
  static constexpr std::size_t jobs_max = 400;  // that a peer holds

  SharedWork() {
    net.config.scribe.pending_bytes_max = jobs_max * job_bytes / 4;
    net.build(4);
    for (scribe::test::Box* box : net.live()) peers.emplace_back(*box);
    net.run_for(6s);  // Peers that start together take seconds to find that nobody has a table.
  }

  CountingWorker& join(std::size_t at, const std::string& identity) {
    CountingWorker& worker = workers.emplace_back();
    interest::Filter filter{.name = shared_jobs, .literal = true, .queue = "w"};
    filter.identity = interest::hash_identity(filter, identity);
    bool joined = false;
    worker.id = peers[at].peer.add_filter(filter, &worker, [&] { joined = true; });
    EXPECT_TRUE(net.run_until([&] { return joined; }, 10s));
    return worker;
  }

  // The keys are the numbers from 1.
  void hand_back(std::size_t at, std::size_t count, const std::string& queue = "w",
                 std::uint64_t keepable = 0) {
    const std::string content(job_bytes - wire::named_prefix_size - shared_jobs.name.size(), 'x');
    std::vector<wire::Batch> batches;
    for (wire::BatchWriter writer; batches.size() < count; batches.push_back(writer.finish()))
      wire::NamedEntry{batches.size() + 1, shared_jobs.name, content}.append_to(writer);
    peers[at].peer.handbacks().add({shared_jobs, queue}, std::move(batches), keepable,
                                   [this](const Handbacks::Outcome& told) { outcome = told; });
    net.run_for(5s);
  }

  void depart(std::size_t at) {
    bool done = false;
    peers[at].peer.handbacks().depart(3s, [&] { done = true; });
    EXPECT_TRUE(net.run_until([&] { return done; }, 3001ms));
  }

  std::uint64_t discarded() const {
    std::uint64_t sum = 0;
    for (const TablePeer& each : peers) sum += counter_of(each.peer, "work.discarded");
    return sum;
  }

  scribe::test::MiniNet net{1};
  std::deque<CountingWorker> workers;
  std::deque<TablePeer> peers;
  Handbacks::Outcome outcome;
};

TEST_F(SharedWork, WhatExceedsThePeersLimitIsCounted) {
  CountingWorker& worker = join(1, "x");
  for (const std::size_t count : {jobs_max - 1, jobs_max + 1, 10 * jobs_max}) {
    const std::uint64_t before = discarded();
    worker.keys.clear();
    hand_back(0, count);
    EXPECT_EQ(worker.keys.size(), std::min(count, jobs_max));
    EXPECT_EQ(outcome.discarded, count - worker.keys.size());
    EXPECT_EQ(discarded() - before, outcome.discarded);
  }
}

TEST_F(SharedWork, TheLastMemberKeepsWhatItCan) {
  hand_back(0, 100, "w", 30);
  EXPECT_TRUE(outcome.kept);
  EXPECT_EQ(outcome.discarded, 70U);
}

TEST_F(SharedWork, WaitingWorkOutlivesOnePeerAfterAnother) {
  CountingWorker& worker = join(3, "x");
  worker.free = 7;
  scribe::test::Box& taker = peers[3].box;
  ASSERT_FALSE(net.join(taker.ref, shared_jobs));
  taker.willing = false;
  hand_back(0, 100);
  hand_back(0, 100, "");
  for (std::size_t at = 0; at < 3; ++at) depart(at);
  net.run_for(1min);
  worker.free = 1000;
  taker.willing = true;
  net.run_for(10s);
  EXPECT_EQ(worker.keys.size(), 100U);
  EXPECT_EQ(std::set(worker.keys.begin(), worker.keys.end()).size(), 100U);
  EXPECT_EQ(taker.anycasts.size(), 100U);
  EXPECT_EQ(discarded(), 0U);
}

TEST_F(SharedWork, ADepartureWaitsForASlowLink) {
  for (const std::size_t at : {0U, 2U}) {
    CountingWorker& worker = at == 0 ? join(1, "x") : workers.front();
    worker.keys.clear();
    worker.free = at == 0 ? jobs_max : 0;  // without room, the jobs go to a neighbour
    MonoTime busy_until = net.now();
    net.lag = [&](PeerRef from, PeerRef, const wire::Message& message) -> Duration {
      const auto* data = get_if<wire::InterestData>(&message);
      if (!data || from != peers[at].box.ref) return 0s;
      busy_until = std::max(busy_until, net.now()) + 40us * static_cast<int>(data->body.size());
      return busy_until - net.now();
    };
    hand_back(at, jobs_max);
    bool done = false;
    peers[at].peer.handbacks().depart(3s, [&] { done = true; });
    ASSERT_TRUE(net.run_until([&] { return done; }, 60s));
    net.lag = nullptr;
    worker.free = UINT32_MAX;
    net.run_for(10s);
    EXPECT_EQ(worker.keys.size(), jobs_max);
    EXPECT_EQ(discarded(), 0U);
  }
}

TEST_F(SharedWork, ANeighbourCountsWhatADepartingPeerHasLost) {
  hand_back(0, 100);
  depart(0);
  net.run_for(1s);
  EXPECT_EQ(discarded() - counter_of(peers[0].peer, "work.discarded"), 100U);
}

TEST_F(SharedWork, TheLastWorkerLearnsOfAllAnycastsThatNobodyTakes) {
  ASSERT_FALSE(net.create(peers[0].box.ref, shared_jobs));
  net.lag = [](PeerRef, PeerRef, const wire::Message&) { return 50ms; };
  for (std::size_t at = 0; at < 2; ++at) {
    hand_back(at, jobs_max, "");
    EXPECT_EQ(outcome.discarded, jobs_max);
  }
}

TEST_F(SharedWork, NoticesBetweenDaemonsAreNoWork) {
  const wire::GroupName mailbox{"nats.b", "$canopy-daemon"};
  peers[1].peer.add_filter({.name = mailbox, .literal = true}, &workers.emplace_back(), [] {});
  net.run_for(1s);
  net.hang(peers[1].box.ref);
  peers[0].peer.publish(mailbox, 1, wire::AckMode::none, Buffer::copy_of("x"), [](const auto&) {},
                        {});
  net.run_for(10s);
  net.wake_up(peers[1].box.ref);
  net.run_for(10s);
  EXPECT_EQ(counter_of(peers[0].peer, "work.unassigned") +
                counter_of(peers[1].peer, "pattern.missed_reports"),
            0U);
}

TEST_F(SharedWork, ADepartureEndsInTimeIfNoNeighbourAnswers) {
  join(1, "x").free = 0;
  hand_back(0, 100);
  for (std::size_t at = 1; at < 4; ++at) net.hang(peers[at].box.ref);
  depart(0);
  EXPECT_EQ(discarded(), 100U);
}

TEST_F(SharedWork, AQueueGroupThatMissesASuccessfulPublishIsCounted) {
  join(1, "x");
  net.hang(peers[1].box.ref);
  for (const wire::AckMode ack : {wire::AckMode::none, wire::AckMode::root})
    peers[0].peer.publish(
        shared_jobs, 1, ack, Buffer::copy_of("job"),
        [ack](const auto& result) { EXPECT_EQ(result.error.failed(), ack == wire::AckMode::root); },
        {});
  net.run_for(20s);
  EXPECT_EQ(counter_of(peers[0].peer, "work.unassigned"), 1U);
}

TEST_F(SharedWork, AMemberThatReturnsAtOnceGetsItsKeys) {
  join(2, "y");
  CountingWorker* worker = &join(1, "x");
  hand_back(0, 100);
  const auto keys = worker->keys;
  ASSERT_GT(keys.size(), 20U);
  for (const bool told_publisher : {false, true}) {
    worker->gone = told_publisher;
    hand_back(0, 100);
    peers[1].peer.remove_filter(worker->id);
    worker = &join(1, "x");
    hand_back(0, 100);
    EXPECT_EQ(worker->keys, keys);
  }
}

TEST_F(SharedWork, MembersWithOneIdentityDivideItsKeysAndPublishersAgree) {
  CountingWorker& other = join(0, "y");
  join(1, "x");
  hand_back(0, 300);
  const std::size_t others_keys = other.keys.size();
  join(1, "x");
  join(2, "x");
  for (CountingWorker& worker : workers) worker.keys.clear();
  hand_back(0, 300);
  hand_back(3, 300);
  EXPECT_EQ(other.keys.size(), 2 * others_keys);
  for (const CountingWorker& worker : workers) {
    EXPECT_GT(worker.keys.size(), 50U);
    for (const std::uint64_t key : worker.keys) EXPECT_EQ(worker.keys.count(key), 2U);
  }
}

TEST_F(SharedWork, AMemberThatReturnsBeforeItsConfirmationJoinsOnce) {
  // The first pass leaves a stale request. Its member covers the text, so the second leaves a
  // stale waiter.
  for (const char* identity : {"a", "b"}) {
    interest::Filter filter{.name = shared_jobs, .literal = true, .queue = "w"};
    filter.identity = interest::hash_identity(filter, identity);
    Parts& peer = peers[1].peer;
    int first = 0;
    int second = 0;
    const std::uint64_t id = peer.add_filter(filter, &workers.emplace_back(), [&] { ++first; });
    peer.tick();
    peer.remove_filter(id);
    ASSERT_NE(peer.add_filter(filter, &workers.emplace_back(), [&] { ++second; }), id);
    net.run_for(5s);
    EXPECT_EQ(first, 0);
    EXPECT_EQ(second, 1);
  }
}

}  // namespace
}  // namespace canopy::delivery
