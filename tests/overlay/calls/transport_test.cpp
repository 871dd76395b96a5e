#include "overlay/calls/transport.hpp"

#include <gtest/gtest.h>

#include "overlay/calls/census.hpp"

namespace canopy::calls {
namespace {

// This peer answers its own calls, and names one leaf, which never answers.
class PeerCalls : public testing::Test, public wire::TaskEnv {
 protected:
  MonoTime now() const override { return time; }
  WallTime wall_now() const override { return {}; }
  Random& random() override { return numbers; }
  PeerTable& peers() override { return table; }
  void send(PeerRef /*to*/, wire::Message /*message*/) override {}
  void wake_at(MonoTime /*deadline*/) override {}
  void after(Duration delay, std::function<void()> task) override {
    tasks.emplace(time + delay, std::move(task));
  }

  static PeerDescriptor make_peer(const std::string& name) {
    Id::Bytes id{};
    id[0] = static_cast<std::uint8_t>(name[0]);
    return {Id::from_bytes(id), 1, name, {}, 0, {}};
  }
  void serve(const PeerDescriptor& /*from*/, Call&& /*call*/, const OnAnswer& done) const {
    Answer answer;
    add_leaf(*answer.mutable_listing(), mute);
    done(std::move(answer));
  }
  void run() {
    while (!tasks.empty()) {
      const auto next = tasks.extract(tasks.begin());
      time = next.key();
      next.mapped()();
    }
  }

  MonoTime time{};
  Random numbers{1};
  PeerTable table;
  std::multimap<MonoTime, std::function<void()>> tasks;
  const PeerDescriptor self = make_peer("self");
  const PeerDescriptor mute = make_peer("mute");
  Transport transport{*this, table.intern(self), [] { return false; },
                      [](const Call&) { return Id{}; }, std::bind_front(&PeerCalls::serve, this)};
};

TEST_F(PeerCalls, ACensusFollowsLeavesAndReportsThoseThatDoNotAnswer) {
  Census census;
  take_census(transport, {self}, {}, [&](Census&& taken) { census = std::move(taken); });
  EXPECT_TRUE(census.entries.empty());
  run();
  EXPECT_EQ(error_of(census.entries.at(self.id).answer), errc{});
  EXPECT_EQ(error_of(census.entries.at(mute.id).answer), errc::timed_out);
}

TEST_F(PeerCalls, GivingUpEndsACallBeforeItsTimeout) {
  std::vector<errc> errors;
  transport.call(mute, {}, std::chrono::minutes(1),
                 [&](Answer&& answer) { errors.push_back(error_of(answer)); });
  transport.give_up(mute);
  run();
  EXPECT_EQ(errors, std::vector{errc::timed_out});
  EXPECT_LE(time, MonoTime{} + std::chrono::milliseconds(100));
}

}  // namespace
}  // namespace canopy::calls
