// When a silent connection is replaced, and what both ends are told.
#include <filesystem>
#include <linux/filter.h>
#include <sys/socket.h>

#include <gtest/gtest.h>

#include "node/links/link_harness.hpp"
#include "node/links/outage_detector.hpp"
#include "node/links/tcp_state.hpp"

namespace canopy::net {
namespace {

using namespace std::chrono_literals;
using OutageState = OutageDetector::State;

// TCP's state when its data has been unacknowledged for this long.
PathState unacknowledged_for(Duration time, Duration first_timeout) {
  PathState path{.data_silence = 1h, .acknowledgement_silence = time, .timeout = first_timeout};
  for (; time >= path.timeout; path.timeout *= 2) {
    time -= path.timeout;
    ++path.timeouts;
  }
  return path;
}

TEST(OutageDetector, RedialsOnceTcpWaitsForSeconds) {
  Random random(1);
  for (int round = 0; round < 500; ++round) {
    const Duration first_timeout = 200ms + 1ms * static_cast<int>(random.below(2000));
    OutageDetector detector;
    for (Duration time = random.jittered(1s, 0.9); time < 60s; time += 250ms) {
      const PathState path = unacknowledged_for(time, first_timeout);
      const bool redials = detector.update(path) == OutageState::backed_off;
      ASSERT_FALSE(redials && (time < 2s || path.timeouts < 3));
      ASSERT_TRUE(redials || path.timeouts < 4);
    }
  }
}

TEST(OutageDetector, KeepsAConnectionWhosePeerIsHeardBetweenAttempts) {
  OutageDetector detector;
  for (Duration time = 1s; time < 60s; time += 250ms) {
    PathState path = unacknowledged_for(time, 200ms);
    path.acknowledgement_silence = path.timeout;
    ASSERT_EQ(detector.update(path), OutageState::retrying);
  }
}

TEST(OutageDetector, AnOutageLastsUntilTcpSendsAgain) {
  OutageDetector detector;
  PathState path = unacknowledged_for(5s, 200ms);
  EXPECT_EQ(detector.update(path), OutageState::backed_off);
  path.acknowledgement_silence = path.data_silence = 0s;
  EXPECT_EQ(detector.update(path), OutageState::backed_off);
  path.timeouts = 0;
  path.waited = 2s;
  EXPECT_EQ(detector.update(path), OutageState::backed_off);
  path.waited = 0s;
  EXPECT_EQ(detector.update(path), OutageState::answering);
}

// This process's socket at one end of the connection to the port: `getsockname` finds the accepted
// one, and `getpeername` the dialled one.
int connected_socket(std::uint16_t port, int (*end_of)(int, sockaddr*, socklen_t*)) {
  for (const auto& file : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int socket = std::stoi(file.path().filename());
    boost::asio::ip::tcp::endpoint end;
    auto size = static_cast<socklen_t>(end.capacity());
    if (getpeername(socket, end.data(), &size) == 0 && end.data()->sa_family == AF_INET &&
        end_of(socket, end.data(), &size) == 0 && end.port() == port)
      return socket;
  }
  return -1;
}

bool drop_packets_to(int socket) {
  sock_filter drop{BPF_RET | BPF_K, 0, 0, 0};
  const sock_fprog program{1, &drop};
  return setsockopt(socket, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

void pass_packets_to(int socket) {
  const int unused = 0;
  setsockopt(socket, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused);
}

// Probe 1 has gone from a to b, and probe 2 is stuck because b's socket receives nothing.
class LinkOutage : public ::testing::Test {
 public:
  void SetUp() override {
    send(1);
    ASSERT_TRUE(wait_for([&] { return b.inbox.size() == 1; }));
    socket_of_a = connected_socket(b.endpoint.port, getpeername);
    socket_of_b = connected_socket(b.endpoint.port, getsockname);
    ASSERT_GE(std::min(socket_of_a, socket_of_b), 0);
    if (!drop_packets_to(socket_of_b)) GTEST_SKIP() << "socket filters are not allowed";
    send(2);
  }

  void send(std::uint32_t nonce) { a.links->send(a.ref_of(b), testing::probe(nonce)); }
  bool wait_for(const std::function<bool()>& condition) {
    return testing::run_until(io, condition);
  }

  boost::asio::io_context io;
  testing::TestPeer a{io, {.name = "a"}};
  testing::TestPeer b{io, {.name = "b"}};
  int socket_of_a = -1;
  int socket_of_b = -1;
};

TEST_F(LinkOutage, AShortOneLosesNothing) {
  ASSERT_TRUE(wait_for([&] { return path_state(socket_of_a).value_or(PathState{}).timeouts > 0; }));
  pass_packets_to(socket_of_b);
  ASSERT_TRUE(wait_for([&] { return b.inbox.size() == 2; }));
  EXPECT_EQ(a.links->counters().dials, 1U);
  EXPECT_TRUE(a.disconnections.empty());
}

TEST_F(LinkOutage, ALostFrameDoesNotSeemToWaitOnTheNextLink) {
  for (std::uint32_t nonce = 3; nonce < 200; ++nonce) send(nonce);
  ASSERT_TRUE(wait_for([&] { return path_state(socket_of_a).value_or(PathState{}).timeouts > 0; }));
  const wire::LinkProgress before = a.links->progress(a.ref_of(b));
  ASSERT_LT(before.delivered, before.committed);
  ASSERT_TRUE(wait_for([&] { return a.connections.size() == 2; }));
  EXPECT_GE(a.links->progress(a.ref_of(b)).delivered, before.committed);
}

TEST_F(LinkOutage, ALongOneIsReportedAtBothEndsEvenIfTheResetIsLost) {
  ASSERT_TRUE(wait_for([&] { return a.connections.size() == 2; }));
  EXPECT_EQ(a.disconnections.at(0).second, Disconnect::broken);
  pass_packets_to(socket_of_b);
  send(3);
  ASSERT_TRUE(wait_for(
      [&] { return b.inbox.size() == 2 && b.disconnections.size() + b.unreachables.size() > 0; }));
  EXPECT_EQ(b.nonces(), (std::vector<std::uint32_t>{1, 3}));
  b.links->send(b.ref_of(a), testing::probe(4));
  ASSERT_TRUE(wait_for([&] { return !a.inbox.empty(); }));
  EXPECT_EQ(a.links->counters().dials, 2U);
}

}  // namespace
}  // namespace canopy::net
