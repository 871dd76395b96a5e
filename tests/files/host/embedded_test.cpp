// canopy/files.hpp on two nodes in this process.
#include <filesystem>
#include <fstream>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <unistd.h>

#include <canopy/files.hpp>

#include "support/scratch_directory.hpp"

namespace canopy {
namespace {

TEST(EmbeddedFiles, AreSentListedAndServedUntilTheReceiverIsStopped) {
  using boost::system::error_code;
  const ScratchDirectory scratch;
  const std::filesystem::path root = scratch.path();
  std::ofstream(root / "data") << std::string(300'000, 'x');
  boost::asio::io_context io;
  int pending = 0;
  const auto expect = [&](error_code wanted, auto*... results) {
    ++pending;
    return [&pending, wanted, results...](error_code error, const auto&... values) {
      EXPECT_EQ(error, wanted);
      ((*results = values), ...);
      --pending;
    };
  };
  const auto run_until_pending = [&](int left) {
    io.restart();
    while (pending > left) ASSERT_NE(io.run_one_for(std::chrono::seconds(60)), 0U);
  };
  Node first(io.get_executor(), {.name = "first"});
  Node second(io.get_executor(), {.name = "second", .join = {first.self().addresses.front()}});
  first.async_start(expect({}));
  second.async_start(expect({}));
  run_until_pending(0);

  const GroupName group{"models", ""};
  std::string problem;
  FileTransfer sent;
  boost::asio::cancellation_signal cancel;
  async_receive_files(second, group, {.into = root / "b"}, expect(errc::shutting_down, &problem));
  async_receive_files(
      first, group, {.into = root / "a"},
      boost::asio::bind_cancellation_slot(cancel.slot(), expect(errc::cancelled, &problem)));
  async_send_files(first, group, {.paths = {root / "data"}, .require = 2}, expect({}, &sent));
  run_until_pending(2);
  EXPECT_EQ(sent.receivers.size(), 2U);
  std::vector<FileTransfer> listed;
  async_file_status(first, group, "", expect({}, &listed));
  cancel.emit(boost::asio::cancellation_type::terminal);
  run_until_pending(1);
  EXPECT_EQ(listed.at(0).id, sent.id);

  async_receive_files(first, group, {.into = root / "late", .count = 1}, expect({}, &problem));
  async_send_files(first, group, {.paths = {root / "missing"}}, expect(errc::unavailable, &sent));
  run_until_pending(1);
  EXPECT_EQ(std::filesystem::file_size(root / "late/data"), 300'000U);
  EXPECT_TRUE(sent.problem.starts_with("cannot read"));
  second.async_stop(expect({}));
  run_until_pending(0);
}

}  // namespace
}  // namespace canopy
