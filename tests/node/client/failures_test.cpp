// Clients whose daemons or workers end.
#include "node/client/client_case.hpp"

namespace canopy::client_test {
namespace {

// Jobs without a key have no order once they have been handed back.
Texts sorted(std::initializer_list<Texts> parts) {
  Texts all;
  for (const Texts& part : parts) all.insert(all.end(), part.begin(), part.end());
  std::ranges::sort(all);
  return all;
}

TEST_F(ClientTest, continues_a_log_at_another_daemon) {
  add_daemon();
  Node& node = remote();
  Node& other = local();
  START(bool, other.async_create, group("log"), GroupMode::durable).get();
  Subscription reader = join(node, "log");
  Subscription pattern = join(node, "p.*", {.pattern = true});
  publish_all(node, "log", numbers(0, 100));
  EXPECT_EQ(read(reader, 50), numbers(0, 50));
  end_daemon(1, SIGKILL);
  publish_all(node, "log", numbers(100, 200));
  EXPECT_EQ(read(reader, 150), numbers(50, 200));
  publish_all(node, "p.a", numbers(0, 1));
  EXPECT_EQ(read(pattern, 1), numbers(0, 1));
}

TEST_F(ClientTest, a_replay_keeps_its_end_at_another_daemon) {
  add_daemon();
  Node& node = remote();
  START(bool, node.async_create, group("log"), GroupMode::durable).get();
  publish_all(node, "log", numbers(0, 3000));
  Subscription reader =
      join(node, "log", {.queue_messages_max = 10, .from = ReplayStart{}, .until_end = true});
  START(GroupHistory, node.async_history, group("log"), "").get();
  publish(node, "log", "later").get();
  end_daemon(1, SIGTERM);
  EXPECT_EQ(read(reader, 3000), numbers(0, 3000));
  EXPECT_FALSE(next<Detached>(reader).reason);
}

TEST_F(ClientTest, publishes_wait_for_the_daemon_to_return) {
  Node& node = local();
  Subscription all = join(node, "g");
  Subscription routed = join(node, "r", {.positions = false});
  end_daemon(0, SIGKILL);
  const auto first = publish(node, "g", "0");
  EXPECT_EQ(
      START(AnycastResult, node.async_anycast, group("g"), Payload(), {.within = 50ms}).error(),
      errc::timed_out);
  EXPECT_EQ(
      START(RequestResult, node.async_request, group("g"), Payload(), {.within = 50ms}).error(),
      errc::timed_out);
  EXPECT_FALSE(first.is_ready());
  cluster[0].process().start();
  publish_all(node, "g", numbers(1, 10));
  next<Lost>(all);
  next<Lost>(routed);
  EXPECT_EQ(read(all, 10), numbers(0, 10));
}

// Alternating names travel in one batch.
TEST_F(ClientTest, a_denied_name_does_not_affect_the_others_in_its_batch) {
  Subscription all = join(local(), "a.*", {.pattern = true});
  Node& node = open({.servers = urls, .token = publish_token});
  std::list<Result<PublishResult>> denied;
  std::list<Result<PublishResult>> allowed;
  for (const std::string& text : numbers(0, 100)) {
    denied.push_back(publish(node, "a.secret", "denied"));
    allowed.push_back(publish(node, "a.b", text));
  }
  for (const auto& result : denied) EXPECT_EQ(result.error(), errc::denied);
  for (const auto& result : allowed) EXPECT_FALSE(result.error());
  EXPECT_EQ(read(all, 100), numbers(0, 100));
}

TEST_F(ClientTest, stopping_flushes_or_says_that_it_could_not) {
  Subscription all = join(local(), "g");
  Node& online = remote();
  const auto sent = publish(online, "g", "x");
  START(bool, online.async_stop).get();
  EXPECT_FALSE(sent.error());
  Node& offline =
      make({.departure_time_max = 100ms, .client = {.control = cluster[0].control_path()}});
  START(bool, offline.async_start).get();
  end_daemon(0, SIGKILL);
  const auto unsent = publish(offline, "g", "x");
  EXPECT_EQ(START(bool, offline.async_stop).error(), errc::timed_out);
  EXPECT_EQ(unsent.error(), errc::shutting_down);
}

TEST_F(ClientTest, a_job_is_confirmed_when_the_worker_asks_for_the_next) {
  Node& other = local();
  Subscription first = join(local(), "jobs", {.queue_group = "w"});
  publish_all(other, "jobs", numbers(0, 10));
  EXPECT_EQ(read(first, 2), numbers(0, 2));
  EXPECT_EQ(read(first, 1), numbers(2, 3));
  START(NodeStatus, nodes.back().async_status).get();
  Subscription second = join(other, "jobs", {.queue_group = "w"});
  nodes.pop_back();
  EXPECT_EQ(sorted({read(second, 8)}), numbers(2, 10));
}

TEST_F(ClientTest, an_exception_hands_back_the_running_job) {
  Node& node = local();
  Subscription second;
  const auto work = [&] {
    Subscription first = join(node, "jobs", {.queue_group = "w"});
    publish_all(node, "jobs", numbers(0, 3));
    read(first, 1);
    read(first, 1);
    second = join(node, "jobs", {.queue_group = "w"});
    throw std::domain_error("the job has failed");
  };
  EXPECT_THROW(work(), std::domain_error);
  EXPECT_EQ(sorted({read(second, 2)}), numbers(1, 3));
}

TEST_F(ClientTest, waiting_jobs_pass_from_worker_to_worker) {
  Node& node = local();
  Subscription leaving = join(node, "jobs", {.queue_group = "w"});
  publish_all(node, "jobs", numbers(0, 10));
  EXPECT_EQ(read(leaving, 2), numbers(0, 2));
  Subscription stopping = join(remote(), "jobs", {.queue_group = "w"});
  leaving.leave();
  const Texts second = read(stopping, 2);
  Subscription draining = join(node, "jobs", {.queue_group = "w"});
  START(bool, nodes.back().async_stop).get();
  EXPECT_EQ(next<Detached>(stopping).reason, errc::shutting_down);
  draining.drain();
  EXPECT_EQ(sorted({second, read(draining, 6)}), numbers(2, 10));
  EXPECT_EQ(next<Detached>(draining).reason, errc::cancelled);
}

TEST_F(ClientTest, jobs_that_are_dropped_after_a_stop_are_logged) {
  for (const std::string name : {"stopped", "destroyed", "crashed"}) {
    Node& node = local();
    Subscription worker = join(node, name, {.queue_group = "w"});
    publish_all(node, name, numbers(0, 10));
    EXPECT_EQ(read(worker, 1), numbers(0, 1));
    if (name != "crashed") {
      START(bool, node.async_stop).get();
      EXPECT_EQ(read(worker, 1), numbers(1, 2));
    }
    testing::internal::CaptureStderr();
    if (name != "stopped") nodes.pop_back();
    worker = {};
    if (name == "stopped") START(NodeStatus, node.async_status).get();
    const std::string log = testing::internal::GetCapturedStderr();
    if (name == "crashed")
      EXPECT_EQ(log, "");  // the daemon still has them
    else
      EXPECT_TRUE(
          log.ends_with(name + ": 8 jobs were lost, because no other worker could take over\n"))
          << name << log;
  }
}

TEST_F(ClientTest, the_only_worker_keeps_its_jobs_through_a_restart_and_passes_them_on_later) {
  Node& node = local();
  Subscription first = join(node, "jobs", {.queue_group = "w"});
  publish_all(node, "jobs", numbers(0, 10));
  EXPECT_EQ(read(first, 2), numbers(0, 2));
  end_daemon(0, SIGTERM);
  cluster[0].process().start();
  EXPECT_EQ(publish(node, "none", "x").error(), errc::no_such_group);  // it waits for the daemon
  Subscription second = join(node, "jobs", {.queue_group = "w"});
  EXPECT_EQ(read(first, 2), numbers(2, 4));
  first.leave();
  EXPECT_EQ(sorted({read(second, 6)}), numbers(4, 10));
}

TEST_F(ClientTest, a_wait_ends_when_the_client_stops) {
  Node& node = local();
  const auto waited = START(bool, node.async_wait);
  join(node, "g");
  EXPECT_FALSE(waited.is_ready());
  START(bool, node.async_stop).get();
  EXPECT_FALSE(waited.error());
}

}  // namespace
}  // namespace canopy::client_test
