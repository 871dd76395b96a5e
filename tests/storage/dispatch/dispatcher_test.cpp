#include "storage/dispatch/dispatcher.hpp"

#include <gtest/gtest.h>

#include "storage/dispatch/virtual_time.hpp"

namespace canopy::routing {
namespace {

class DispatcherTest : public testing::Test, gateway::Service {
 protected:
  DispatcherTest() {
    local_.attach(partition_, *this, [this] { return has_lease; });
  }

  Outcome send(queue::Action action, bool repeatable, std::optional<MonoTime> basis = {}) {
    const auto request = std::make_shared<Request>(
        Request{{}, std::move(action), nullptr, repeatable, {}, {}, basis});
    return loop_.await<Outcome>(
        [this, request](const Reply& done) { dispatcher_.send(partition_, request, done); });
  }

  MonoTime now() const { return time_.now(); }

  std::function<Outcome()> first_answer;
  bool has_lease = true;
  int calls = 0;
  std::vector<std::string> given_back;

 private:
  void call(queue::Caller, queue::Action, std::shared_ptr<gateway::Call> call) override {
    call->done(calls++ == 0 ? first_answer() : Outcome(queue::Done{}));
  }
  void cancelled(const std::shared_ptr<gateway::Call>&) override {}
  void give_back(QueueName, std::vector<std::string> handles) override {
    given_back = std::move(handles);
  }

  const PartitionId partition_{"default", 0};
  VirtualTime time_;
  VirtualLoop loop_{time_};
  LocalPartitions local_{loop_};
  Forwarder forwarder_{loop_, local_, 1, "", {}};
  Dispatcher dispatcher_{loop_, local_, forwarder_, std::chrono::seconds(20)};
};

TEST_F(DispatcherTest, RepeatsACallWithAnUnknownOutcomeOnlyIfThatIsSafe) {
  first_answer = [] { return queue::unavailable_because("test"); };
  EXPECT_FALSE(send(queue::SendMessage{}, false));
  EXPECT_EQ(std::exchange(calls, 0), 1);
  EXPECT_TRUE(send(queue::DeleteMessage{}, true));
  EXPECT_EQ(calls, 2);
}

TEST_F(DispatcherTest, RepeatsAnyCallThatHadNoEffect) {
  first_answer = [] { return queue::not_executed_because("test"); };
  EXPECT_TRUE(send(queue::SendMessage{}, false));
  EXPECT_EQ(calls, 2);
}

TEST_F(DispatcherTest, RefusesACallThatRestsOnFactsFromBeforeThePartitionWasOpened) {
  first_answer = [] { return queue::Done{}; };
  EXPECT_TRUE(send(queue::CreateQueue{}, true, now() - Duration(1)).error().not_executed);
  EXPECT_EQ(calls, 0);
  EXPECT_TRUE(send(queue::CreateQueue{}, true, now()));
}

TEST_F(DispatcherTest, WithholdsAnAnswerThatComesAfterTheLease) {
  first_answer = [this] {
    has_lease = false;
    queue::ReceiveMessageResult result;
    result.messages.emplace_back().receipt_handle = "handle";
    return result;
  };
  EXPECT_TRUE(failed_with(send(queue::ReceiveMessage{}, false), ErrorCode::service_unavailable));
  EXPECT_EQ(given_back, std::vector<std::string>{"handle"});
}

}  // namespace
}  // namespace canopy::routing
