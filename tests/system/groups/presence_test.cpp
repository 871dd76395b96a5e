// How many members there are, and what was published last, as
// peers tell it that are killed for real.
#include <algorithm>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <signal.h>

#include "support/cluster/cluster.hpp"
#include "support/cluster/figures.hpp"

namespace canopy::system_test {
namespace {

constexpr std::size_t peers = 10;
const wire::GroupName news{"news", ""};

class PresenceTest : public testing::Test {
 protected:
  PresenceTest()
      : cluster_({"--digit-bits", "2", "--leaf-set", "4", "--scribe-child-refresh", "2s",
                  "--scribe-child-expiry", "6s"}) {}

  // Every daemon but the last three is a member, and all members watch.
  void start() {
    cluster_.start(peers);
    ASSERT_TRUE(cluster_.becomes_one_ring(seconds(20) * slowness)) << cluster_.logs();
    for (std::size_t i = 0; i + 3 < peers; ++i) {
      cluster_[i].client().send(
          join_with(&control::Join::set_presence),
          [this, i](const control::AnswerEnvelope& envelope) { take(i, envelope); });
    }
    ASSERT_TRUE(becomes_right(peers - 3));
  }

  static control::RequestEnvelope join_with(void (control::Join::*option)(bool)) {
    auto request = control::group_request(&control::Request::mutable_join, news);
    (request.header.mutable_join()->*option)(true);
    return request;
  }

  void take(std::size_t daemon, const control::AnswerEnvelope& answer) {
    const auto* presence = control::get_if<control::Presence>(answer);
    if (!presence) return;
    shown_[daemon] = presence->members();
  }

  void kill(std::size_t daemon) {
    cluster_[daemon].process().signal(SIGKILL);
    dead_.push_back(daemon);
    shown_.erase(daemon);
  }

  bool is_dead(std::size_t daemon) const { return std::ranges::find(dead_, daemon) != dead_.end(); }

  // A daemon that is alive, and is not this one.
  Daemon& alive(std::optional<std::size_t> but = {}) {
    for (std::size_t i = peers; i-- > 0;)
      if (!is_dead(i) && i != but) return cluster_[i];
    throw std::runtime_error("nobody lives");
  }

  std::size_t index_of(const std::string& name) {
    for (std::size_t i = 0; i < peers; ++i)
      if (cluster_[i].name() == name) return i;
    throw std::runtime_error("no daemon " + name);
  }

  std::size_t root() { return index_of(alive().tree("news").at(0).peer.name); }

  // What the root counts, and what each watcher was told last.
  bool becomes_right(std::uint64_t members) {
    return cluster_.until(seconds(40) * slowness, [&] {
      const MemberCount counted =
          client::member_count_in(alive().client().call(control::call_request("members", news)));
      return counted.members == members && counted.complete && shown_.size() == members &&
             std::ranges::all_of(shown_,
                                 [&](const auto& watcher) { return watcher.second == members; });
    });
  }

  // The first that a member gets who joins through this daemon.
  control::AnswerEnvelope first_of(Daemon& daemon) {
    control::AnswerEnvelope first;
    const std::uint64_t id = daemon.client().send(
        join_with(&control::Join::set_last), [&](const control::AnswerEnvelope& envelope) {
          const bool joined = envelope.header.has_joined();
          if (!joined && first.header.id() == 0) first = envelope;
        });
    cluster_.until(seconds(30) * slowness, [&] { return first.header.id() != 0; });
    daemon.client().cancel(id);
    daemon.client().forget(id);
    return first;
  }

  Cluster cluster_;
  std::map<std::size_t, std::uint64_t> shown_;  // by watching daemon
  std::vector<std::size_t> dead_;
};

TEST_F(PresenceTest, TheLastMessageOutlivesTheRoot) {
  start();
  EXPECT_TRUE(first_of(alive(root())).header.has_no_last());
  for (const char* text : {"old", "new"}) {
    const auto publish = control::publish_request(news, text);
    alive(root()).client().ask<control::Published>(publish);
  }
  const auto expect_new = [this](Daemon& daemon) {
    const control::AnswerEnvelope first = first_of(daemon);
    const auto* message = control::get_if<control::Message>(first);
    ASSERT_TRUE(message) << daemon.name() << " has none";
    EXPECT_EQ(first.content().payload.view(), "new");
    EXPECT_TRUE(message->last());
  };
  expect_new(alive(root()));
  kill(root());
  expect_new(alive());  // at once
  kill(root());
  expect_new(alive());
}

TEST_F(PresenceTest, TheTreeIsShownWhileANewRootTakesOver) {
  cluster_.start(peers);
  ASSERT_TRUE(cluster_.becomes_one_ring(seconds(20) * slowness)) << cluster_.logs();
  alive().client().call(control::create_request(news, wire::GroupMode::ordered));
  kill(root());
  EXPECT_FALSE(is_dead(root()));
}

}  // namespace
}  // namespace canopy::system_test
