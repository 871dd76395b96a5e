// A program written against what ae117b8c added to the public API. If it stops compiling or
// passing, users' programs break too: change the library, not this file.
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <stdexcept>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/census.hpp>
#include <canopy/gateway.hpp>
#include <canopy/node.hpp>

#include "compat/numbered_from.hpp"

// Later releases may append fields to a struct.
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace third_released_api {
namespace {

using namespace canopy;
using namespace std::chrono_literals;
using boost::asio::use_future;

static_assert(numbered_from(7, LossCause::restored));
static_assert(numbered_from(1, RelayPolicy::automatic, RelayPolicy::receive_only,
                            RelayPolicy::always));
static_assert(numbered_from(0, ErrorCause::none, ErrorCause::deleted, ErrorCause::only_subscribers,
                            ErrorCause::not_durable, ErrorCause::live_only,
                            ErrorCause::too_many_consumers, ErrorCause::future_time,
                            ErrorCause::disk_full, ErrorCause::gateway_away,
                            ErrorCause::log_missing, ErrorCause::old_gateway));
static_assert(numbered_from(0, MissingPeer::Reason::no_answer, MissingPeer::Reason::old_version,
                            MissingPeer::Reason::storage_failed, MissingPeer::Reason::not_in_ring));

template <class Result>
Result result_of(std::future<Result> future) {
  if (future.wait_for(60s) != std::future_status::ready) throw std::runtime_error("timed out");
  return future.get();
}

Event next_event(Subscription& subscription) {
  std::vector<Event> events;
  while (events.empty()) events = result_of(subscription.async_receive(1, use_future));
  return events.front();
}

// A field inserted before the last one would shift the values or fail to compile.
TEST(ThirdReleasedAggregates, OptionsKeepTheirFieldOrder) {
  const auto relay = RelayPolicy::always;
  const NodeOptions node{"a", "", {}, {}, true, "", "", {}, "", 4,    16, {}, {}, 1,     2,
                         3,   4,  5,  6,  7,    8,  9,  10, 11, 12ms, {}, {}, "", relay, {true}};
  EXPECT_TRUE(node.relay == relay && node.group_operators.everybody);
  const JoinOptions join{1,  2,     false, 3,  "", {},      false, false, {},       "",
                         {}, false, false, {}, "", "queue", true,  4,     "filter", true};
  EXPECT_EQ(std::tuple(join.queue_group, join.direct, join.origin, join.filter, join.until_end),
            std::tuple("queue", true, 4U, "filter", true));
  const PublishOptions sent{Ack::root, {}, 1ms, "", 2, "key", true, 3, "queue", "id"};
  EXPECT_EQ(std::tuple(sent.key, sent.long_name, sent.origin, sent.only_queue_group, sent.id),
            std::tuple("key", true, 3U, "queue", "id"));
  const GroupListOptions list{"prefix", Key{}, "token", false, true};
  EXPECT_EQ(list.prefix + list.token, "prefixtoken");
  EXPECT_TRUE(list.after && !list.as_peer && list.as_operator);
  EXPECT_EQ((CreateOptions{{}, {}, "", {}, {}, {"a.>"}}.subjects.at(0)), "a.>");
  EXPECT_TRUE((StorageOptions{"", false, 1, 2s, false, {}, "", true}.replicated_disk));
}

TEST(ThirdReleasedAggregates, ResultsKeepTheirFieldOrder) {
  const PublishResult sent{{}, {}, 1, 2, false, {}, false, {}, 3, 4ms, true, false, true, "log"};
  EXPECT_TRUE(sent.no_subscribers && !sent.without_group && sent.duplicate);
  EXPECT_EQ(sent.stored_in, "log");
  const CreateResult created{true, {}, Retention{}, true, false, true, false};
  EXPECT_TRUE(created.retention && created.retention_differs && !created.access_differs &&
              created.flow_differs && !created.subjects_differ);
  const PurgeResult purged{1, 2, 3};
  EXPECT_EQ(std::tuple(purged.removed, purged.first, purged.last), std::tuple(1U, 2U, 3U));
  const PeerReport peer{{}, "name", "version", 1ms, 2ms, 3, 4, "url"};
  EXPECT_EQ(std::tuple(peer.version, peer.uptime, peer.cpu_time, peer.memory_bytes, peer.open_files,
                       peer.gateway),
            std::tuple("version", 1ms, 2ms, 3U, 4U, "url"));
  const ListedLog log{"pool", "gateway", true, false, {1, 2, 3, 4, {}, {}, {"a.>"}}};
  EXPECT_EQ(log.place + log.gateway + log.history.subjects.at(0), "poolgatewaya.>");
  EXPECT_TRUE(log.orphaned && !log.restricted);
  const TreeNode node{{}, 0, {}, true, true, false, 1us, {}, 2, {std::nullopt}, 1.5};
  EXPECT_EQ(std::tuple(node.sources.size(), node.copies, Tree{}.stripes), std::tuple(1U, 1.5, 0U));
  EXPECT_EQ((GroupDefinition{{}, {}, {}, true, {}, 1, "peer"}.created_by), "peer");
}

TEST(ThirdReleasedFunctions, NameCausesAndReasons) {
  EXPECT_EQ(error_cause(make_error_code(errc::limit)), ErrorCause::none);
  EXPECT_STREQ(to_string(ErrorCause::disk_full), "disk_full");
  EXPECT_STREQ(to_string(MissingPeer::Reason::no_answer), "no_answer");
}

class ThirdReleasedProgram : public ::testing::Test {
 protected:
  struct Directory {
    Directory() {
      if (::mkdtemp(path.data()) == nullptr) throw std::runtime_error("cannot create " + path);
    }
    ~Directory() { std::filesystem::remove_all(path); }
    std::string path = ::testing::TempDir() + "canopy-compat-XXXXXX";
  };

  void SetUp() override { result_of(node.async_start(use_future)); }

  const GroupName log = GroupName::parse("orders");
  const GroupName subject = GroupName::parse("orders.eu");
  const Directory directory;
  boost::asio::thread_pool pool{1};
  Node node{pool.get_executor(), {.name = "a", .data_directory = directory.path}};
};

TEST_F(ThirdReleasedProgram, DrainsAQueueMember) {
  Subscription worker = result_of(node.async_join(subject, {.queue_group = "q"}, use_future));
  result_of(node.async_publish(subject, Payload("x"), {.key = "k"}, use_future));
  worker.drain();
  EXPECT_EQ(std::get<Message>(next_event(worker)).payload.view(), "x");
  EXPECT_TRUE(std::holds_alternative<Detached>(next_event(worker)));
}

TEST_F(ThirdReleasedProgram, ManagesALogOfSubjects) {
  Gateway gateway(
      node, {.listen = "127.0.0.1:0", .allow_anonymous = true, .sns = {.topics = {{"news"}}}});
  const CreateOptions options{.mode = GroupMode::durable, .subjects = {"orders.>"}};
  result_of(node.async_create(log, options, use_future));
  for (const bool duplicate : {false, true}) {
    const auto sent = result_of(node.async_publish(subject, Payload("x"), {.id = "1"}, use_future));
    EXPECT_EQ(sent.duplicate, duplicate);
  }
  Subscription replay = result_of(node.async_join(
      log, {.from = ReplayStart{}, .filter = "*.eu", .until_end = true}, use_future));
  EXPECT_NE(std::get<Message>(next_event(replay)).stored_at_ms, 0U);
  EXPECT_TRUE(std::holds_alternative<Detached>(next_event(replay)));

  EXPECT_EQ(result_of(gateway.async_add_bridge(log, "topic:news", "*.eu", use_future)).filter,
            "*.eu");
  result_of(gateway.async_remove_bridge(log, "topic:news", "*.eu", use_future));
  EXPECT_EQ(result_of(node.async_set_retention(log, {1h, 1U << 20}, "", use_future)),
            (Retention{1h, 1U << 20}));
  EXPECT_EQ(result_of(node.async_purge(log, std::nullopt, "", use_future)).removed, 1U);
  const GroupList list = result_of(node.async_list_groups({"orders"}, use_future));
  EXPECT_TRUE(list.complete && list.missing.empty() && !list.next && list.groups.at(0).log);
  EXPECT_EQ(result_of(node.async_list_peers(use_future)).peers.at(0).name, "a");
}

}  // namespace
}  // namespace third_released_api
