// A program written against what 6ba68a43 added to the public API. If it stops compiling or
// passing, users' programs break too: change the library, not this file.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>

#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/files.hpp>
#include <canopy/node.hpp>
#include <canopy/route_state.hpp>

#include "compat/numbered_from.hpp"

// Later releases may append fields to a struct.
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

namespace fifth_released_api {
namespace {

using namespace canopy;
using boost::asio::use_future;

static_assert(numbered_from(18, ErrorCause::name_in_use, ErrorCause::file_transfer,
                            ErrorCause::forked));
static_assert(numbered_from(0, CommandState::unknown, CommandState::none, CommandState::running,
                            CommandState::succeeded, CommandState::failed));
static_assert(numbered_from(0, FileChange::Kind::added, FileChange::Kind::changed,
                            FileChange::Kind::deleted));

TEST(FifthReleasedStructs, OptionsKeepTheOrderOfTheirFields) {
  const SendFilesOptions send{{"p"}, 1,     "t",  {},    true, {"x"}, false,
                              true,  false, true, false, true, 7};
  EXPECT_TRUE(send.replace && send.unsafe_links && send.sparse && send.wait_for_commands);
  EXPECT_FALSE(send.copy_links || send.times || send.dry_run);
  EXPECT_EQ(std::tuple(send.exclude.at(0), send.bytes_per_second), std::tuple("x", 7U));
  const ReceiveFilesOptions receive{"d", 1, 2, "t", {}, {}, true, false, 3, false, true, false, {}};
  EXPECT_TRUE(receive.allow_replace && receive.keep == 3 && receive.permissions);
  EXPECT_FALSE(receive.allow_unsafe_links || receive.repair || receive.until_current);
  const ActivateFilesOptions activate{"a", 2, "b", {}, true};
  const WithdrawFilesOptions withdraw{"c", "d"};
  const CheckFilesOptions check{true, "e"};
  EXPECT_EQ(activate.version + activate.token + withdraw.transfer + withdraw.token + check.token,
            "abcde");
  EXPECT_TRUE(activate.require == 2 && activate.wait_for_commands && check.verify);
  const JoinOptions join{.positions = false, .at_most_once = true};
  EXPECT_TRUE(join.at_most_once);
}

TEST(FifthReleasedStructs, ResultsKeepTheOrderOfTheirFields) {
  const ReceiverStatus host{"", TransferState::failed, 1, "", "a", CommandState::failed};
  const FileChange change{FileChange::Kind::deleted, "b", 2};
  const FileTransfer transfer{"", "", "", 0, 0, {}, 0, 0, "", {}, {}, 5, true, "c", {change}};
  const FileStatus status{{"d"}, {}, {transfer}, true, false};
  EXPECT_EQ(host.machine + transfer.changes.at(0).path + status.versions.at(0).version +
                status.hosts.at(0),
            "abcd");
  EXPECT_TRUE(transfer.sent_at_ms == 5 && transfer.withdrawn && status.all_answered);
  EXPECT_STREQ(to_string(host.command), "failed");
  EXPECT_STREQ(to_string(change.kind), "deleted");
}

TEST(FifthReleasedProgram, ReplacesActivatesChecksAndWithdraws) {
  std::string folder = ::testing::TempDir() + "canopy-compat-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  const GroupName group = GroupName::parse("models");
  boost::asio::thread_pool pool{1};
  Node node{pool.get_executor(), {.name = "a"}};
  node.async_start(use_future).get();
  EXPECT_FALSE(node.is_inherited());
  const auto command = [](const FileTransfer&, const CommandDone& done) { done(""); };
  const auto receiving = async_receive_files(
      node, group, {.into = folder + "/into", .allow_replace = true, .keep = 2, .command = command},
      use_future);
  for (const char* text : {"good", "broken"}) {
    std::ofstream(folder + "/weights") << text;
    const SendFilesOptions options{
        .paths = {folder + "/weights"}, .replace = true, .wait_for_commands = true};
    EXPECT_EQ(async_send_files(node, group, options, use_future).get().receivers.at(0).command,
              CommandState::succeeded);
  }
  const FileTransfer activated =
      async_activate_files(node, group, {.wait_for_commands = true}, use_future).get();
  EXPECT_EQ(std::filesystem::file_size(folder + "/into/weights"), 4U);
  EXPECT_TRUE(async_check_files(node, group, {.verify = true}, use_future).get().current);
  EXPECT_TRUE(async_withdraw_files(node, group, {activated.id}, use_future).get().withdrawn);
  node.async_stop(use_future).get();
  receiving.wait();
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace fifth_released_api
