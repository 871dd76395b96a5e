// A program written against the public API of release 0.1.0. If it stops compiling or passing,
// users' programs break too: change the library, not this file.
#include <chrono>
#include <future>
#include <stdexcept>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/gateway.hpp>
#include <canopy/node.hpp>

#include "compat/numbered_from.hpp"

// Later releases may append fields to a struct.
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace released_api {
namespace {

using namespace canopy;
using namespace std::chrono_literals;
using boost::asio::use_future;

static_assert(numbered_from(0, Ack::none, Ack::root, Ack::members));
static_assert(numbered_from(1, GroupMode::best_effort, GroupMode::ordered));
static_assert(numbered_from(0, Audience::one, Audience::all));
static_assert(numbered_from(0, Profile::lan, Profile::wan));
static_assert(numbered_from(0, Beginning::founds, Beginning::resumes, Beginning::joins));
static_assert(numbered_from(0, NodeState::created, NodeState::joining, NodeState::active,
                            NodeState::departing, NodeState::stopped));
static_assert(numbered_from(1, errc::not_active, errc::timed_out, errc::shutting_down,
                            errc::name_conflict, errc::no_such_group, errc::no_member,
                            errc::too_large, errc::queue_full, errc::not_joined, errc::bad_name,
                            errc::unreachable, errc::protocol, errc::wrong_cluster, errc::version,
                            errc::limit, errc::denied, errc::cancelled, errc::lost_root, errc::busy,
                            errc::unsupported, errc::no_such_queue, errc::no_such_bridge,
                            errc::unavailable, errc::mode_conflict, errc::not_awaited,
                            errc::lost_member));
static_assert(numbered_from(29, errc::conflict, errc::unconfirmed, errc::chain_broken));

// This visitor has no fallback, so it does not compile if Event gains an alternative.
struct Describe {
  std::string operator()(const Message& message) const {
    return std::string(message.payload.view());
  }
  std::string operator()(const Gap&) const { return "gap"; }
  std::string operator()(const Lost&) const { return "lost"; }
  std::string operator()(const Presence&) const { return "presence"; }
  std::string operator()(const NoLast&) const { return "no last"; }
  std::string operator()(const Detached&) const { return "detached"; }
  std::string operator()(const RequestEnded&) const { return "request ended"; }
};

template <class Result>
Result result_of(std::future<Result> future) {
  if (future.wait_for(60s) != std::future_status::ready) throw std::runtime_error("timed out");
  return future.get();
}

Event next_event(Subscription& subscription) {
  return result_of(subscription.async_receive(1, use_future)).at(0);
}

// A field inserted before the last one would shift the values or fail to compile.
TEST(ReleasedAggregates, OptionsKeepTheirFieldOrder) {
  const Headers headers{{"key", "value"}};
  const Tuning tuning{1s, 2s, 3s, 4, 5, 6s, 7s, 8s, 9, 10s, 11s, 12s, 13, 14, true};
  EXPECT_EQ(tuning.path_collapse, true);
  const NodeOptions node{"a",
                         "127.0.0.1:0",
                         {},
                         {},
                         true,
                         "cluster",
                         "",
                         Profile::wan,
                         "zone",
                         4,
                         16,
                         tuning,
                         Grant{false, {}, {}},
                         1,
                         2,
                         3,
                         4,
                         5,
                         6,
                         7,
                         8,
                         9,
                         10,
                         11,
                         12ms};
  EXPECT_EQ(node.departure_time_max, 12ms);
  const QueueLimits limits{1, 2, 3, 4s, 5s, 6s, 7s, 8s, 9, 10, 11, 12, 13s, 14s, 15s};
  EXPECT_EQ(limits.deleted_recently, 15s);
  const GatewayOptions gateway{"127.0.0.1:0",
                               1,
                               "",
                               true,
                               "",
                               "",
                               {{std::nullopt, "file"}},
                               "",
                               "",
                               {{"jobs", {}}},
                               true,
                               limits,
                               1,
                               2,
                               3,
                               4,
                               5,
                               6,
                               7};
  EXPECT_EQ(gateway.queues_in_memory_bytes_max, 7U);
  EXPECT_TRUE(
      (JoinOptions{1, 2, false, 3, "token", std::make_shared<QueueRoom>(4), false, true}.last));
  EXPECT_EQ((PublishOptions{Ack::none, headers, 1s, "token", 2}.chain), 2U);
  EXPECT_EQ((CreateOptions{GroupMode::ordered, AccessList{{}, {}, {}}, "token"}.token), "token");
  EXPECT_EQ((AnycastOptions{headers, 1s, true, "token"}.token), "token");
  EXPECT_EQ((RequestOptions{Audience::all, headers, 1s, true, 1, 2, 3, "token"}.token), "token");
  EXPECT_EQ((ReplyOptions{headers, 1}.status), 1U);
}

TEST(ReleasedAggregates, EventsAndResultsKeepTheirFieldOrder) {
  const GroupName group{"name", "creator"};
  const Key key = Key::of("a");
  const MessageId id{key, 1, 2};
  const PeerInfo peer{key, "a", {"127.0.0.1:1"}, 1, "zone"};
  EXPECT_EQ(id.sequence, 2U);
  EXPECT_EQ(peer.zone, "zone");
  EXPECT_TRUE(
      (Message{group, id, 1, 2, false, true, {}, Payload("x"), WantedReply{1s, {}}}.request));
  EXPECT_EQ((Gap{1, 2, 3}.last), 3U);
  EXPECT_TRUE((Lost{1, true}.on_the_way));
  EXPECT_EQ((Presence{1, true, {{key, "a"}}, {}, 2, 3}.more_left), 3U);
  EXPECT_EQ((RequestEnded{id, errc::timed_out}.reason), errc::timed_out);
  EXPECT_EQ((PublishResult{id, peer, 1, 2, false, 3, true, {{peer}}, 4, 5ms}.retry_after), 5ms);
  EXPECT_EQ((RequestResult{id, {{peer, 0, {}, Payload()}}, 1, true, 2, 3}.dropped), 3U);
  EXPECT_EQ((TreeNode{peer, 0, {}, true, true, false, 1us}.round_trip), 1us);
  EXPECT_TRUE((Tree{group, key, GroupMode::ordered, {}, true}.complete));
  EXPECT_EQ((GroupInfo{group, key, true, true, true, {}, peer, {}, {}, 2}.subscriptions), 2U);
  EXPECT_EQ((GroupDefinition{group, key, {}, true, AccessList{}, 2}.access_version), 2U);
  EXPECT_EQ((BridgeCounts{1, 2, 3, 4, 5, 6, 7, 8}.headers_left_out), 8U);
}

class ReleasedProgram : public ::testing::Test {
 protected:
  void SetUp() override {
    result_of(a.async_start(use_future));
    result_of(b.async_start(use_future));
  }

  const GroupName group = GroupName::parse("prices");
  boost::asio::thread_pool pool{1};
  Node a{pool.get_executor(), {.name = "a"}};
  Node b{pool.get_executor(), {.name = "b", .join = a.self().addresses}};
};

TEST_F(ReleasedProgram, PublishesAndReceives) {
  result_of(a.async_create(group, GroupMode::ordered, use_future));
  Subscription subscription = result_of(b.async_join(group, {}, use_future));
  EXPECT_EQ(subscription.mode(), GroupMode::ordered);
  EXPECT_EQ(subscription.group().to_string(), "prices@canopy");
  const Headers headers{{"key", "value"}};
  for (const Ack ack : {Ack::root, Ack::none, Ack::members}) {
    const auto result = result_of(a.async_publish(group, Payload("x"), {ack, headers}, use_future));
    const auto message = std::get<Message>(next_event(subscription));
    EXPECT_EQ(message.id, result.id);
    EXPECT_EQ(message.headers, headers);
    EXPECT_EQ(message.payload.view(), "x");
    EXPECT_EQ(result.members_reached.value_or(0), ack == Ack::members ? 1U : 0U);
  }
  EXPECT_EQ(result_of(a.async_anycast(group, Payload("one"), {}, use_future)).member.name, "b");
  EXPECT_EQ(std::visit(Describe{}, next_event(subscription)), "one");
  EXPECT_EQ(subscription.lost(), 0U);
  result_of(a.async_delete_group(group, "", use_future));
  EXPECT_EQ(std::get<Detached>(next_event(subscription)), Detached{errc::no_such_group});
}

TEST_F(ReleasedProgram, RequestsAndReplies) {
  Subscription subscription = result_of(b.async_join(group, {.requests = 1}, use_future));
  auto pending = a.async_request(group, Payload("ping"), {}, use_future);
  const auto request = std::get<Message>(next_event(subscription));
  result_of(b.async_reply(request, Payload("pong"), {}, use_future));
  EXPECT_EQ(result_of(std::move(pending)).replies.at(0).payload.view(), "pong");
  Node::decline(request);
  subscription.leave();
}

TEST_F(ReleasedProgram, ManagesAndInspects) {
  EXPECT_FALSE(result_of(a.async_create(group, CreateOptions{}, use_future)).existed);
  const GroupDefinition definition = result_of(a.async_access(group, use_future));
  const std::string token = make_token();
  AccessList access = definition.access.value();
  access.join = {false, {}, {token_id(token)}};
  const auto version = definition.access_version;
  EXPECT_EQ(result_of(a.async_set_access(group, version, access, "", use_future)).access, access);
  const Subscription subscription = result_of(b.async_join(group, {.token = token}, use_future));
  EXPECT_EQ(result_of(b.async_tree(group, token, use_future)).group_id, definition.id);
  EXPECT_LE(result_of(b.async_member_count(group, use_future)).members, 1U);
  EXPECT_TRUE(result_of(b.async_groups(use_future)).at(0).member);
  EXPECT_EQ(result_of(b.async_ring(use_future)).peers.size(), 2U);
  EXPECT_EQ(result_of(b.async_route(a.self().id, use_future)).hops.at(0).name, "a");
  EXPECT_EQ(result_of(b.async_status(use_future)).state, NodeState::active);
  EXPECT_EQ(b.beginning(), Beginning::joins);
  auto stopped = b.async_wait(use_future);
  result_of(b.async_stop(use_future));
  result_of(std::move(stopped));
  EXPECT_EQ(b.failure(), "");
}

TEST_F(ReleasedProgram, RunsAGateway) {
  Gateway gateway(a, {.listen = "127.0.0.1:0", .allow_anonymous = true, .queues = {{"jobs"}}});
  EXPECT_FALSE(gateway.durable());
  EXPECT_EQ(gateway.problem(), "");
  EXPECT_EQ(result_of(gateway.async_add_bridge(group, "jobs", use_future)).queue_url,
            gateway.url() + "/000000000000/jobs");
  EXPECT_EQ(result_of(gateway.async_bridges(use_future)).size(), 1U);
  result_of(gateway.async_remove_bridge(group, "jobs", use_future));
  EXPECT_EQ(gateway.bridge_counts(), BridgeCounts{});
  EXPECT_FALSE(gateway.counters().empty());
  EXPECT_TRUE(gateway.drain(30s));
}

}  // namespace
}  // namespace released_api
