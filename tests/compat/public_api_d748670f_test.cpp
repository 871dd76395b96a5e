// A program written against what d748670f added to the public API. If it stops compiling or
// passing, users' programs break too: change the library, not this file.
#include <cstdlib>
#include <filesystem>
#include <future>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/bridge.hpp>
#include <canopy/file_transfer.hpp>
#include <canopy/gateway.hpp>
#include <canopy/node.hpp>

#include "compat/numbered_from.hpp"

// Later releases may append fields to a struct.
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace sixth_released_api {
namespace {

using namespace canopy;
using namespace std::chrono_literals;
using boost::asio::use_future;

static_assert(numbered_from(21, ErrorCause::bridge_backlog));
static_assert(numbered_from(0, MessageGroups::by_publisher, MessageGroups::by_key));

TEST(SixthReleasedStructs, OptionsKeepTheOrderOfTheirFields) {
  const ClientOptions client{"a", {"b"}, "c", "d", "e"};
  EXPECT_EQ(
      client.control + client.servers.at(0) + client.token + client.token_file + client.ca_file,
      "abcde");
  const NodeOptions node{"a", "", {}, {}, true, "",   "",    {},    "",   4,  16,    {},   {},
                         1,   2,  3,  4,  5,    6,    7,     8,     9,    10, 11,    12ms, {},
                         {},  "", {}, {}, true, true, false, {"f"}, true, 13, client};
  EXPECT_TRUE(!node.settings_from_seed && node.seeds_manage_groups && node.client.is_set());
  EXPECT_EQ(std::tuple(node.own_settings.at(0), node.retention_bytes_max), std::tuple("f", 13U));
  const ReplayStart end{ReplayStart::Kind::position, 6};
  const JoinOptions join{1,  2,  false, 3,    "", {}, false, false, {},    "",   {}, false, false,
                         {}, "", "",    true, 4,  "", true,  "",    false, true, 5,  end};
  EXPECT_EQ(std::tuple(join.at_most_once, join.prefetch, join.until.value().value),
            std::tuple(true, 5U, 6U));
  const TransferHandler cancel = [](const FileTransfer&) {};
  const ReceiveFilesOptions receive{"d", 1,     2,     "t",   {}, {},     false, false,
                                    3,   false, false, false, {}, cancel, true};
  EXPECT_TRUE(receive.cancel_command && receive.require_majority);
}

TEST(SixthReleasedStructs, ResultsKeepTheOrderOfTheirFields) {
  const ReceiverStatus host{"", TransferState::complete, 0, "", "", CommandState::none, 1, {"a"}};
  const FileTransfer transfer{"", "", "", 0, 0, {}, 0, 0, "", {}, {}, 0, false, "", {}, {"b"}};
  const FileStatus status{{}, {}, {}, false, false, {"c"}};
  const GroupHistory history{0, 0, 0, 0, {}, {}, {}, {{"consumer", "d"}}};
  EXPECT_EQ(host.lost.at(0) + transfer.warnings.at(0) + status.warnings.at(0) +
                history.consumer_filters.at("consumer"),
            "abcd");
  const BridgeInfo bridge{{}, "", "", false, "", {}, "", true, 2};
  EXPECT_EQ(std::tuple(host.lost_count, bridge.by_key, bridge.backlog), std::tuple(1U, true, 2U));
}

TEST(SixthReleasedProgram, AClientRefusesTheOptionsOfAPeer) {
  boost::asio::thread_pool pool{1};
  const NodeOptions options{.found = true, .client = {.control = "missing.sock"}};
  EXPECT_THROW(Node(pool.get_executor(), options), StartError);
}

void bridge_by_key_and_read_until_a_position(const std::string& folder) {
  const GroupName log = GroupName::parse("orders");
  boost::asio::thread_pool pool{1};
  Node node{pool.get_executor(), {.name = "a", .data_directory = folder}};
  node.async_start(use_future).get();
  Gateway gateway(node, {.listen = "127.0.0.1:0",
                         .allow_anonymous = true,
                         .queues = {{"jobs.fifo", {{"FifoQueue", "true"}}}}});
  node.async_create(log, GroupMode::durable, use_future).get();
  EXPECT_TRUE(gateway.async_add_bridge(log, "jobs.fifo", "", MessageGroups::by_key, use_future)
                  .get()
                  .by_key);
  for (const char* text : {"first", "second"})
    node.async_publish(log, Payload(text), {.key = "customer"}, use_future).get();
  const JoinOptions options{.from = ReplayStart{},
                            .consumer = "billing",
                            .filter = "orders",
                            .until = ReplayStart{ReplayStart::Kind::position, 1}};
  Subscription replay = node.async_join(log, options, use_future).get();
  const auto next = [&] { return replay.async_receive(1, use_future).get().at(0); };
  EXPECT_EQ(std::get<Message>(next()).payload.view(), "first");
  EXPECT_FALSE(std::get<Detached>(next()).reason);
  EXPECT_EQ(node.async_history(log, "", use_future).get().consumer_filters.at("billing"), "orders");
}

TEST(SixthReleasedProgram, BridgesByKeyAndReadsUntilAPosition) {
  std::string folder = ::testing::TempDir() + "canopy-compat-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  bridge_by_key_and_read_until_a_position(folder);
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace sixth_released_api
