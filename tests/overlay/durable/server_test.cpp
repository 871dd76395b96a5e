// A gateway's maintenance of its logs, with scripted storage and a root in virtual time.
#include "overlay/durable/server.hpp"

#include <deque>
#include <map>

#include <gtest/gtest.h>

#include "overlay/durable/calls.hpp"
#include "overlay/durable/inventory.hpp"
#include "overlay/durable/rivals.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::durable {
namespace {

class LogMaintenance : public testing::Test, public wire::TaskEnv {
 protected:
  using Kinds = std::vector<Call::Kind>;

  static wire::GroupState definition(std::uint64_t store, std::uint64_t time,
                                     std::uint32_t life = 0) {
    const wire::GroupName name{std::string(255, 'n'), "ann"};
    return {.group = scribe::group_id(name, Id::bits),
            .name = name,
            .mode = wire::GroupMode::durable,
            .created = true,
            .life = life,
            .first_store = store,
            .log_created_ms = time};
  }

  MonoTime now() const override { return box.now(); }
  WallTime wall_now() const override { return {}; }
  Random& random() override { return box.random(); }
  PeerTable& peers() override { return box.peers(); }
  void send(PeerRef to, wire::Message message) override { box.send(to, std::move(message)); }
  void wake_at(MonoTime deadline) override { box.wake_at(deadline); }
  void after(Duration /*delay*/, Host::Task task) override { tasks.push_back(std::move(task)); }

  void run(int rounds) {
    for (; rounds > 0; --rounds) {
      for (const Host::Task& task : std::exchange(tasks, {})) task();
      net.run_for(std::chrono::milliseconds(10));
    }
  }

  // Returns the changes that the gateway makes to a log with the definition `stored`.
  Kinds reconcile(const wire::GroupState& stored, const wire::GroupState& at_root) {
    box.scribe().offer(at_root, [](auto, const auto&) {});
    server.set_storage(
        [=, this](const Id& group, const Call& call, const OnAnswer& done) {
          if (call.kind() != Call::GET_DEFINITION) changes.push_back(call.kind());
          Answer answer = failure(group == stored.group ? errc{} : errc::no_such_group);
          answer.set_definition(wire::encode_state(stored));
          tasks.emplace_back([=]() mutable { done(std::move(answer)); });
        },
        stored.first_store);
    server.maintain(stored.group);
    run(50);
    return std::exchange(changes, {});
  }

  scribe::test::MiniNet net{1};
  scribe::test::Box& box = [this]() -> auto& {
    net.build(1);
    return *net.live().front();
  }
  ();
  std::deque<Host::Task> tasks;
  Kinds changes;
  Location other_log;
  Host host{box.scribe(), *this, box.ref, [] { return false; }};
  Server server{host, [this](const Call&, const Finder::Found& found) { found(other_log); }};
};

TEST_F(LogMaintenance, AForwardingGatewayServesALogWhoseOwnerIsNotFound) {
  const auto forward = [](const PeerDescriptor&, Call&&, const OnAnswer& done) {
    Answer answer;
    answer.set_detail("owner");
    answer.set_store(7);
    done(std::move(answer));
  };
  calls::Transport transport(*this, box.ref, host.is_stopping, link_lane_of, forward);
  Finder finder(host, transport);
  Location found;
  finder.find({"g", "ann"}, [&](const Location& location) { found = location; });
  run(200);
  EXPECT_EQ(found.home.value_or(PeerDescriptor{}).id, peers().id(box.ref));
  EXPECT_EQ(found.preferred_store, 7U);
}

TEST_F(LogMaintenance, AListingEndsWhenItIsFullOrLateAndTheNextOneContinues) {
  std::map<Id, std::string> names;
  while (names.size() < listed_groups_max + 200) {
    const std::string name = std::to_string(names.size());
    names.emplace(Id::hash_of(name), name);
  }
  std::size_t page_size = 0;
  const auto shelf = std::make_shared<LogShelf>();
  shelf->read = [&](const std::optional<Id>& after, const auto& done) {
    LogPage page;
    auto at = after ? names.upper_bound(*after) : names.begin();
    for (; at != names.end() && page.logs.size() < page_size; ++at)
      page.logs.push_back({{.group = at->first, .name = {at->second, "ann"}}, {}, {}});
    if (at != names.end()) page.next = page.logs.back().definition.group;
    tasks.emplace_back([=]() mutable { done(std::move(page)); });
  };
  Inventory inventory(host);
  inventory.add_shelf(shelf);
  // Each page takes 10 ms, so an answer has time for 200.
  for (const auto& [size, answers] : {std::pair{64U, 2}, {2U, 3}}) {
    page_size = size;
    auto missing = names;
    Call call;
    for (int left = answers; left > 0; --left) {
      Listing listing;
      inventory.list({}, call, [&](Answer&& answer) { listing = answer.listing(); });
      run(300);
      for (const auto& log : listing.logs()) EXPECT_EQ(missing.erase(Id::hash_of(log.name())), 1U);
      ASSERT_EQ(listing.end().empty(), left == 1);
      call.mutable_list()->set_after(listing.end());
    }
    EXPECT_TRUE(missing.empty());
  }
}

TEST_F(LogMaintenance, ALogIsSetAsideOnlyForAnOlderOneThatExists) {
  EXPECT_EQ(reconcile(definition(3, 20), definition(1, 10)), Kinds{});
  other_log.stores[1] = {};
  EXPECT_EQ(reconcile(definition(3, 20), definition(1, 10)), Kinds{});
  other_log.home.emplace();
  EXPECT_EQ(reconcile(definition(1, 10), definition(3, 20)), Kinds{});
  EXPECT_EQ(reconcile(definition(3, 20), definition(1, 10)), Kinds{Call::SET_ASIDE});
  EXPECT_TRUE(scribe::valid_name(set_aside_definition(definition(3, 20)).name));
}

TEST_F(LogMaintenance, ADeletionDoesNotRemoveTheLogOfAnotherCreation) {
  EXPECT_TRUE(is_rival(definition(3, 5), definition(1, 10, 1)));
  EXPECT_FALSE(is_rival(definition(1, 10), definition(1, 10, 1)));
  EXPECT_EQ(reconcile(definition(3, 20), definition(1, 10, 2)), Kinds{Call::SET_ASIDE});
  EXPECT_EQ(reconcile(definition(3, 5), definition(1, 10, 2)), Kinds{Call::SET_DEFINITION});
}

TEST_F(LogMaintenance, FailingLogsStarveNoOthers) {
  std::set<Id> visited;
  server.set_storage([&](const Id& group, const Call&, const OnAnswer& done) {
    visited.insert(group);
    tasks.emplace_back([done] { done(failure(errc::unavailable)); });
  });
  for (const std::size_t count : {31U, 33U, 320U}) {  // 32 run at a time
    for (std::size_t log = 0; log < count; ++log) server.maintain(Id::hash_of(std::to_string(log)));
    run(50);
    EXPECT_EQ(visited.size(), count);
  }
}

}  // namespace
}  // namespace canopy::durable
