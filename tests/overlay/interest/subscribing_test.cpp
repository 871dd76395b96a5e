// Directories on a ring in virtual time.
#include <gtest/gtest.h>

#include <canopy/error.hpp>

#include "overlay/interest/directory/directories.hpp"
#include "overlay/scribe/mini_net.hpp"

namespace canopy::interest {
namespace {

using namespace std::chrono_literals;
using boost::system::error_code;
using Texts = std::vector<std::string>;

wire::GroupName named(const std::string& name) { return {name, "ann"}; }
Id id_of(const wire::GroupName& name) { return scribe::group_id(name, Id::bits); }

// A peer with at most one pattern.
struct PatternHost final : scribe::test::UpperLayer, Matcher::Subscriber {
  explicit PatternHost(scribe::test::Box& peer) : box(peer) { box.upper = this; }

  void tick() override { directories.tick(); }
  bool ready_to_publish(const Id& group, const wire::GroupName& name) override {
    return directories.ready_to_publish(group, name, Scope::first_segment);
  }
  void multicast(const wire::Multicast& message) override {
    if (directories.on_multicast(message)) return;
    received.emplace_back(message.body.view());
  }
  void lost(const Id& group, std::uint64_t, LossCause cause) override {
    directories.on_lost(group, cause, true);
    if (followed.contains(group)) missed(cause);
  }
  bool anycast(const wire::Anycast&) override { return false; }
  void detached(const Id&, error_code reason) override { failed(reason); }

  void activated() override { active = true; }
  void failed(error_code error) override { ADD_FAILURE() << error.message(); }
  void follow(const Id& group, const wire::GroupName& name) override {
    followed.insert(group);
    box.scribe().join(name,
                      [this, group](error_code error) { matcher.on_joined(handle, group, error); });
  }
  void unfollow(const Id& group) override {
    followed.erase(group);
    box.scribe().leave(group);
  }
  void missed(LossCause cause) override { losses.push_back(cause); }

  scribe::test::Box& box;
  Directories directories{box.net.config.scribe, box.scribe(), box};
  Matcher& matcher = directories.matcher();
  Matcher::Handle handle = 0;
  bool active = false;
  std::set<Id> followed;
  Texts received;
  std::vector<LossCause> losses;
};

class PatternRing : public testing::TestWithParam<int> {
 protected:
  void build() {
    net.build(16);
    std::vector<PatternHost*> spare;
    for (scribe::test::Box* box : net.live()) {
      PatternHost& host = hosts.emplace_back(*box);
      const auto is_root = [&](const auto& name) {
        return net.closest_live(id_of(name)) == box->ref;
      };
      if (std::ranges::none_of(groups, is_root)) spare.push_back(&host);
    }
    const auto first = net.random().below(spare.size() - 2);
    writer = spare[first];
    reader = spare[first + 1];
    other = spare[first + 2];
  }

  void subscribe(PatternHost* host, const std::string& pattern) {
    host->handle = host->matcher.add(named(pattern), *host);
    ASSERT_TRUE(net.run_until([&] { return host->active; }, 60s));
  }

  error_code publish(const std::string& group, const std::string& text) {
    const error_code error = net.publish(writer->box.ref, named(group), text).error;
    net.run_for(50ms);
    return error;
  }

  void drop_multicasts(const wire::GroupName& group) {
    net.lost = [id = id_of(group)](PeerRef, PeerRef, const wire::Message& message) {
      const auto* multicast = get_if<wire::Multicast>(&message);
      return multicast && multicast->group == id;
    };
  }

  const wire::GroupName eu = named("orders.eu");
  const std::vector<wire::GroupName> groups{eu, subscribers_group(eu), publishers_group(eu)};
  scribe::test::MiniNet net{static_cast<std::uint64_t>(GetParam())};
  std::deque<PatternHost> hosts;
  PatternHost* writer = nullptr;
  PatternHost* reader = nullptr;
  PatternHost* other = nullptr;
};

TEST_P(PatternRing, NewGroupsMatchFromTheirFirstMessage) {
  build();
  EXPECT_EQ(publish("orders.eu", "early"), errc::no_such_group);
  subscribe(reader, "orders.*");
  subscribe(other, "orders.>");
  for (const char* group : {"orders.eu", "orders.us", "orders.eu.paid"})
    EXPECT_FALSE(publish(group, group));
  EXPECT_EQ(publish("orders", "x"), errc::no_such_group);
  EXPECT_EQ(net.publish(writer->box.ref, {"orders.eu", "bob"}, "x").error, errc::no_such_group);
  net.run_for(12s);
  EXPECT_EQ(reader->received, (Texts{"orders.eu", "orders.us"}));
  EXPECT_EQ(other->received, (Texts{"orders.eu", "orders.us", "orders.eu.paid"}));
  EXPECT_TRUE(reader->losses.empty() && other->losses.empty());
}

TEST_P(PatternRing, EverythingAfterActivationArrivesOnceWhileGroupsAreBusy) {
  build();
  std::map<PatternHost*, Texts> expected;
  for (std::size_t step = 0; step < 240; ++step) {
    if (PatternHost& next = hosts[step / 30]; step % 30 == 20)
      next.handle = next.matcher.add(named("orders.>"), next);
    for (PatternHost& host : hosts) {
      if (host.active) expected[&host].push_back(std::to_string(step));
    }
    net.shout(hosts[4 * net.random().below(4)].box.ref,
              named("orders." + std::to_string(net.random().below(1 + step / 10))),
              std::to_string(step));
    net.run_for(Duration(net.random().below(4000)));
  }
  net.run_for(12s);
  EXPECT_GE(expected.size(), 6U);
  for (const auto& [host, texts] : expected) {
    for (const std::string& text : texts)
      EXPECT_EQ(std::ranges::count(host->received, text), 1) << text;
    EXPECT_TRUE(host->losses.empty());
  }
}

TEST_P(PatternRing, WithoutSubscribersOnlyTheFirstGroupWaits) {
  build();
  publish("plain", "x");
  EXPECT_EQ(writer->directories.requests(), 0U);
  for (const char* group : {"orders.a", "orders.b", "orders.c"}) publish(group, "x");
  EXPECT_EQ(writer->directories.requests(), 1U);
  EXPECT_TRUE(writer->box.scribe().groups().empty());
}

TEST_P(PatternRing, IdleGroupsAreLeftAndMatchAgain) {
  build();
  subscribe(reader, "orders.*");
  publish("orders.eu", "before");
  net.run_for(140s);
  EXPECT_TRUE(reader->followed.empty());
  publish("orders.eu", "after");
  net.run_for(12s);
  EXPECT_EQ(reader->received, (Texts{"before", "after"}));
  EXPECT_TRUE(reader->losses.empty());
}

TEST_P(PatternRing, FailureOfAnyRootLosesNothingSilently) {
  build();
  subscribe(reader, "orders.*");
  publish("orders.eu", "before");
  const PeerRef root = net.closest_live(id_of(groups[static_cast<std::size_t>(GetParam() % 3)]));
  GetParam() % 2 == 0 ? net.kill(root) : net.hang(root);
  net.shout(writer->box.ref, eu, "during", wire::AckMode::root);
  net.shout(writer->box.ref, named("orders.us"), "during", wire::AckMode::root);
  subscribe(other, "orders.>");
  const bool sent = !publish("orders.eu", "activated");
  net.run_for(30s);
  EXPECT_TRUE(std::ranges::count(reader->received, std::string("during")) == 2 ||
              !reader->losses.empty());
  EXPECT_TRUE(!sent || std::ranges::count(other->received, std::string("activated")) == 1 ||
              !other->losses.empty());
  reader->received = other->received = {};
  for (const char* group : {"orders.eu", "orders.us", "orders.new"})
    EXPECT_FALSE(publish(group, group));
  net.run_for(1s);
  EXPECT_EQ(reader->received, (Texts{"orders.eu", "orders.us", "orders.new"}));
  EXPECT_EQ(other->received, reader->received);
}

TEST_P(PatternRing, MissedAnnouncementOrPatternIsRepaired) {
  build();
  ASSERT_FALSE(net.create(writer->box.ref, eu));
  publish("orders.eu", "early");
  drop_multicasts(groups[GetParam() % 2 == 0 ? 1 : 2]);
  subscribe(reader, "orders.*");
  EXPECT_FALSE(publish("orders.eu", "missed"));
  net.lost = nullptr;
  net.run_for(12s);
  publish("orders.eu", "after");
  EXPECT_EQ(reader->received, (Texts{"missed", "after"}));
  EXPECT_TRUE(reader->losses.empty());
}

TEST_P(PatternRing, ASlowAnnouncementDoesNotHideAMessageJustBeforeTheJoin) {
  build();
  ASSERT_FALSE(net.create(writer->box.ref, eu));
  publish("orders.eu", "early");
  net.run_for(12s);
  drop_multicasts(publishers_group(eu));
  subscribe(reader, "orders.*");
  EXPECT_FALSE(publish("orders.eu", "missed"));
  EXPECT_FALSE(net.publish(other->box.ref, eu, "joins").error);
  net.lag = [this](PeerRef from, PeerRef, const wire::Message& message) {
    const bool is_slow = from == writer->box.ref && holds_alternative<wire::Publish>(message);
    return is_slow ? Duration(900ms) : Duration::zero();
  };
  net.run_for(12s);
  EXPECT_EQ(reader->received, (Texts{"joins", "missed"}));
  EXPECT_TRUE(reader->losses.empty());
}

TEST_P(PatternRing, HungSubscriberDelaysAPublishByOneTimeoutAtMost) {
  build();
  subscribe(reader, "orders.x.*");
  ASSERT_FALSE(net.create(writer->box.ref, eu));
  publish("orders.first", "x");
  net.hang(reader->box.ref);
  const MonoTime start = net.now();
  EXPECT_FALSE(publish("orders.eu", "x"));
  EXPECT_LT(net.now() - start, 4s);
}

TEST_P(PatternRing, LimitsOnCreatorsAndRatesSpareTheDirectory) {
  net.config.scribe.creators = std::make_shared<wire::Grant>();
  net.config.scribe.publish_messages_max = 1;
  build();
  subscribe(reader, "orders.*");
  EXPECT_EQ(publish("orders.eu", "unknown"), errc::no_such_group);
  ASSERT_FALSE(net.create(other->box.ref, eu));
  bool done = false;
  other->matcher.group_changed(eu, [&] { done = true; });
  ASSERT_TRUE(net.run_until([&] { return done; }, 1s));
  EXPECT_FALSE(publish("orders.eu", "created"));
  EXPECT_EQ(reader->received, Texts{"created"});
  EXPECT_TRUE(reader->losses.empty());
}

TEST_P(PatternRing, DepartureSendsWhatWaitsForAnAnnouncement) {
  build();
  ASSERT_FALSE(net.join(reader->box.ref, eu));
  net.shout(writer->box.ref, eu, "last");
  writer->box.peer->depart();
  net.run_for(3s);
  EXPECT_EQ(reader->received, Texts{"last"});
}

TEST_P(PatternRing, ARootThatDepartsDoesNotConfirmWhatWaitedForAnAnnouncement) {
  build();
  subscribe(reader, "orders.>");
  ASSERT_FALSE(net.join(other->box.ref, eu));
  scribe::test::Box& root = net[net.closest_live(id_of(eu))];
  error_code error;
  root.scribe().publish(eu, wire::AckMode::root, Buffer::copy_of("last"),
                        [&](const scribe::PublishOutcome& outcome) { error = outcome.error; });
  root.peer->depart();
  net.run_for(3s);
  EXPECT_EQ(error, errc::shutting_down);
  EXPECT_EQ(other->received, Texts{"last"});
}

INSTANTIATE_TEST_SUITE_P(Seeds, PatternRing, testing::Range(0, 6));

}  // namespace
}  // namespace canopy::interest
