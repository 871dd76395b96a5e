#include "storage/dispatch/pool_watcher.hpp"

#include <gtest/gtest.h>

#include "storage/dispatch/virtual_time.hpp"

namespace canopy::routing {
namespace {

using namespace std::chrono_literals;

class PoolWatcherTest : public testing::Test {
 protected:
  PoolWatcherTest() {
    view.gateways = {{1, {}}, other};
    view.gateways_with_store = {other};
    view.partitions = {{0, 7, 9, 1500ms, other, ""}};
    view.renewals = {{1, 100}, {other.id, 100}};
  }

  void poll_for(Duration length) {
    for (Duration passed{}; passed < length; passed += 250ms) {
      ++view.renewals[1];
      watcher_.update(view);
      time_.run_for(250ms);
    }
  }

  const GatewayAddress other{2, {}};
  postgres::PoolView view;
  unsigned frames_sent = 0;

 private:
  VirtualTime time_;
  VirtualLoop loop_{time_};
  LocalPartitions local_{loop_};
  Forwarder forwarder_{loop_, local_, 1, "", [this](const auto&, const auto&) { ++frames_sent; }};
  Dispatcher dispatcher_{loop_, local_, forwarder_, 20s};
  PoolWatcher watcher_{loop_, forwarder_.channel(), dispatcher_, "default"};
};

TEST_F(PoolWatcherTest, ContactsAGatewayOnlyOnceItsRowHasChanged) {
  poll_for(1min);
  EXPECT_EQ(frames_sent, 0U);
  ++view.renewals[other.id];
  poll_for(250ms);
  EXPECT_EQ(frames_sent, 1U);
}

}  // namespace
}  // namespace canopy::routing
