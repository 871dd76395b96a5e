#include "storage/dispatch/ring_directory.hpp"

#include <gtest/gtest.h>

#include "storage/dispatch/virtual_time.hpp"

namespace canopy::routing {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

// The directory of gateway "a". The test plays the store of gateway "b".
class RingDirectoryTest : public testing::Test, gateway::Service {
 protected:
  RingDirectoryTest() {
    other_.peer.name = "b";
    local_.attach(partition_, *this, [] { return true; });
    announce({});
  }

  // Gateway "b" announces a new version of its list.
  void announce(const Names& names) {
    listed_ = names;
    directory_.announced(other_, ++version_, "store", false);
    time_.run_for(1s);
  }
  void reserve(const std::string& name) { directory_.record(named(name), {partition_}); }
  void restart() { ++other_.id; }
  void wait(Duration time) { time_.run_for(time); }

  Names known() const {
    Names names;
    for (const auto& entry : *directory_.known_queues(partition_))
      names.push_back(entry.first.name);
    return names;
  }

 private:
  static QueueName named(const std::string& name) {
    QueueName queue;
    queue.name = name;
    return queue;
  }
  void call(queue::Caller, queue::Action, std::shared_ptr<gateway::Call> call) override {
    op::NamePage page;
    for (const std::string& name : listed_) page.names.push_back({named(name)});
    call->done(op::reply(page));
  }
  void cancelled(const std::shared_ptr<gateway::Call>&) override {}
  void give_back(QueueName, std::vector<std::string>) override {}

  const PartitionId partition_ = placement::embedded_partition("b");
  GatewayAddress other_;
  std::uint64_t version_ = 0;
  Names listed_;
  VirtualTime time_;
  VirtualLoop loop_{time_};
  LocalPartitions local_{loop_};
  Forwarder forwarder_{loop_, local_, 1, "", {}};
  Dispatcher dispatcher_{loop_, local_, forwarder_, 20s};
  RingDirectory directory_{loop_, local_, dispatcher_, placement::embedded_partition("a"), ""};
};

TEST_F(RingDirectoryTest, KeepsReservedNamesThatAListWasTooEarlyToContain) {
  reserve("first");
  reserve("second");
  announce({});
  EXPECT_EQ(known(), (Names{"first", "second"}));
  announce({"other", "second"});
  EXPECT_EQ(known(), (Names{"first", "other", "second"}));
}

TEST_F(RingDirectoryTest, DropsANameThatWasListedAndThenDeleted) {
  reserve("brief");
  announce({"brief"});
  announce({});
  EXPECT_EQ(known(), Names{});
}

TEST_F(RingDirectoryTest, DropsANameThatARestartedGatewayLacks) {
  reserve("interrupted");
  restart();
  announce({});
  EXPECT_EQ(known(), Names{});
}

TEST_F(RingDirectoryTest, DropsANameThatWasNeverCreated) {
  reserve("failed");
  wait(30s);
  announce({});
  EXPECT_EQ(known(), Names{});
}

}  // namespace
}  // namespace canopy::routing
