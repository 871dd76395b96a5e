// A program written against what 8ee1399 added to the public API. If it stops compiling or passing,
// users' programs break too: change the library, not this file.
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <stdexcept>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/durable.hpp>
#include <canopy/flow.hpp>
#include <canopy/gateway.hpp>
#include <canopy/node.hpp>
#include <canopy/pattern.hpp>
#include <canopy/queue_limits.hpp>
#include <canopy/storage_options.hpp>
#include <canopy/topic_options.hpp>

#include "compat/numbered_from.hpp"

// Later releases may append fields to a struct.
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace second_released_api {
namespace {

using namespace canopy;
using namespace std::chrono_literals;
using boost::asio::use_future;

static_assert(numbered_from(3, GroupMode::durable));
static_assert(numbered_from(32, errc::no_storage, errc::bad_position));
static_assert(numbered_from(1, FlowPolicy::automatic, FlowPolicy::wait, FlowPolicy::drop));
static_assert(numbered_from(0, LossCause::unknown, LossCause::slow_subscriber,
                            LossCause::congestion, LossCause::peer_failure, LossCause::root_change,
                            LossCause::not_subscribed, LossCause::expired));
static_assert(numbered_from(1, ReplayStart::Kind::earliest, ReplayStart::Kind::position,
                            ReplayStart::Kind::time));
static_assert(numbered_from(0, Finding::Severity::ok, Finding::Severity::warning,
                            Finding::Severity::error));
static_assert(numbered_from(0, TlsMode::required, TlsMode::optional));
static_assert(numbered_from(0, QueueScope::automatic, QueueScope::local, QueueScope::ring));

template <class Result>
Result result_of(std::future<Result> future) {
  if (future.wait_for(60s) != std::future_status::ready) throw std::runtime_error("timed out");
  return future.get();
}

Message next_message(Subscription& subscription) {
  return std::get<Message>(result_of(subscription.async_receive(1, use_future)).at(0));
}

// A field inserted before the last one would shift the values or fail to compile.
TEST(SecondReleasedAggregates, NodeOptionsKeepTheirFieldOrder) {
  const FlowOptions flow{FlowPolicy::wait, 1, 2s, 3s, 4s};
  const TlsOptions tls{"ca", "certificate", "key", "crl", TlsMode::optional};
  const NodeOptions node{"a",    "127.0.0.1:0",
                         {},     {},
                         true,   "cluster",
                         "",     Profile::wan,
                         "zone", 4,
                         16,     {},
                         {},     1,
                         2,      3,
                         4,      5,
                         6,      7,
                         8,      9,
                         10,     11,
                         12ms,   flow,
                         tls,    "old"};
  EXPECT_EQ(node.leave_cluster, "old");
  EXPECT_EQ(
      std::tuple(flow.policy, flow.min_bytes, flow.period, flow.wait_timeout, flow.recovery_time),
      std::tuple(FlowPolicy::wait, 1U, 2s, 3s, 4s));
  EXPECT_EQ(tls.ca_file + tls.certificate_file + tls.key_file + tls.crl_file,
            "cacertificatekeycrl");
  EXPECT_EQ(tls.mode, TlsMode::optional);

  const JoinOptions join{1,
                         2,
                         false,
                         3,
                         "token",
                         nullptr,
                         false,
                         false,
                         FlowPolicy::drop,
                         "name",
                         StreamPosition{4, 5},
                         true,
                         false,
                         ReplayStart{ReplayStart::Kind::position, 6},
                         "consumer"};
  EXPECT_EQ(join.flow, FlowPolicy::drop);
  EXPECT_EQ(join.name + join.consumer, "nameconsumer");
  EXPECT_EQ(join.resume_after.value().sequence, 5U);
  EXPECT_TRUE(join.pattern && !join.token_only);
  EXPECT_EQ(join.from.value().value, 6U);
  const CreateOptions create{GroupMode::durable, {}, "token", FlowPolicy::wait, Retention{1s, 2}};
  EXPECT_EQ(std::tuple(create.flow, create.retention.age, create.retention.bytes),
            std::tuple(FlowPolicy::wait, 1s, 2U));
}

TEST(SecondReleasedAggregates, GatewayOptionsKeepTheirFieldOrder) {
  const QueueLimits limits{1, 2, 3, 4s, 5s, 6s, 7s, 8s, 9, 10, 11, 12, 13s, 14s, 15s, 16};
  EXPECT_EQ(limits.policy_bytes_max, 16U);
  const StorageOptions storage{"postgresql://db/canopy", true,    1, 2s, false,
                               QueueScope::ring,         "secret"};
  EXPECT_TRUE(storage.is_postgres() && storage.allow_unreplicated && !storage.forward_only);
  EXPECT_EQ(std::tuple(storage.partitions, storage.lease, storage.scope, storage.secret_file),
            std::tuple(1U, 2s, QueueScope::ring, "secret"));

  const TopicLimits topic{1,  2,  3,  4,   5,   6,  7,  8,  9,   10,  11, 12, 13,
                          14, 15, 16, 17s, 18s, 19, 20, 21, 22s, 23s, 24, 25s};
  const std::vector<std::size_t> sizes{topic.message_bytes_max,   topic.batch_entries_max,
                                       topic.batch_id_max,        topic.name_max,
                                       topic.subject_max,         topic.group_id_max,
                                       topic.page_size,           topic.tags_max,
                                       topic.tag_key_max,         topic.tag_value_max,
                                       topic.policy_bytes_max,    topic.topics_max,
                                       topic.fifo_topics_max,     topic.account_filter_policies_max,
                                       topic.filter_policies_max, topic.subscriptions_max,
                                       topic.job_bytes_max,       topic.job_subscribers_max,
                                       topic.http_requests_max,   topic.suspension_failures};
  EXPECT_EQ(sizes, (std::vector<std::size_t>{1,  2,  3,  4,  5,  6,  7,  8,  9,  10,
                                             11, 12, 13, 14, 15, 16, 19, 20, 21, 24}));
  EXPECT_EQ(std::tuple(topic.token_lifetime, topic.deduplication, topic.http_timeout,
                       topic.http_retention, topic.suspension),
            std::tuple(17s, 18s, 22s, 23s, 25s));
  const GatewayTopic declared{"news", {{"DisplayName", "News"}}};
  const GatewaySubscription subscription{"news", "sqs", "jobs", {{"RawMessageDelivery", "true"}}};
  EXPECT_EQ(declared.name + declared.attributes.at("DisplayName"), "newsNews");
  EXPECT_EQ(subscription.topic + subscription.protocol + subscription.endpoint +
                subscription.attributes.at("RawMessageDelivery"),
            "newssqsjobstrue");
  const TopicOptions sns{{declared}, {subscription}, topic, {"deny"}, {"allow"}, "ca"};
  EXPECT_EQ(sns.topics.size() + sns.subscriptions.size() + sns.limits.page_size, 9U);
  EXPECT_EQ(sns.http_deny.at(0) + sns.http_allow.at(0) + sns.http_ca_file, "denyallowca");

  const GatewayOptions gateway{"127.0.0.1:0", 1,          "",      true, "", "", {}, "", "", {},
                               true,          limits,     1,       2,    3,  4,  5,  6,  7,  "url",
                               {"proxy"},     {"origin"}, storage, sns};
  EXPECT_EQ(gateway.public_url + gateway.trusted_proxies.at(0) + gateway.cors_origins.at(0) +
                gateway.storage.secret_file + gateway.sns.http_ca_file,
            "urlproxyoriginsecretca");
}

TEST(SecondReleasedAggregates, EventsAndResultsKeepTheirFieldOrder) {
  EXPECT_EQ((Gap{1, 2, 3, LossCause::expired}.cause), LossCause::expired);
  EXPECT_EQ((Lost{1, true, LossCause::congestion}.cause), LossCause::congestion);
  const GroupHistory history{1, 2, 3, 4, {5s, 6}, {{"billing", 7}}};
  EXPECT_EQ(std::tuple(history.epoch, history.first, history.last, history.bytes,
                       history.retention.bytes, history.consumers.at("billing")),
            std::tuple(1U, 2U, 3U, 4U, 6U, 7U));
  const Finding finding{"ring", Finding::Severity::warning, "message", "remedy"};
  EXPECT_EQ(finding.check + to_string(finding.severity) + finding.message + finding.remedy,
            "ringwarningmessageremedy");
  const TreeNode node{{}, 0, {}, true, true, false, 1us, {SlowConsumer{"slow", true}}, 2};
  EXPECT_TRUE(node.slow_consumers.at(0).name == "slow" && node.slow_consumers.at(0).lagging);
  EXPECT_EQ(node.messages, 2U);
}

TEST(SecondReleasedFunctions, ParsePatternsAndReplayStarts) {
  EXPECT_EQ(pattern_error("orders.*"), "");
  EXPECT_NE(pattern_error("orders.>.eu"), "");
  EXPECT_TRUE(pattern_matches("orders.>", "orders.eu.paid"));
  EXPECT_TRUE(looks_like_pattern("orders.*"));
  EXPECT_EQ(ReplayStart::parse("15").value().value, 15U);
}

// Reloading needs certificates, so only the signatures are checked.
static_assert(std::is_void_v<decltype(std::declval<Node&>().reload_certificates())>);
static_assert(std::is_void_v<decltype(std::declval<Gateway&>().reload_certificate())>);

class SecondReleasedProgram : public ::testing::Test {
 protected:
  struct Directory {
    Directory() {
      if (::mkdtemp(path.data()) == nullptr) throw std::runtime_error("cannot create " + path);
    }
    ~Directory() { std::filesystem::remove_all(path); }
    std::string path = ::testing::TempDir() + "canopy-compat-XXXXXX";
  };

  void SetUp() override {
    result_of(a.async_start(use_future));
    result_of(b.async_start(use_future));
  }

  const GroupName group = GroupName::parse("orders.eu");
  const Directory directory;
  boost::asio::thread_pool pool{1};
  Node a{pool.get_executor(), {.name = "a", .data_directory = directory.path}};
  Node b{pool.get_executor(), {.name = "b", .join = {a.listen_address()}}};
};

TEST_F(SecondReleasedProgram, ResumesAnOrderedGroup) {
  result_of(a.async_create(group, GroupMode::ordered, use_future));
  Subscription first = result_of(b.async_join(group, {.flow = FlowPolicy::wait}, use_future));
  result_of(a.async_publish(group, Payload("1"), {}, use_future));
  EXPECT_EQ(next_message(first).payload.view(), "1");
  const StreamPosition position = first.position();
  result_of(a.async_publish(group, Payload("2"), {}, use_future));
  Subscription second = result_of(b.async_join(group, {.resume_after = position}, use_future));
  EXPECT_EQ(next_message(second).payload.view(), "2");
}

TEST_F(SecondReleasedProgram, SubscribesToAPattern) {
  Subscription all =
      result_of(b.async_join(GroupName::parse("orders.*"), {.pattern = true}, use_future));
  result_of(a.async_create(group, CreateOptions{}, use_future));
  result_of(a.async_publish(group, Payload("x"), {}, use_future));
  EXPECT_EQ(next_message(all).group.name, "orders.eu");
}

TEST_F(SecondReleasedProgram, ReplaysADurableGroup) {
  const Gateway gateway(
      a, {.listen = "127.0.0.1:0", .allow_anonymous = true, .sns = {.topics = {{"news"}}}});
  result_of(a.async_create(group, CreateOptions{.mode = GroupMode::durable}, use_future));
  EXPECT_TRUE(result_of(b.async_publish(group, Payload("x"), {}, use_future)).persisted);
  Subscription replay =
      result_of(b.async_join(group, {.from = ReplayStart{}, .consumer = "billing"}, use_future));
  EXPECT_EQ(next_message(replay).payload.view(), "x");
  result_of(b.async_commit(group, "billing", replay.position(), "", use_future));
  EXPECT_EQ(result_of(b.async_history(group, "", use_future)).consumers.at("billing"), 1U);
  result_of(b.async_commit(group, "billing", std::nullopt, "", use_future));
  EXPECT_TRUE(result_of(b.async_history(group, "", use_future)).consumers.empty());
}

TEST_F(SecondReleasedProgram, Diagnoses) {
  const std::vector<Finding> findings = result_of(b.async_diagnose(use_future));
  EXPECT_EQ(findings.at(0).check, "ring");
}

}  // namespace
}  // namespace second_released_api
