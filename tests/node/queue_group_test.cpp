// Queue groups, direct subscriptions and patterns between nodes in one process.
#include <algorithm>
#include <future>
#include <map>
#include <set>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include <canopy/node.hpp>

namespace canopy {
namespace {

class QueueGroups : public testing::Test {
 protected:
  static constexpr const auto& later = boost::asio::use_future;

  ~QueueGroups() override {
    nodes_.clear();
    work_.reset();
    runner_.join();
  }

  Node& start(const std::string& name, const std::string& zone = "") {
    NodeOptions options{.name = name, .zone = zone};
    if (!nodes_.empty()) options.join = {nodes_.front()->self().addresses.front()};
    nodes_.push_back(std::make_unique<Node>(io_.get_executor(), options));
    nodes_.back()->async_start(later).get();
    return *nodes_.back();
  }

  static std::vector<std::future<PublishResult>> publish(Node& node, int count) {
    std::vector<std::future<PublishResult>> results;
    results.reserve(static_cast<std::size_t>(count));
    for (int number = 0; number < count; ++number) {
      const std::string text = std::to_string(number);
      results.push_back(node.async_publish({"jobs." + text, ""}, Payload(text), {}, later));
    }
    return results;
  }

  static Subscription join(Node& node, JoinOptions options) {
    options.pattern = true;
    return node.async_join({"jobs.*", ""}, options, later).get();
  }

  // Takes few events at a time, so that batches are divided.
  static std::vector<Message> drain(Subscription& subscription) {
    subscription.drain();
    std::vector<Message> messages;
    while (true) {
      for (Event& event : subscription.async_receive(7, later).get()) {
        if (std::holds_alternative<Detached>(event)) return messages;
        messages.push_back(std::get<Message>(std::move(event)));
      }
    }
  }

 private:
  boost::asio::io_context io_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{
      io_.get_executor()};
  std::vector<std::unique_ptr<Node>> nodes_;
  std::thread runner_{[this] { io_.run(); }};
};

TEST_F(QueueGroups, MemberThatDrainsUnderLoadLosesNothing) {
  Node& publisher = start("a");
  Subscription leaving = join(start("b"), {.queue_group = "q"});
  Subscription staying = join(start("c"), {.queue_group = "q"});
  auto results = publish(publisher, 20'000);
  std::vector<Message> taken = drain(leaving);
  std::vector<MessageId> ids;
  ids.reserve(results.size());
  for (auto& result : results) ids.push_back(result.get().id);
  for (Message& message : drain(staying)) taken.push_back(std::move(message));

  ASSERT_EQ(taken.size(), ids.size());
  std::ranges::sort(taken, {}, &Message::id);
  for (std::size_t number = 0; number < ids.size(); ++number) {
    ASSERT_EQ(taken[number].id, ids[number]);
    ASSERT_EQ(taken[number].group.name, "jobs." + std::to_string(number));
    ASSERT_EQ(taken[number].payload.view(), std::to_string(number));
  }
}

TEST_F(QueueGroups, NodeThatStopsHandsBackMoreThanTheOtherQueueHolds) {
  Node& publisher = start("a");
  Node& stopping = start("b");
  Subscription leaving = join(stopping, {.queue_group = "q"});
  for (auto& result : publish(publisher, 500)) result.get();
  const std::size_t received = leaving.async_receive(3, later).get().size();
  Subscription staying = join(publisher, {.queue_messages_max = 100, .queue_group = "q"});
  stopping.async_stop(later).get();
  std::set<std::size_t> numbers;
  for (std::size_t number = received; number < 500; ++number) {
    const auto message = std::get<Message>(staying.async_receive(1, later).get().at(0));
    const std::string text(message.payload.view());
    ASSERT_EQ(message.group.name, "jobs." + text);
    ASSERT_TRUE(numbers.insert(std::stoul(text)).second);
  }
  EXPECT_EQ(*numbers.begin(), received);
  EXPECT_TRUE(drain(leaving).empty());
}

TEST_F(QueueGroups, LastMemberKeepsItsQueueWhenItsNodeStops) {
  Node& node = start("a");
  Subscription member = join(node, {.queue_group = "q"});
  for (auto& result : publish(node, 100)) result.get();
  node.async_stop(later).get();
  EXPECT_EQ(drain(member).size(), 100U);
}

TEST_F(QueueGroups, MessagesOfAMemberThatLeavesFollowTheirKeys) {
  Node& node = start("a");
  const auto publish_keys = [&] {
    std::vector<std::future<PublishResult>> results(60);
    for (std::size_t number = 0; number < results.size(); ++number) {
      const std::string key = std::to_string(number);
      results[number] = node.async_publish({"jobs.x", ""}, Payload(key),
                                           {.headers = {{"key", key}}, .key = key}, later);
    }
    for (auto& result : results) result.get();
  };
  Node& other = start("b");
  Subscription leaving = join(other, {.queue_group = "q"});
  publish_keys();
  leaving.async_receive(1, later).get();  // the key "0"
  Subscription staying[] = {join(node, {.queue_group = "q", .identity = "x"}),
                            join(node, {.queue_group = "q", .identity = "y"})};
  leaving.leave();
  other.async_stop(later).get();  // which waits for the hand-back
  publish_keys();
  for (Subscription& member : staying) {
    std::map<std::string, int> counts;
    for (const Message& message : drain(member)) ++counts[message.headers.at(0).second];
    EXPECT_GT(counts.size(), 10U);
    for (const auto& [key, count] : counts) EXPECT_EQ(count, key == "0" ? 1 : 2) << key;
  }
}

TEST_F(QueueGroups, OwnZoneComesFirstWhileItHasRoom) {
  Node& publisher = start("a", "east");
  Subscription far = join(start("b", "west"), {.queue_group = "q"});
  Subscription near = join(
      start("c", "east"), {.queue_messages_max = 50, .flow = FlowPolicy::wait, .queue_group = "q"});
  for (auto& result : publish(publisher, 80)) result.get();
  EXPECT_EQ(drain(near).size(), 50U);
  EXPECT_EQ(drain(far).size(), 30U);
}

TEST_F(QueueGroups, DirectSubscriptionTakesLongNames) {
  Node& publisher = start("a");
  const GroupName name{std::string(1000, 'x'), ""};
  Subscription inbox = start("b").async_join(name, {.direct = true}, later).get();
  EXPECT_THROW(publisher.async_publish(name, Payload("refused"), {}, later).get(),
               boost::system::system_error);
  EXPECT_TRUE(
      publisher.async_publish(name, Payload("x"), {.long_name = true}, later).get().without_group);
  const std::vector<Message> taken = drain(inbox);
  ASSERT_EQ(taken.size(), 1U);
  EXPECT_EQ(taken.front().group.name, name.name);
}

TEST_F(QueueGroups, PeerThatStartsLaterKnowsTheMembersAtOnce) {
  Subscription member = join(start("a"), {.queue_group = "q"});
  for (const char* name : {"b", "c", "d", "e", "f"})
    for (auto& result : publish(start(name), 10)) result.get();
  EXPECT_EQ(drain(member).size(), 50U);
}

}  // namespace
}  // namespace canopy
