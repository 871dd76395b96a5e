// A host that writes to its files between any two steps of an installation.
#include <filesystem>
#include <fstream>
#include <future>
#include <sys/syscall.h>

#include <gtest/gtest.h>
#include <unistd.h>

#include "base/random.hpp"
#include "files/host/disk.hpp"
#include "files/signed_manifest.hpp"
#include "support/scratch_directory.hpp"

namespace {
// It runs before and after each rename of this thread. If it returns false before, that one fails.
thread_local std::function<bool()> around_rename;
}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int renameat2(int from, const char* name, int to, const char* place,
                         unsigned flags) noexcept {
  if (around_rename && !around_rename()) {
    errno = EIO;
    return -1;
  }
  const auto result = static_cast<int>(::syscall(SYS_renameat2, from, name, to, place, flags));
  const int error = errno;
  if (around_rename) around_rename();
  errno = error;
  return result;
}

namespace canopy::files {
namespace {

namespace fs = std::filesystem;

std::string contents_at(const fs::path& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// The contents of all files below a folder, one after another.
std::string all_contents(const fs::path& folder) {
  std::string all;
  for (const auto& entry : fs::recursive_directory_iterator(folder))
    if (fs::is_regular_file(entry.symlink_status())) all += contents_at(entry);
  return all;
}

// A sender's tree and a receiver's copy of it.
struct Deployment {
  void put(const std::string& path, const std::string& data) const {
    fs::create_directories((source / path).parent_path());
    std::ofstream(source / path) << data;
  }
  // Returns the error, if any. `hook` runs around the renames of the installation.
  std::string install(bool replaces, const std::function<bool()>& hook = {}) {
    const SignedManifest sent(*open_source({.paths = {source}}), 1024, ++order);
    StagingRequest request{sent.manifest};
    if (replaces) request.replaced["app"] = {};
    const auto staging = destination->stage(request);
    staging->prepare();
    std::set<std::uint64_t> found;
    staging->check(0, sent.offer.blocks(), [&](std::uint64_t block) { found.insert(block); });
    for (std::uint64_t block = 0; block < sent.offer.blocks(); ++block)
      if (!found.contains(block)) staging->write({{{block, sent.blocks[block]}}});
    around_rename = hook;
    const Problem problem = attempt([&] { staging->install({}); });
    around_rename = nullptr;
    if (problem) staging->discard();
    return problem.text;
  }

  const ScratchDirectory scratch;
  const fs::path source = fs::path(scratch.path()) / "app";
  const fs::path into = fs::path(scratch.path()) / "into";
  const fs::path copy = into / "app";
  const std::shared_ptr<Destination> destination = open_destination({.into = into}, {});
  std::uint64_t order = 0;
};

// Writes unique marks in the ways that programs do.
class BusyHost {
 public:
  BusyHost(Random& random, fs::path copy) : random_(random), copy_(std::move(copy)) {}

  void step() {
    finish_write();
    if (!random_.chance(0.15)) return;
    static constexpr std::array paths{"a",       "b",        "same",     "gone", "lib/c",
                                      "lib/own", "new/file", "new/mine", "own"};
    latest_path_ = paths.at(random_.below(paths.size()));
    const fs::path path = copy_ / latest_path_;
    std::error_code ignored;
    fs::create_directory(path.parent_path(), ignored);
    if (random_.chance(0.7)) return slow_writer_.open(path, std::ios::app);
    // An editor saves a copy over the file.
    if (!fs::is_regular_file(path, ignored)) return;
    const fs::path draft = copy_.parent_path().parent_path() / "draft";
    std::ofstream(draft) << contents_at(path) << next_mark();
    fs::rename(draft, path);
  }

  // A file is opened at one step, and written at the next.
  void finish_write() {
    if (!slow_writer_.is_open()) return;
    slow_writer_ << next_mark();
    slow_writer_.close();
  }

  std::vector<std::string> marks;

 private:
  const std::string& next_mark() {
    return marks.emplace_back("<" + latest_path_ + ' ' + std::to_string(marks.size()) + ">");
  }

  Random& random_;
  const fs::path copy_;
  std::string latest_path_;
  std::ofstream slow_writer_;
};

// Returns whether the installation has succeeded.
bool check_one_installation(Random& random) {
  Deployment deployment;
  for (const char* path : {"a", "b", "same", "gone", "lib/c"}) deployment.put(path, "one");
  EXPECT_EQ(deployment.install(false), "");
  for (const char* path : {"a", "b", "lib/c", "new/file"}) deployment.put(path, "two");
  fs::remove(deployment.source / "gone");
  const bool replaces = random.chance(0.5);
  const double fault_rate = random.chance(0.3) ? 0.05 : 0;
  SCOPED_TRACE(testing::Message() << "replaces: " << replaces << ", faults: " << fault_rate);
  BusyHost host(random, deployment.copy);
  bool is_before_rename = false;
  const std::string error = deployment.install(replaces, [&] {
    is_before_rename = !is_before_rename;
    if (is_before_rename && random.chance(fault_rate)) return is_before_rename = false;
    host.step();
    // The receiver would wait for an open file in vain, because the host is on its thread.
    if (!is_before_rename) host.finish_write();
    return true;
  });
  const bool names_other_place = error.find("could not stay in place") != std::string::npos;
  const std::string kept = all_contents(names_other_place ? deployment.into : deployment.copy);
  for (const std::string& mark : host.marks)
    EXPECT_NE(kept.find(mark), std::string::npos) << mark << " is gone; the error: " << error;
  if (!error.empty()) return false;
  for (const char* path : {"a", "b", "lib/c"}) {
    const std::string found = contents_at(deployment.copy / path);
    EXPECT_TRUE(found == "two" || found.ends_with('>')) << path << ": " << found;
  }
  return true;
}

TEST(WritingHost, EveryWriteStaysInPlaceOrTheErrorSaysWhereItIs) {
  const auto seed = static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed));
  const int steps = seed == 0 ? 150 : 500;  // --gtest_random_seed=N makes a longer, fresh run
  Random random(seed);
  int successes = 0;
  for (int step = 0; step < steps && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    successes += check_one_installation(random) ? 1 : 0;
  }
  EXPECT_GT(successes, steps / 2);
}

TEST(WritingHost, AProgramThatHasOpenedAFileBeforeItsReplacementIsWaitedFor) {
  for (const bool replaces : {false, true}) {
    Deployment deployment;
    deployment.put("file", "one");
    ASSERT_EQ(deployment.install(false), "");
    deployment.put("file", "two");
    std::ofstream writer(deployment.copy / "file", std::ios::app);
    std::promise<void> installed;
    std::future<void> write;
    const std::string error = deployment.install(replaces, [&] {
      if (!write.valid() && contents_at(deployment.copy / "file") == "two")
        write = std::async(std::launch::async, [&] {
          installed.get_future().wait_for(std::chrono::milliseconds(30));
          writer << " and more";
          writer.close();
        });
      return true;
    });
    installed.set_value();
    EXPECT_EQ(error, "");
    EXPECT_EQ(contents_at(deployment.copy / "file"), "one and more");
  }
}

}  // namespace
}  // namespace canopy::files
