// Links whose sockets move to I/O threads and back. The preset tsan checks these for races.
#include "node/links/io_threads.hpp"

#include <fstream>

#include <gtest/gtest.h>

#include "io/clock.hpp"
#include "node/links/link_harness.hpp"
#include "node/links/tls/certificate_authority.hpp"
#include "support/scratch_directory.hpp"

namespace canopy::net::testing {
namespace {

using namespace std::chrono_literals;

TEST(LinkLoad, IsBusyFromItsRateAndQuietBelowAQuarterOfIt) {
  const IoThreadOptions options{.busy_bytes_per_second = 1000, .period = 1s};
  LinkLoad load;
  MonoTime now{};
  std::uint64_t total = 0;
  const auto is_busy_after = [&](std::uint64_t bytes) {
    EXPECT_FALSE(load.is_due(options, now + 999ms));
    now += 1s;
    total += bytes;
    load.update(options, total, now);
    return load.level() == LinkLoad::Level::busy;
  };
  EXPECT_FALSE(is_busy_after(999));
  EXPECT_TRUE(is_busy_after(1000));
  EXPECT_TRUE(is_busy_after(250));
  EXPECT_FALSE(is_busy_after(249));
  EXPECT_FALSE(is_busy_after(999));
}

TEST(IoThreads, StartOnlyWhenNeededAndShareTheLinksEvenly) {
  IoThreads threads;
  EXPECT_EQ(threads.choose({.threads_max = 0}), nullptr);
  const IoThreadOptions two{.threads_max = 2};
  const node::EventLoop* unused = threads.choose(two).get();
  const auto first = threads.choose(two);
  const auto second = threads.choose(two);
  const auto third = threads.choose(two);
  EXPECT_EQ(first.get(), unused);
  EXPECT_NE(second, first);
  EXPECT_EQ(third, first);
  EXPECT_EQ(threads.choose(two), second);
}

// The parameter says whether the links use TLS.
class PumpedLinks : public ::testing::TestWithParam<bool> {
 protected:
  static constexpr IoThreadOptions always{2, 0, 1ms, true};

  std::unique_ptr<TestPeer> start(const std::string& name, const IoThreadOptions& threads,
                                  boost::asio::io_context* loop = nullptr) {
    PeerSettings settings{.name = name};
    settings.options.io_threads = threads;
    settings.options.stall_time_max = stall_time_max_;
    auto peer = std::make_unique<TestPeer>(loop ? *loop : io_, settings);
    if (!GetParam()) return peer;
    const CertifiedKey own = issue_certificate(authority_, name, wall_now() + 1h);
    const std::string folder = scratch_.path();
    const TlsFiles files{folder + "/ca", folder + "/own", folder + "/own"};
    std::ofstream(files.ca) << to_pem(*authority_.certificate);
    std::ofstream(files.key) << to_pem(*own.key) << to_pem(*own.certificate);
    peer->links->use_tls(std::make_shared<const TlsCredentials>(files), true);
    return peer;
  }

  static bool is_pumped(const TestPeer& peer) { return peer.links->counters().on_io_threads != 0; }

  // Sends probes both ways until the condition holds, and then waits for those under way.
  void chat_until(TestPeer& a, TestPeer& b, const std::function<bool()>& condition) {
    const auto end = std::chrono::steady_clock::now() + deadline;
    while (!condition()) {
      ASSERT_LT(std::chrono::steady_clock::now(), end);
      a.links->send(a.ref_of(b), probe(1));
      b.links->send(b.ref_of(a), probe(1));
      ASSERT_TRUE(run_until(io_, [&] {
        run_ready(other_io_);
        return !a.inbox.empty() && !b.inbox.empty();
      }));
      a.inbox.clear();
      b.inbox.clear();
      io_.run_for(1ms);
    }
  }

  // Returns the bodies, of random sizes up to 1 MiB.
  std::vector<std::string_view> send_burst(TestPeer& from, const TestPeer& to, std::size_t bytes) {
    std::vector<std::string_view> sent;
    for (std::size_t total = 0; total < bytes; total += sent.back().size()) {
      const std::size_t size = 1 + random_.below(std::uint64_t{1} << random_.below(21));
      sent.push_back(noise_.view().substr(noise_.size() - size));
      from.links->send(from.ref_of(to),
                       multicast(sent.size(), noise_.slice(noise_.size() - size, size)));
    }
    return sent;
  }

  void expect_burst(TestPeer& peer, const std::vector<std::string_view>& sent) {
    ASSERT_TRUE(run_until(io_, [&] {
      run_ready(other_io_);
      return peer.inbox.size() >= sent.size();
    }));
    ASSERT_EQ(peer.inbox.size(), sent.size());
    for (std::size_t i = 0; i < sent.size(); ++i)
      ASSERT_TRUE(get<wire::Multicast>(peer.inbox[i].message).body.view() == sent[i]) << i;
    peer.inbox.clear();
  }

  Buffer make_noise() {
    std::string noise(1 << 20, '\0');
    for (char& byte : noise) byte = static_cast<char>(random_.next());
    return Buffer::copy_of(noise);
  }

  boost::asio::io_context io_;
  boost::asio::io_context other_io_;  // for a peer that stops reading
  Duration stall_time_max_ = 30s;
  Random random_{1};
  const Buffer noise_ = make_noise();
  CertifiedKey authority_ = create_authority(wall_now() + 2h);
  const ScratchDirectory scratch_;
};

TEST_P(PumpedLinks, KeepEveryMessageInOrderWhileTheyMoveBackAndForth) {
  // With so short a period, links also move in the middle of a burst.
  const IoThreadOptions restless{2, 4e6, 200us, true};
  const auto a = start("a", restless);
  const auto b = start("b", restless);
  chat_until(*a, *b, [&] { return !a->connections.empty(); });
  int returns = 0;
  for (int round = 0; round < 2000 && returns < 20; ++round) {
    const auto to_b = send_burst(*a, *b, 1 << 20);
    const auto to_a = send_burst(*b, *a, round % 2 == 0 ? 1 << 20 : 1);
    expect_burst(*b, to_b);
    expect_burst(*a, to_a);
    returns += is_pumped(*a) || is_pumped(*b) ? 1 : 0;
    chat_until(*a, *b, [&] { return !is_pumped(*a) && !is_pumped(*b); });
  }
  EXPECT_EQ(returns, 20);
  EXPECT_EQ(a->links->counters().lost + b->links->counters().lost, 0U);
  EXPECT_EQ(a->links->counters().stream.frames_out, b->links->counters().stream.frames_in);
}

TEST_P(PumpedLinks, StayOnTheirThreadWithOneCoreOrWithinAMachine) {
  const auto a = start("a", {0, 0, 1ms, true});
  const auto b = start("b", {2, 0, 1ms, false});
  for (int round = 0; round < 5; ++round) {
    expect_burst(*b, send_burst(*a, *b, 1 << 20));
    io_.run_for(2ms);
    EXPECT_FALSE(is_pumped(*a) || is_pumped(*b));
  }
}

TEST_P(PumpedLinks, DeliverWhatIsQueuedBeforeAShutdown) {
  const auto a = start("a", always);
  const auto b = start("b", always);
  chat_until(*a, *b, [&] { return is_pumped(*a) && is_pumped(*b); });
  const auto sent = send_burst(*a, *b, 5 << 20);
  bool done = false;
  a->links->shutdown([&] { done = true; });
  expect_burst(*b, sent);
  ASSERT_TRUE(run_until(io_, [&] { return done && !b->disconnections.empty(); }));
  EXPECT_EQ(b->disconnections.back().second, Disconnect::closed);
}

TEST_P(PumpedLinks, NoticeAPeerThatEndsInMidStream) {
  const auto a = start("a", always);
  auto b = start("b", always);
  chat_until(*a, *b, [&] { return is_pumped(*a) && is_pumped(*b); });
  send_burst(*a, *b, 8 << 20);
  send_burst(*b, *a, 8 << 20);
  ASSERT_TRUE(run_until(io_, [&] { return !b->inbox.empty(); }));
  b.reset();
  EXPECT_TRUE(run_until(io_, [&] { return !a->disconnections.empty(); }));
}

// The receiver's I/O thread still runs, so only its limit can hold the sender back.
TEST_P(PumpedLinks, StallWhenTheReceiversOwnThreadStops) {
  stall_time_max_ = 500ms;
  const auto a = start("a", always);
  const auto b = start("b", always, &other_io_);
  chat_until(*a, *b, [&] { return is_pumped(*a) && is_pumped(*b); });
  const PeerRef receiver = a->ref_of(*b);
  ASSERT_TRUE(run_until(io_, [&] {
    if (a->links->queued_bytes(receiver) == 0) send_burst(*a, *b, 1 << 20);
    return a->links->counters().stalled != 0;
  }));
  EXPECT_LT(a->links->counters().stream.bytes_out, std::uint64_t{64} << 20);
}

INSTANTIATE_TEST_SUITE_P(All, PumpedLinks, ::testing::Bool(),
                         [](const auto& test) { return test.param ? "Tls" : "Plain"; });

}  // namespace
}  // namespace canopy::net::testing
