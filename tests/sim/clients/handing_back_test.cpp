// Where the jobs of a client's worker go when the worker, its client or its daemon ends.
#include "sim/clients/client_fixture.hpp"

namespace canopy::sim {
namespace {

class HandingBack : public ClientFixture {
 protected:
  // A job takes a second.
  ClientSubscriber& worker(VirtualClient& client) {
    return subscribe(client, "jobs", {.queue_group = "w", .batch = 1, .pause = 1s});
  }

  // Returns while the worker runs its third job.
  void give_jobs_to(const ClientSubscriber& only) {
    cluster->send(1, std::vector<std::string>(20, "jobs"));
    run_until([&] { return all_acknowledged() && numbers(only).size() == 3; });
    cluster->run_for(100ms);
  }

  static std::uint64_t counted_losses(const ClientSubscriber& subscriber) {
    std::uint64_t count = 0;
    for (const LossRecord& loss : subscriber.record().losses) count += loss.count;
    return count;
  }
};

TEST_F(HandingBack, WaitingJobsPassFromWorkerToWorker) {
  ClientSubscriber& leaving = worker(local(2));
  give_jobs_to(leaving);
  VirtualClient& client = remote({3});
  const ClientSubscriber& stopping = worker(client);
  leaving.leave();
  run_until([&] { return numbers(stopping).size() == 2; });
  ClientSubscriber& draining = worker(local(4));
  client.stop();
  run_until([&] { return numbers(draining).size() == 1; });
  draining.drain();
  cluster->run_for(30s);
  EXPECT_EQ(client.stop_outcome(), boost::system::error_code());
  EXPECT_EQ(runs({&leaving, &stopping, &draining}), each_once());
}

TEST_F(HandingBack, OnlyTheRunningJobOfACrashedWorkerRunsAgain) {
  VirtualClient& client = local(2);
  const ClientSubscriber& crashing = worker(client);
  give_jobs_to(crashing);
  const ClientSubscriber& other = worker(local(3));
  client.kill();
  cluster->run_for(30s);
  std::vector<int> expected = each_once();
  ++expected[numbers(crashing).back()];
  EXPECT_EQ(runs({&crashing, &other}), expected);
}

TEST_F(HandingBack, TheJobsOfTheOnlyWorkerWaitForItsReplacementAfterACrash) {
  VirtualClient& client = local(2);
  const ClientSubscriber& crashing = worker(client);
  give_jobs_to(crashing);
  client.kill();
  cluster->run_for(10s);
  const ClientSubscriber& replacement = worker(local(2));
  cluster->run_for(30s);
  EXPECT_EQ(std::ranges::count(runs({&crashing, &replacement}), 0), 0);
}

TEST_F(HandingBack, TheJobsOfTheOnlyWorkerWaitForItsReplacementAfterItHasLeft) {
  ClientSubscriber& leaving = worker(local(2));
  give_jobs_to(leaving);
  leaving.leave();
  cluster->run_for(10s);
  const ClientSubscriber& replacement = worker(local(3));
  cluster->run_for(30s);
  EXPECT_EQ(runs({&leaving, &replacement}), each_once());
}

TEST_F(HandingBack, AStoppingDaemonTakesBackTheJobsAlthoughTheirPublisherHasGone) {
  const ClientSubscriber& first = worker(local(2));
  give_jobs_to(first);
  end_daemon(1, Ending::stop);
  const ClientSubscriber& other = worker(local(3));
  end_daemon(2, Ending::stop);
  cluster->run_for(30s);
  EXPECT_LT(numbers(first).size(), 5U);
  EXPECT_EQ(runs({&first, &other}), each_once());
}

TEST_F(HandingBack, TheOnlyWorkerKeepsItsJobsThroughARestartAndPassesThemOnLater) {
  ClientSubscriber& first = worker(local(2));
  give_jobs_to(first);
  end_daemon(2, Ending::stop);
  start_daemon(2);
  cluster->run_for(2s);
  const ClientSubscriber& second = worker(local(3));
  EXPECT_GT(numbers(first).size(), 3U);
  first.leave();
  cluster->run_for(30s);
  EXPECT_FALSE(numbers(second).empty());
  EXPECT_EQ(runs({&first, &second}), each_once());
  EXPECT_EQ(counted_losses(first) + counted_losses(second), 0U);
}

TEST_F(HandingBack, JobsWaitForAWorkerThatMovesToAnotherDaemon) {
  const ClientSubscriber& only = subscribe(remote({2, 3, 4}), "jobs", {.queue_group = "w"});
  feed(1, "jobs", 10s);
  for (const NodeIndex node : {2, 3}) {
    cluster->run_for(3s);
    end_daemon(node, Ending::stop);
  }
  cluster->run_for(30s);
  EXPECT_TRUE(all_acknowledged());
  EXPECT_EQ(std::ranges::count(runs({&only}), 0), 0);
  EXPECT_EQ(counted_losses(only), 0U);
}

TEST_F(HandingBack, AWorkerIsWarnedWhenItsDaemonHasCrashed) {
  const ClientSubscriber& only = worker(remote({2, 3}));
  give_jobs_to(only);
  end_daemon(2, Ending::kill);
  cluster->run_for(30s);
  ASSERT_EQ(only.record().losses.size(), 1U);
  EXPECT_EQ(only.record().losses.front().count, 0U);
}

TEST_F(HandingBack, TheRequestOfACrashedResponderGoesToAnother) {
  VirtualClient& client = local(2);
  const ClientSubscriber& slow = subscribe(client, "service", {.requests = 1, .pause = 2s});
  cluster->run_for(2s);
  local(1).send({"service"}, {.kind = SendKind::request, .within = 10s});
  run_until([&] { return numbers(slow).size() == 1; });
  subscribe(local(3), "service", {.requests = 1});
  client.kill();
  run_until([&] { return sent().front().completions != 0; });
  EXPECT_TRUE(all_acknowledged());
  EXPECT_EQ(sent().front().answered_by, std::vector<NodeIndex>{3});
}

}  // namespace
}  // namespace canopy::sim
