// A program written against what 97d2126f added to the public API. If it stops compiling or
// passing, users' programs break too: change the library, not this file.
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <stdexcept>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/file_transfer.hpp>
#include <canopy/files.hpp>
#include <canopy/node.hpp>

#include "compat/numbered_from.hpp"

// Later releases may append fields to a struct.
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace fourth_released_api {
namespace {

using namespace canopy;
using namespace std::chrono_literals;
using boost::asio::use_future;

static_assert(numbered_from(11, ErrorCause::not_stored, ErrorCause::wrong_log,
                            ErrorCause::wrong_last_position, ErrorCause::wrong_last_id,
                            ErrorCause::unchecked_condition, ErrorCause::table_full,
                            ErrorCause::option_conflict));
static_assert(numbered_from(0, RouteState::unknown, RouteState::direct, RouteState::mixed,
                            RouteState::needs_positions, RouteState::created, RouteState::disabled,
                            RouteState::too_many_members, RouteState::sole_publisher));
// A new value would make this switch fail under -Werror.
constexpr bool has_routes(RouteState state) {
  switch (state) {
    case RouteState::direct:
    case RouteState::mixed:
    case RouteState::sole_publisher: return true;
    case RouteState::unknown:
    case RouteState::needs_positions:
    case RouteState::created:
    case RouteState::disabled:
    case RouteState::too_many_members: break;
  }
  return false;
}
static_assert(has_routes(RouteState::mixed));
static_assert(numbered_from(0, TransferState::waiting, TransferState::running,
                            TransferState::complete, TransferState::failed));

template <class Result>
Result result_of(std::future<Result> future) {
  if (future.wait_for(60s) != std::future_status::ready) throw std::runtime_error("timed out");
  return future.get();
}

template <class Result>
ErrorCause cause_of(std::future<Result> future) {
  try {
    result_of(std::move(future));
  } catch (const boost::system::system_error& failure) {
    return error_cause(failure.code());
  }
  return ErrorCause::none;
}

// A field inserted before the last one would shift the values or fail to compile.
TEST(FourthReleasedAggregates, OptionsKeepTheirFieldOrder) {
  const NodeOptions node{"a", "", {}, {}, true, "", "", {}, "",   4,  16, {}, {}, 1,  2,    3,
                         4,   5,  6,  7,  8,    9,  10, 11, 12ms, {}, {}, "", {}, {}, true, false};
  EXPECT_TRUE(node.transient == true && !node.sole_publisher_routes);
  EXPECT_EQ((FlowOptions{FlowPolicy::wait, 1, 2s, 3s, 4s, 5}.budget_bytes), 5U);
  const JoinOptions join{1,     2,     false, 3,  "", {},   false, false, {},   "",         {},
                         false, false, {},    "", "", true, 4,     "",    true, "identity", false};
  EXPECT_EQ(std::tuple(join.identity, join.positions), std::tuple("identity", false));
  const PublishOptions sent{Ack::root, {}, 1ms, "", 2, "", true, 3, "", "", true, 4, false, true};
  EXPECT_EQ(std::tuple(sent.require_storage, sent.sender, sent.expects_reply, sent.unhurried),
            std::tuple(true, 4U, false, true));
  const TransferHandler handler = [](const FileTransfer&) {};
  const SendFilesOptions send{{"path"}, 2, "token", handler};
  EXPECT_EQ(std::tuple(send.paths.at(0), send.require, send.token),
            std::tuple("path", 2U, "token"));
  const ReceiveFilesOptions receive{"into", 1, 2, "token", handler, nullptr};
  EXPECT_EQ(std::tuple(receive.into, receive.count, receive.bytes_max, receive.token),
            std::tuple("into", 1U, 2U, "token"));
  EXPECT_TRUE(send.on_progress && receive.on_change && !receive.on_progress);
}

TEST(FourthReleasedAggregates, ResultsKeepTheirFieldOrder) {
  const PublishResult sent{{}, {},  1,     2,     false, {}, false, {},
                           3,  4ms, false, false, false, "", true};
  EXPECT_TRUE(sent.bypassed_root);
  EXPECT_TRUE((TreeNode{{}, 0, {}, false, false, false, 1us, {}, 2, {}, 1.5, true}.routed));
  const Tree tree{{}, {}, {}, {}, true, 1, RouteState::mixed, "peer"};
  EXPECT_EQ(std::tuple(tree.routes, tree.sole_publisher), std::tuple(RouteState::mixed, "peer"));
  const ReceiverStatus host{"host", TransferState::failed, 1, "problem"};
  EXPECT_EQ(std::tuple(host.host, host.state, host.done_bytes, host.problem),
            std::tuple("host", TransferState::failed, 1U, "problem"));
  const FileTransfer transfer{"a", "b", "c", 1,      2,    TransferState::running,
                              3,   4,   "d", {host}, {"e"}};
  EXPECT_EQ(
      transfer.id + transfer.label + transfer.sender + transfer.problem + transfer.names.at(0),
      "abcde");
  EXPECT_EQ(std::tuple(transfer.files, transfer.bytes, transfer.done_bytes, transfer.moved_bytes),
            std::tuple(1U, 2U, 3U, 4U));
  EXPECT_STREQ(to_string(transfer.state), "running");
}

class FourthReleasedProgram : public ::testing::Test {
 protected:
  struct Directory {
    Directory() {
      if (::mkdtemp(path.data()) == nullptr) throw std::runtime_error("cannot create " + path);
    }
    ~Directory() { std::filesystem::remove_all(path); }
    std::string path = ::testing::TempDir() + "canopy-compat-XXXXXX";
  };

  void SetUp() override { result_of(node.async_start(use_future)); }

  const GroupName group = GroupName::parse("models");
  const Directory directory;
  std::atomic<int> installed = 0;
  boost::asio::thread_pool pool{1};
  Node node{pool.get_executor(), {.name = "a", .payload_bytes_max = 100'000}};
};

TEST_F(FourthReleasedProgram, PublishesOnARoute) {
  EXPECT_EQ(node.payload_bytes_max(), 100'000U);
  Subscription routed = result_of(node.async_join(group, {.positions = false}, use_future));
  // The root gives up its copies a moment after the join.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  while (
      !result_of(node.async_publish(group, Payload("x"), {.sender = 1}, use_future)).bypassed_root)
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
  const auto events = result_of(routed.async_receive(1, use_future));
  EXPECT_EQ(std::get<Message>(events.at(0)).payload.view(), "x");
  EXPECT_EQ(
      cause_of(node.async_publish(group, Payload("x"), {.require_storage = true}, use_future)),
      ErrorCause::not_stored);
  EXPECT_EQ(cause_of(node.async_join(GroupName::parse("a.*"), {.last = true, .pattern = true},
                                     use_future)),
            ErrorCause::option_conflict);
}

TEST_F(FourthReleasedProgram, SendsAndReceivesFiles) {
  std::ofstream(directory.path + "/weights") << "text";
  const auto on_change = [this](const FileTransfer& transfer) {
    if (transfer.state == TransferState::complete) ++installed;
  };
  auto receiving = async_receive_files(
      node, group, {.into = directory.path + "/into", .on_change = on_change}, use_future);
  const FileTransfer sent = result_of(
      async_send_files(node, group, {.paths = {directory.path + "/weights"}}, use_future));
  EXPECT_EQ(sent.receivers.at(0).state, TransferState::complete);
  EXPECT_EQ(std::filesystem::file_size(directory.path + "/into/weights"), 4U);
  EXPECT_EQ(result_of(async_file_status(node, group, "", use_future)).at(0).id, sent.id);
  result_of(node.async_stop(use_future));
  EXPECT_THROW(result_of(std::move(receiving)), boost::system::system_error);
  EXPECT_EQ(installed, 1);
}

}  // namespace
}  // namespace fourth_released_api
