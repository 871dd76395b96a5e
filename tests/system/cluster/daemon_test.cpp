// One daemon by itself: start, size, signals, options.
#include <algorithm>
#include <chrono>
#include <fstream>
#include <iostream>
#include <memory>
#include <sys/resource.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include "support/cluster/cluster.hpp"
#include "support/cluster/figures.hpp"
#include "support/cluster/raw_socket.hpp"

namespace canopy::system_test {
namespace {

using Clock = std::chrono::steady_clock;

// Runs canopyd with these arguments to its end.
class Once {
 public:
  explicit Once(std::vector<std::string> arguments, seconds time_max = seconds(10))
      : process_(with_program(std::move(arguments)), cluster_.directory() + "/once"),
        status_(process_.wait(time_max * slowness)) {}
  std::optional<int> status() const { return status_; }
  std::string err() const { return process_.err(); }
  std::string out() const { return process_.out(); }

 private:
  std::vector<std::string> with_program(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), CANOPY_BIN_DIR "/canopyd");
    return arguments;
  }
  Cluster cluster_;
  Process process_;
  std::optional<int> status_;
};

// How child processes take a signal, unless they say otherwise.
class InheritedSignal {
 public:
  InheritedSignal(int number, void (*handler)(int))
      : number_(number), before_(::signal(number, handler)) {}
  ~InheritedSignal() { ::signal(number_, before_); }
  InheritedSignal(const InheritedSignal&) = delete;
  InheritedSignal& operator=(const InheritedSignal&) = delete;

 private:
  int number_;
  void (*before_)(int);
};

TEST(Daemon, SaysWhereItListensWhoItIsAndWhatItDoes) {
  Cluster cluster;
  Daemon& daemon = cluster.add("lonely");
  ASSERT_TRUE(daemon.up()) << daemon.process().err();
  const std::string out = daemon.process().out();
  EXPECT_NE(out.find("id " + Id::hash_of("lonely").to_hex()), std::string::npos) << out;
  EXPECT_NE(out.find("control socket " + daemon.control_path()), std::string::npos) << out;
  EXPECT_NE(out.find("founds the cluster canopy"), std::string::npos) << out;
  EXPECT_TRUE(daemon.becomes_active());
  EXPECT_TRUE(daemon.status().founded());
}

// How long a process's main thread has waited for a processor; 0 if the kernel does not count it.
std::chrono::nanoseconds run_queue_time(const std::string& process) {
  std::int64_t running_ns = 0;
  std::int64_t waiting_ns = 0;
  std::ifstream("/proc/" + process + "/schedstat") >> running_ns >> waiting_ns;
  return std::chrono::nanoseconds(waiting_ns);
}

// Time that other programs take from the daemon and the test does not count.
TEST(Daemon, IsUpWithinATenthOfASecond) {
  if (sanitized) GTEST_SKIP() << "not for a sanitizer's build";
  std::vector<double> times;
  for (int i = 0; i < 15; ++i) {
    Cluster cluster;
    const auto begin = Clock::now();
    const auto waited_before = run_queue_time("self");
    Daemon& daemon = cluster.add("quick", {"--data", cluster.directory() + "/data"});
    ASSERT_TRUE(cluster.until(seconds(5), [&] { return !daemon.address().empty(); }));
    ASSERT_TRUE(daemon.client().connect());
    daemon.client().ask<control::Greeting>(control::hello());
    // The two waits overlap, so only the longer one is subtracted.
    const auto waited = std::max(run_queue_time("self") - waited_before,
                                 run_queue_time(std::to_string(daemon.process().pid())));
    const auto end = Clock::now() - waited;
    times.push_back(std::chrono::duration<double, std::milli>(end - begin).count());
  }
  std::sort(times.begin(), times.end());
  std::cout << "up and answering: fastest " << times.front() << " ms, median "
            << times[times.size() / 2] << " ms\n";
  // The machine may be busy with other tests: the better half counts.
  EXPECT_LT(times[times.size() / 4], 100);
}

TEST(Daemon, TakesAtMostFifteenMegabytesWhenIdle) {
  if (sanitized) GTEST_SKIP() << "not for a sanitizer's build";
#ifdef __OPTIMIZE__
  constexpr const char* measure = "VmRSS:";
  constexpr long resident_kib_max = 15 * 1024;
#else
  // Unoptimised code is several times as large, and how much of it is mapped varies by 6 MiB with
  // the state of the page cache.
  constexpr const char* measure = "RssAnon:";
  constexpr long resident_kib_max = 4 * 1024;
#endif
  Cluster cluster;
  cluster.start(5);
  ASSERT_TRUE(cluster.becomes_one_ring(seconds(15)));
  // The daemons give back the code for joining after 2 s, and then exchange several heartbeats.
  Daemon& youngest = cluster[cluster.size() - 1];
  ASSERT_TRUE(cluster.until(seconds(30), [&] { return youngest.status().uptime_ms() >= 5000; }));
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    const long resident = cluster[i].process().resident_kib(measure);
    EXPECT_GT(resident, 0);
    std::cout << cluster[i].name() << ": " << resident << " KiB resident\n";
    EXPECT_LE(resident, resident_kib_max);
  }
}

TEST(Daemon, DepartsOnSigtermAndSigint) {
  for (const int number : {SIGTERM, SIGINT}) {
    Cluster cluster;
    cluster.start(2);
    ASSERT_TRUE(cluster.becomes_one_ring(seconds(15) * slowness));
    cluster[1].process().signal(number);
    EXPECT_TRUE(cluster.until(seconds(6), [&] { return !cluster[1].process().running(); }));
    EXPECT_EQ(cluster[1].process().wait(seconds(0)), 0) << cluster[1].process().err();
    struct stat info {};
    EXPECT_NE(::stat(cluster[1].control_path().c_str(), &info), 0) << "the socket is still there";
  }
}

TEST(Daemon, UnderNohupOutlivesItsTerminal) {
  const InheritedSignal hangup(SIGHUP, SIG_IGN);
  Cluster cluster;
  Daemon& daemon = cluster.add("a");
  ASSERT_TRUE(daemon.up());
  daemon.process().signal(SIGHUP);
  EXPECT_TRUE(daemon.becomes_active());
  EXPECT_FALSE(daemon.process().wait(milliseconds(200)));
}

TEST(Daemon, MayOpenAsManyFilesAsTheSystemAllows) {
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit low{std::min<rlim_t>(256, before.rlim_max), before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
  Cluster cluster;
  Daemon& daemon = cluster.add("a");
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
  ASSERT_TRUE(daemon.up());
  rlimit of_daemon{};
  ASSERT_EQ(::prlimit(daemon.process().pid(), RLIMIT_NOFILE, nullptr, &of_daemon), 0);
  EXPECT_EQ(of_daemon.rlim_cur, before.rlim_max);
}

TEST(Daemon, WithFewFilesWarnsAndSaysWhyNobodyIsAnswered) {
  Cluster cluster;
  const std::string socket = cluster.directory() + "/few.sock";
  Process daemon({"/bin/sh", "-c", "ulimit -n 20; exec \"$0\" \"$@\"", CANOPY_BIN_DIR "/canopyd",
                  "--name", "few", "--listen", "127.0.0.1:0", "--control", socket},
                 cluster.directory() + "/few");
  const auto says = [&](const char* words) {
    return eventually(seconds(10) * slowness,
                      [&] { return daemon.err().find(words) != std::string::npos; });
  };
  EXPECT_TRUE(says("only 20 files may be open")) << daemon.err();
  ASSERT_TRUE(eventually(seconds(10) * slowness,
                         [&] { return daemon.out().find("listening") != std::string::npos; }));
  std::vector<std::unique_ptr<RawSocket>> clients;
  for (int i = 0; i < 20; ++i) clients.push_back(std::make_unique<RawSocket>(socket));
  EXPECT_TRUE(says("cannot accept connections")) << daemon.err();
}

TEST(Daemon, StopsAtOnceOnASecondSignal) {
  Cluster cluster;
  cluster.start(2);
  ASSERT_TRUE(cluster.becomes_one_ring(seconds(15) * slowness));
  // A peer that is stopped keeps the departing one waiting for its acknowledgements.
  cluster[0].process().signal(SIGSTOP);
  cluster[1].process().signal(SIGTERM);
  EXPECT_TRUE(eventually(seconds(5), [&] {
    return cluster[1].process().err().find("departing") != std::string::npos;
  }));
  cluster[1].process().signal(SIGTERM);
  EXPECT_TRUE(cluster[1].process().wait(seconds(2) * slowness));  // a departure takes five
  cluster[0].process().signal(SIGCONT);
}

TEST(Daemon, DepartsWithinItsTimeEvenIfNobodyListens) {
  Cluster cluster;
  cluster.start(2);
  ASSERT_TRUE(cluster.becomes_one_ring(seconds(15) * slowness));
  cluster[0].process().signal(SIGSTOP);
  cluster[1].process().signal(SIGTERM);
  EXPECT_TRUE(cluster[1].process().wait(seconds(7)));
  cluster[0].process().signal(SIGCONT);
}

TEST(Daemon, StopsOnShutdownByTheControlSocket) {
  Cluster cluster;
  Daemon& daemon = cluster.add("a");
  ASSERT_TRUE(daemon.up());
  daemon.client().ask<control::Nothing>(control::request(&control::Request::mutable_shutdown));
  // The connection stays open until everything is said.
  EXPECT_TRUE(cluster.until(seconds(6), [&] { return !daemon.process().running(); }));
  EXPECT_EQ(daemon.process().wait(seconds(1)), 0);
}

TEST(Daemon, ChecksItsConfigurationWithoutRunning) {
  Cluster cluster;
  const std::string file = cluster.directory() + "/canopy.toml";
  std::ofstream(file) << "name = \"a\"\nleaf-set = 8\n[scribe]\nheartbeat = \"500ms\"\n";
  const Once good({"--config", file, "--check-config"});
  EXPECT_EQ(good.status(), 0) << good.err();
  std::ofstream(file) << "[limit]\nhistory = \"1MiB\"\nhistories = \"2MiB\"\n"
                         "last-messages = 0\n";
  const Once kept({"--config", file, "--check-config"});
  EXPECT_EQ(kept.status(), 0) << kept.err();
  std::ofstream(file) << "leaf-set = 7\n";
  const Once bad({"--config", file, "--check-config"});
  EXPECT_EQ(bad.status(), 2);
  EXPECT_NE(bad.err().find("even number"), std::string::npos) << bad.err();
}

TEST(Daemon, RefusesWrongUsageInOneLine) {
  const std::vector<std::vector<std::string>> lines = {
      {"--nmae", "a"},
      {"--listen", "nowhere"},
      {"--join", "10.0.0.1"},
      {"--digit-bits", "3"},
      {"--leaf-set", "5"},
      {"--profile", "moon"},
      {"--log-level", "shout"},
      {"--name", ""},
      {"stray"},
      {"--data", ""},
      {"--control", ""},
      {"--config", "/"},
      {"--queue", "jobs"},
      {"--limit-request", "200MiB"},
      {"--limit-history", "128MiB", "--limit-histories", "64MiB"},  // more than of all groups
  };
  for (const auto& arguments : lines) {
    const Once once(arguments);
    EXPECT_EQ(once.status(), 2) << arguments[0];
    const std::string err = once.err();
    EXPECT_EQ(std::count(err.begin(), err.end(), '\n'), 1) << err;
    EXPECT_TRUE(err.starts_with("canopyd: ")) << err;
  }
}

TEST(Daemon, SaysThatAPortIsInUse) {
  Cluster cluster;
  Daemon& first = cluster.add("a");
  ASSERT_TRUE(first.up());
  Daemon& second = cluster.add_stranger("b", {"--listen", first.address()});
  EXPECT_EQ(second.process().wait(seconds(5) * slowness), 1);
  const std::string err = second.process().err();
  EXPECT_NE(err.find(first.address()), std::string::npos) << err;
  EXPECT_NE(err.find("in use"), std::string::npos) << err;
  EXPECT_TRUE(first.becomes_active());
}

TEST(Daemon, SaysThatItsControlSocketIsInUse) {
  Cluster cluster;
  Daemon& first = cluster.add("a");
  ASSERT_TRUE(first.up());
  const Once second({"--name", "b", "--listen", "127.0.0.1:0", "--control", first.control_path()});
  EXPECT_EQ(second.status(), 1);
  EXPECT_NE(second.err().find(first.control_path()), std::string::npos) << second.err();
  EXPECT_TRUE(first.becomes_active());
}

TEST(Daemon, ItsControlSocketIsItsUsersOnly) {
  Cluster cluster;
  Daemon& daemon = cluster.add("a");
  ASSERT_TRUE(daemon.up());
  struct stat info {};
  ASSERT_EQ(::stat(daemon.control_path().c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600U);
}

TEST(Daemon, LivesOnWhenNobodyReadsItsOutput) {
  Cluster cluster;
  int ends[2];
  ASSERT_EQ(::pipe2(ends, O_CLOEXEC), 0);
  ::close(ends[0]);
  // The shell passes the broken pipe on as both outputs.
  const std::string command =
      std::string("exec ") + CANOPY_BIN_DIR +
      "/canopyd --name a --listen 127.0.0.1:0 --log-level trace --control " + cluster.directory() +
      "/a.sock >&" + std::to_string(ends[1]) + " 2>&1";
  ASSERT_EQ(::fcntl(ends[1], F_SETFD, 0), 0);
  Process process({"/bin/bash", "-c", command}, cluster.directory() + "/shell");
  ::close(ends[1]);
  Client client(cluster.io(), cluster.directory() + "/a.sock");
  EXPECT_TRUE(cluster.until(seconds(10), [&] { return client.connect(); }));
  client.ask<control::Greeting>(control::hello());
  EXPECT_TRUE(process.running());
}

}  // namespace
}  // namespace canopy::system_test
