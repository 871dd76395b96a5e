// Clients whose workers end. tests/sim/clients has the failures of daemons, in virtual time.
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
