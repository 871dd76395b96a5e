#include "storage/store/rocks_resumer.hpp"

#include <gtest/gtest.h>
#include <rocksdb/utilities/stackable_db.h>

#include "support/scratch_directory.hpp"

namespace canopy::store {
namespace {

// Its retry waits for a flush that never runs.
class StallingDatabase final : public rocksdb::StackableDB {
 public:
  using StackableDB::StackableDB;
  std::function<void()> on_resume;

  rocksdb::Status Resume() override {
    on_resume();
    PauseBackgroundWork();
    Put({}, "key", "value");
    return Flush({});
  }
};

TEST(RocksResumer, DefersFlushesPausesCompactionsAndGivesUpOnARetryThatStalls) {
  const ScratchDirectory directory;
  rocksdb::Options options;
  options.create_if_missing = options.avoid_flush_during_shutdown = true;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, directory.path(), &opened).ok());
  StallingDatabase db(opened);
  RocksResumer resumer([](const std::string&) {});
  db.on_resume = [&resumer] { resumer.report_error("full", true); };
  resumer.start(db);
  EXPECT_FALSE(resumer.defers_flush());
  resumer.report_error("full", false);
  EXPECT_TRUE(resumer.defers_flush());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!resumer.has_given_up() && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  EXPECT_TRUE(resumer.has_given_up());
  EXPECT_TRUE(db.GetBaseDB()->GetOptions().disable_auto_compactions);
}

}  // namespace
}  // namespace canopy::store
