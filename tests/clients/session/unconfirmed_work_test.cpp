#include "clients/session/unconfirmed_work.hpp"

#include <string>

#include <gtest/gtest.h>

namespace canopy::clients {
namespace {

class UnconfirmedWorkTest : public ::testing::Test {
 protected:
  static constexpr std::size_t window = std::size_t{3} << 19;

  // Each job has 1 MiB, so two exceed the window.
  void send(int jobs) {
    for (int sent = 0; sent < jobs; ++sent) work.add({job});
  }

  const Message job = [] {
    Message message;
    message.payload = Payload(std::string(std::size_t{1} << 20, 'x'));
    return message;
  }();
  UnconfirmedWork work;
};

TEST_F(UnconfirmedWorkTest, AConfirmationMakesRoom) {
  send(2);
  EXPECT_TRUE(work.exceeds(window));
  work.confirm(1);
  EXPECT_FALSE(work.exceeds(window));
}

// Its confirmations may be waiting for results that are further jobs for itself.
TEST_F(UnconfirmedWorkTest, AWorkerThatHasFinishedAllItsJobsGetsMoreUpToALimit) {
  send(2);
  work.newly_finished(1);
  EXPECT_TRUE(work.exceeds(window));
  work.newly_finished(2);
  EXPECT_FALSE(work.exceeds(window));
  send(64);
  work.newly_finished(66);
  EXPECT_TRUE(work.exceeds(window));
}

}  // namespace
}  // namespace canopy::clients
