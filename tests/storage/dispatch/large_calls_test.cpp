// Large and lost calls between two gateways, in virtual time and on a real queue machine.
#include <gtest/gtest.h>

#include "storage/dispatch/dispatcher.hpp"
#include "storage/dispatch/virtual_time.hpp"
#include "storage/queue/loop.hpp"

namespace canopy::routing {
namespace {

using namespace std::chrono_literals;

class LargeCalls : public testing::TestWithParam<std::string>, gateway::Service {
 protected:
  LargeCalls() {
    owned_.attach(partition_, *this, [] { return true; });
    owner_.channel().watch({1, {}}, time.now());
    front_.channel().watch({2, {}}, time.now());
    dispatcher.set_owner(partition_, {2, {}});
    time.run_for(1s);
    queues.create(GetParam());
  }

  void fill(int count, std::size_t bytes) {
    for (int i = 0; i < count; ++i) queues.send(GetParam(), std::string(bytes, 'x'), "g");
  }

  Outcome forward(const std::shared_ptr<Request>& request) {
    return loop_.await<Outcome>(
        [this, request](const Reply& done) { dispatcher.send(partition_, request, done); });
  }

  // Returns the receive count of each message, and nothing after an error.
  queue::Texts receive(std::int64_t visibility_s = 600) {
    queue::ReceiveMessage action = queue::Loop::receiving(GetParam(), 100, visibility_s);
    if (is_fifo()) action.attempt_id = std::to_string(++attempts_);
    const auto request =
        std::make_shared<Request>(Request{queue::owner, action, nullptr, true, {}, time.now()});
    request->has_private_attempt = is_fifo();
    const Outcome outcome = forward(request);
    queue::Texts counts;
    if (outcome)
      for (const auto& message : get<queue::ReceiveMessageResult>(*outcome).messages)
        counts.push_back(message.attributes.at("ApproximateReceiveCount"));
    return counts;
  }

  static bool is_fifo() { return GetParam().ends_with(".fifo"); }

  VirtualTime time;
  queue::Loop queues{limits()};
  // Of the link from the owner.
  MonoTime broken_until;
  Duration time_per_byte{};

 private:
  static queue::Limits limits() {
    queue::Limits larger;
    larger.batch_entries_max = 100;
    return larger;
  }
  void catch_up() { queues.advance((time.now() - std::exchange(caught_up_, time.now())) / 1ms); }
  void call(queue::Caller, queue::Action action, std::shared_ptr<gateway::Call> call) override {
    catch_up();
    call->done(queues.try_ask(std::move(action)).value());
  }
  void cancelled(const std::shared_ptr<gateway::Call>&) override {}
  void give_back(QueueName name, std::vector<std::string> handles) override {
    catch_up();
    queues.machine->give_back(name, handles, queues.now(), queues);
    queues.settle();
  }
  void to_owner(const PeerDescriptor&, const Buffer& frame) {
    if (time.now() + 1s < broken_until && dispatcher.unanswered() > 0) return;
    loop_.after(1ms, [this, frame] { owner_.channel().receive(frame, time.now()); });
  }
  void to_front(const PeerDescriptor&, const Buffer& frame) {
    if (time.now() < broken_until) return;
    busy_until_ =
        std::max(busy_until_, time.now()) + static_cast<int>(frame.size()) * time_per_byte;
    loop_.after(busy_until_ - time.now(),
                [this, frame] { front_.channel().receive(frame, time.now()); });
  }

  const PartitionId partition_{"default", 0};
  MonoTime caught_up_ = time.now();
  MonoTime busy_until_;
  int attempts_ = 0;
  VirtualLoop loop_{time};
  LocalPartitions none_{loop_};
  LocalPartitions owned_{loop_};
  Forwarder front_{loop_, none_, 1, "s", std::bind_front(&LargeCalls::to_owner, this)};
  Forwarder owner_{loop_, owned_, 2, "s", std::bind_front(&LargeCalls::to_front, this)};

 protected:
  Dispatcher dispatcher{loop_, none_, front_, 20s};
};

INSTANTIATE_TEST_SUITE_P(Queues, LargeCalls, testing::Values("q", "q.fifo"));

TEST_P(LargeCalls, AReceiveEndsAtTheSizeLimitAndHidesNothingElse) {
  fill(12, 1 << 20);
  EXPECT_EQ(receive(), queue::Texts(10, "1"));
  EXPECT_EQ(queues.counts(GetParam()), (queue::Texts{"2", "10", "0"}));
  EXPECT_EQ(dispatcher.unanswered(), 0U);
}

TEST_P(LargeCalls, ACallBeyondTheChannelsLimitFailsAndLeavesTheChannelUsable) {
  queue::SendEntry entry;
  entry.body = queue::text(std::string(placement::Channel::message_bytes_max, 'x'));
  const queue::SendMessage action{queue::named(GetParam()), entry};
  const Outcome outcome = forward(
      std::make_shared<Request>(Request{queue::owner, action, nullptr, true, {}, time.now()}));
  ASSERT_FALSE(outcome);
  EXPECT_PRED2(queue::contains, outcome.error().message, "too large to pass between gateways");
  fill(1, 10);
  EXPECT_EQ(receive(), queue::Texts{"1"});
}

TEST_P(LargeCalls, ALostAnswerIsRepeatedAndNotCounted) {
  fill(3, 10);
  broken_until = time.now() + 10ms;
  EXPECT_EQ(receive(is_fifo() ? 1 : 0), queue::Texts(3, "1"));
  EXPECT_EQ(dispatcher.unanswered(), 1U);
}

TEST_P(LargeCalls, AReceiveThatFailsWithItsLinkIsUndoneWhenTheLinkReturns) {
  fill(3, 10);
  broken_until = time.now() + 20s;
  EXPECT_EQ(receive(), queue::Texts());
  time.run_for(20s);
  EXPECT_EQ(receive(), queue::Texts(3, "1"));
}

TEST_P(LargeCalls, ASlowLinkGetsSmallerAnswers) {
  fill(10, 300'000);
  time_per_byte = 2us;
  // A FIFO queue first repeats the same answer, until the call fails.
  if (is_fifo()) {
    EXPECT_EQ(receive(), queue::Texts());
  }
  EXPECT_EQ(receive(), queue::Texts{"1"});
  EXPECT_EQ(queues.counts(GetParam()), (queue::Texts{"9", "1", "0"}));
}

TEST(SentReceipts, KeepsTheNewestAnswersAndGivesEachBackOnce) {
  constexpr std::uint64_t kept = SentReceipts::handles_max / 10;
  const auto receipts = [](std::uint64_t id) {
    return placement::GiveBack{{}, {}, std::vector(10, std::to_string(id))};
  };
  for (const std::uint64_t count : {kept, kept + 1, 10 * kept}) {
    SentReceipts sent;
    for (std::uint64_t id = 1; id <= count; ++id) sent.add({1, id}, receipts(id), {});
    const std::uint64_t oldest = count - kept + 1;
    EXPECT_EQ(sent.withdraw({1, oldest - 1}), nullptr);
    EXPECT_NE(sent.withdraw({1, oldest}), nullptr);
    EXPECT_EQ(sent.withdraw({1, oldest}), nullptr);
    EXPECT_TRUE(sent.was_withdrawn(receipts(oldest)));
  }
}

}  // namespace
}  // namespace canopy::routing
