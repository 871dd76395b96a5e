// Counts the allocations of a lone publish, by replacing malloc and sendmsg in this program.
#include <algorithm>
#include <atomic>
#include <deque>
#include <filesystem>
#include <fstream>
#include <future>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>
#include <unistd.h>

#include <canopy/node.hpp>

// The sanitizers have their own malloc.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)

namespace {

std::atomic<bool> counts_allocations = false;
std::atomic<int> counted_allocations = 0;

void count_allocation() {
  if (counts_allocations.load(std::memory_order_relaxed)) ++counted_allocations;
}

}  // namespace

// NOLINTBEGIN(bugprone-reserved-identifier,readability-*,cert-dcl*): these names are glibc's.
extern "C" {
void* __libc_malloc(std::size_t);
void* __libc_memalign(std::size_t, std::size_t);

void* malloc(std::size_t size) noexcept {
  count_allocation();
  return __libc_malloc(size);
}

void* aligned_alloc(std::size_t alignment, std::size_t size) noexcept {
  count_allocation();
  return __libc_memalign(alignment, size);
}

ssize_t sendmsg(int socket, const msghdr* message, int flags) {
  counts_allocations = false;
  return syscall(SYS_sendmsg, socket, message, flags);
}
}
// NOLINTEND(bugprone-reserved-identifier,readability-*,cert-dcl*)

namespace canopy {
namespace {

bool is_another_thread_runnable() {
  int runnable = 0;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string status;
    std::getline(std::ifstream(thread.path() / "stat"), status);
    if (status.find(") R ") != std::string::npos) ++runnable;
  }
  return runnable > 1;
}

TEST(PublishCost, ALonePublishAllocatesAtMostSevenTimesBeforeItsFirstWrite) {
  const auto& later = boost::asio::use_future;
  boost::asio::io_context io;
  auto work = boost::asio::make_work_guard(io);
  std::thread runner([&] { io.run(); });
  std::vector<int> counts;
  {
    Node publisher(io.get_executor(), {.name = "publisher"});
    publisher.async_start(later).get();
    std::deque<Node> members;  // b is the root of the group
    std::vector<Subscription> subscriptions;
    for (const char* name : {"a", "b", "c"}) {
      Node& member = members.emplace_back(
          io.get_executor(),
          NodeOptions{.name = name, .join = {publisher.self().addresses.front()}});
      member.async_start(later).get();
      subscriptions.push_back(member.async_join({"quotes", ""}, {}, later).get());
    }
    const Payload payload(std::string(100, 'x'));
    const auto sends_directly = [&] {
      const NodeStatus status = publisher.async_status(later).get();
      return std::ranges::any_of(status.counters, [](const Counter& counter) {
        return counter.name == "route.messages_numbered" && counter.value != 0;
      });
    };
    // The first messages pass the root, until the publisher has its direct path.
    for (bool is_direct = false; counts.size() < 200; is_direct = is_direct || sends_directly()) {
      std::promise<boost::system::error_code> done;
      // A thread that was preempted while it delivered the previous message has yet to allocate
      // its next read.
      while (is_another_thread_runnable()) std::this_thread::yield();
      counted_allocations = 0;
      counts_allocations = true;
      publisher.async_publish(
          {"quotes", ""}, payload, {},
          [&](boost::system::error_code error, const PublishResult&) { done.set_value(error); });
      EXPECT_FALSE(done.get_future().get());
      if (is_direct) counts.push_back(counted_allocations);
      for (Subscription& subscription : subscriptions) subscription.async_receive(1, later).get();
    }
    EXPECT_EQ(publisher.async_tree({"quotes", ""}, later).get().routes, RouteState::sole_publisher);
  }
  work.reset();
  runner.join();
  // The median leaves out the timers and heartbeats that fall into a count.
  std::ranges::sort(counts);
  EXPECT_GE(counts[counts.size() / 2], 1);
  EXPECT_LE(counts[counts.size() / 2], 7);
  RecordProperty("allocations", counts[counts.size() / 2]);
}

}  // namespace
}  // namespace canopy

#endif
