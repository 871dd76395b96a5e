// Batches of anycasts, and messages that wait for a member with room.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <canopy/error.hpp>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe::test {
namespace {

class AnycastLineTest : public testing::Test {
 protected:
  // The first `members` peers are members. None of `refs` is the root.
  void build(std::size_t count, std::size_t members) {
    net.build(count);
    for (Box* box : net.live()) refs.push_back(box->ref);
    std::erase(refs, net.closest_live(group));
    for (std::size_t i = 0; i < members; ++i) ASSERT_FALSE(net.join(refs[i], prices));
    net.run_for(3s);
  }

  // Each message's payload is its number.
  void send(PeerRef from, std::uint32_t count, Patience patience = Patience::none) {
    wire::BatchWriter writer;
    const std::size_t first = sent;
    while (writer.count() < count) {
      const std::string text = std::to_string(sent++);
      writer.append({}, text, *wire::encoded_size({}, text, text.size()));
    }
    const auto done = [this, first](const AnycastOutcome& outcome) {
      for (std::uint32_t i = 0; i < outcome.count; ++i)
        EXPECT_TRUE(outcomes.emplace(first + outcome.offset + i, outcome).second);
    };
    net[from].scribe().anycast(prices, writer.finish().body, done,
                               {60s, patience, nullptr, count, stream});
  }

  wire::MessageId ask(PeerRef from) {
    const std::size_t number = sent++;
    return net[from].scribe().request(
        prices, *wire::encode_content({}, std::to_string(number)), {.within = 60s},
        [this, number](const RequestOutcome& outcome) { outcomes[number].error = outcome.error; });
  }

  bool all_end(Duration limit = 30s) {
    return net.run_until([this] { return outcomes.size() == sent; }, limit);
  }

  std::vector<std::size_t> taken_by(PeerRef member) {
    std::vector<std::size_t> numbers;
    for (const std::string& content : net[member].anycasts)
      numbers.push_back(std::stoul(std::string(*wire::plain_payload(content))));
    return numbers;
  }

  void expect_each_taken_once() {
    ASSERT_TRUE(all_end());
    net.run_for(10s);
    std::vector<std::size_t> all;
    for (const PeerRef ref : refs) {
      for (const std::size_t number : taken_by(ref)) {
        all.push_back(number);
        EXPECT_FALSE(outcomes.at(number).error) << number;
        EXPECT_EQ(outcomes.at(number).member, ref) << number;
      }
    }
    std::ranges::sort(all);
    EXPECT_EQ(all, in_order());
  }

  std::vector<std::size_t> in_order() const {
    std::vector<std::size_t> numbers;
    while (numbers.size() < sent) numbers.push_back(numbers.size());
    return numbers;
  }

  void reply(PeerRef member) {
    Box& box = net[member];
    box.scribe().reply(box.had.front(), 0, {}, [](boost::system::error_code) {});
    box.had.erase(box.had.begin());
    box.scribe().resume_anycasts(group);
  }

  // The member replies at once to `count` requests.
  void serve(PeerRef member, std::size_t count) {
    for (; count > 0; --count) {
      ASSERT_TRUE(net.run_until([&] { return !net[member].had.empty(); }, 1s));
      reply(member);
    }
  }

  MiniNet net{21};
  const Id group = group_id(prices, 160);
  std::vector<PeerRef> refs;
  std::size_t sent = 0;
  std::uint64_t stream = 0;
  std::map<std::size_t, AnycastOutcome> outcomes;
};

TEST_F(AnycastLineTest, MembersTakeTurnsWithFewBatches) {
  build(8, 4);
  for (int i = 0; i < 4; ++i) send(refs[5], 1000);
  expect_each_taken_once();
  for (std::size_t i = 0; i < 4; ++i) EXPECT_GT(taken_by(refs[i]).size(), 400U) << i;
  EXPECT_LT(net.sent("AnycastOffer"), 200U);
  EXPECT_LT(net.sent("Anycast"), 50U);
}

TEST_F(AnycastLineTest, SingleMessagesTakeTurnsExactly) {
  build(8, 4);
  send(refs[5], 4);  // which makes the peers measure their round trips
  net.run_for(3s);
  for (const PeerRef ref : refs) net[ref].anycasts.clear();
  for (int i = 0; i < 12; ++i) {
    send(refs[5], 1);
    net.run_for(700ms);
  }
  for (std::size_t i = 0; i < 4; ++i) EXPECT_EQ(taken_by(refs[i]).size(), 3U) << i;
}

TEST_F(AnycastLineTest, OneLateAnswerDoesNotCostAMemberItsTurns) {
  build(8, 4);
  send(refs[5], 4);
  net.run_for(3s);
  for (Box* box : net.live()) {
    box->anycasts.clear();
    box->peer->pastry().learn(refs[0], 200ms);
  }
  for (int i = 0; i < 12; ++i) {
    send(refs[5], 1);
    net.run_for(700ms);
  }
  EXPECT_EQ(taken_by(refs[0]).size(), 3U);
}

TEST_F(AnycastLineTest, AMemberThatDoesNotReadGetsFourOfABurst) {
  build(8, 3);
  net[refs[0]].reads = false;
  send(refs[5], 1000);
  expect_each_taken_once();
  EXPECT_EQ(taken_by(refs[0]).size(), 4U);
}

TEST_F(AnycastLineTest, MembersThatAllLagShareEvenly) {
  build(8, 3);
  for (std::size_t i = 0; i < 3; ++i) net[refs[i]].reads = false;
  send(refs[5], 900);
  expect_each_taken_once();
  for (std::size_t i = 0; i < 3; ++i) EXPECT_NEAR(taken_by(refs[i]).size(), 300, 60) << i;
}

TEST_F(AnycastLineTest, ASoleMemberGetsABurstInOrder) {
  build(8, 1);
  net[refs[0]].reads = false;
  for (int i = 0; i < 10; ++i) send(refs[5], 100);
  ASSERT_TRUE(all_end());
  EXPECT_EQ(taken_by(refs[0]), in_order());
}

TEST_F(AnycastLineTest, WhatFindsNoRoomFailsUnlessItWaits) {
  build(8, 1);
  net[refs[0]].reads = false;
  net[refs[0]].capacity = 10;
  send(refs[5], 30);
  ASSERT_TRUE(all_end(1s));
  for (const auto& [number, outcome] : outcomes)
    EXPECT_EQ(outcome.error, number < 10 ? boost::system::error_code() : errc::no_member) << number;
  send(refs[5], 5, Patience::until_deadline);
  EXPECT_FALSE(all_end(2s));
  net[refs[0]].capacity = 15;
  net[refs[0]].scribe().resume_anycasts(group);
  ASSERT_TRUE(all_end(25ms));
  EXPECT_EQ(taken_by(refs[0]).back(), 34U);
}

TEST_F(AnycastLineTest, TheLineIsBounded) {
  net.config.scribe.pending_publishes_max = 20;
  build(8, 0);
  send(refs[5], 30, Patience::until_deadline);
  net.run_for(1s);
  ASSERT_EQ(outcomes.size(), 10U);
  EXPECT_EQ(outcomes.begin()->first, 20U);
  EXPECT_EQ(outcomes.begin()->second.error, errc::queue_full);
}

TEST_F(AnycastLineTest, StreamsHaveABoundOfTheirOwn) {
  build(8, 0);
  stream = 1;
  for (int i = 0; i < 65; ++i) send(refs[5], 1024, Patience::until_deadline);
  stream = 0;
  send(refs[5], 1, Patience::until_deadline);
  net.run_for(1s);
  ASSERT_EQ(outcomes.size(), 1024U);
  EXPECT_EQ(outcomes.at(65'536).error, errc::queue_full);
}

TEST_F(AnycastLineTest, StreamsExpireOnlyWhenNothingIsTaken) {
  build(8, 1);
  Box& member = net[refs[0]];
  member.reads = false;
  member.capacity = 1;
  for (stream = 1; stream <= 2; ++stream) send(refs[5], 4, Patience::until_deadline);
  while (member.capacity < 6) {
    net.run_for(40s);
    ++member.capacity;
    member.scribe().resume_anycasts(group);
  }
  ASSERT_TRUE(all_end(61s));
  EXPECT_EQ(taken_by(refs[0]), (std::vector<std::size_t>{0, 1, 2, 3, 4, 5}));
  EXPECT_EQ(outcomes.at(7).error, errc::no_member);
}

TEST_F(AnycastLineTest, OffersThatQueueOnASlowLinkAreNotRepeated) {
  build(8, 1);
  int offers = 0;
  net.lag = [&](PeerRef, PeerRef, const wire::Message& message) {
    const auto* offer = get_if<wire::AnycastOffer>(&message);
    if (offer == nullptr) return Duration::zero();
    EXPECT_FALSE(offer->repeated);
    return Duration(++offers * 300ms);
  };
  for (int i = 0; i < 10; ++i) send(refs[5], 100);
  expect_each_taken_once();
  EXPECT_GE(offers, 10);
}

// Pastry sends a routed message another way if a hop's acknowledgement is late.
TEST_F(AnycastLineTest, ASearchThatIsReroutedIsTakenOnce) {
  build(40, 20);
  net.lag = [](PeerRef, PeerRef, const wire::Message& message) {
    return holds_alternative<wire::HopAck>(message) ? Duration(400ms) : Duration::zero();
  };
  std::uint64_t reroutes = 0;
  for (std::size_t i = 20; i < refs.size(); ++i) {
    send(refs[i], 1);
    net.run_for(2s);
    reroutes += net[refs[i]].peer->pastry().counters().reroutes;
  }
  EXPECT_GT(reroutes, 0U);
  expect_each_taken_once();
}

TEST_F(AnycastLineTest, LateAndLostMessagesDuplicateNothing) {
  build(8, 4);
  for (const char* kind : {"Anycast", "AnycastInvitation", "AnycastOffer", "AnycastReceipt"}) {
    int to_lose = 2;
    int to_delay = 2;
    net.lost = [&](PeerRef, PeerRef, const wire::Message& message) {
      return wire::type_name(message) == kind && to_lose-- > 0;
    };
    net.lag = [&](PeerRef, PeerRef, const wire::Message& message) {
      return wire::type_name(message) == kind && to_delay-- > 0 ? Duration(1200ms) : Duration(0);
    };
    send(refs[5], 200, Patience::until_deadline);
    expect_each_taken_once();
    net.lost = nullptr;
    net.lag = nullptr;
  }
}

TEST_F(AnycastLineTest, ARefusalOfAnOfferThatWasRepeatedDoesNotCount) {
  build(8, 2);
  PeerRef slow;
  net.lag = [&](PeerRef, PeerRef to, const wire::Message& message) {
    if (!holds_alternative<wire::AnycastOffer>(message) || (slow && to != slow))
      return Duration::zero();
    net[slow = to].willing = false;
    return Duration(1200ms);
  };
  send(refs[5], 1);
  ASSERT_TRUE(net.run_until([&] { return net.sent("AnycastReceipt") == 1; }, 2s));
  net[slow].willing = true;  // for the second copy
  expect_each_taken_once();
  EXPECT_EQ(outcomes.at(0).member, slow);
}

TEST_F(AnycastLineTest, ACopyOfAnOfferThatWasOvertakenIsNotTaken) {
  build(8, 2);
  PeerRef first;
  std::optional<wire::Message> held;
  net.lost = [&](PeerRef, PeerRef to, const wire::Message& message) {
    if (held || !holds_alternative<wire::AnycastOffer>(message)) return false;
    held = message;
    net[first = to].willing = false;
    return true;
  };
  send(refs[5], 1);
  ASSERT_TRUE(all_end());
  net[first].willing = true;
  net[first].peer->receive(refs[5], held.value());
  expect_each_taken_once();
}

TEST_F(AnycastLineTest, AMemberThatHangsHoldsUpOnlyWhatItWasOffered) {
  build(8, 3);
  send(refs[5], 30);
  ASSERT_TRUE(all_end());
  net.hang(refs[0]);
  send(refs[5], 1000);
  net.run_for(500ms);
  EXPECT_GT(outcomes.size(), 950U);
}

TEST_F(AnycastLineTest, OffersToAMemberThatCrashesGoToAnother) {
  build(8, 2);
  net.lost = [&](PeerRef, PeerRef to, const wire::Message& message) {
    if (to == refs[0] && holds_alternative<wire::AnycastOffer>(message)) net.kill(to);
    return false;
  };
  send(refs[5], 100);
  expect_each_taken_once();
  EXPECT_EQ(taken_by(refs[1]).size(), 100U);
}

TEST_F(AnycastLineTest, ARateLimitCoversAllMembersTogether) {
  net.config.scribe.publish_messages_max = 10;
  build(8, 4);
  send(refs[5], 100);
  net.run_for(3s);
  EXPECT_GE(outcomes.size(), 30U);
  EXPECT_LE(outcomes.size(), 41U);
  expect_each_taken_once();
}

TEST_F(AnycastLineTest, AnOfferNeedsTheRightToPublish) {
  build(8, 0);
  wire::AccessList access;
  access.publish = {false, {net.table().id(refs[5])}};
  ASSERT_FALSE(net.create(refs[5], prices, access).first);
  ASSERT_FALSE(net.join(refs[0], prices));
  for (const PeerRef sender : {refs[4], refs[5]}) {
    const PeerDescriptor& peer = net.table()[sender];
    net[refs[0]].peer->receive(sender, wire::AnycastOffer{.group = group,
                                                          .id = {peer.id, peer.incarnation, 1},
                                                          .body = Buffer::copy_of(peer.name),
                                                          .within_ms = 1000});
  }
  EXPECT_EQ(net[refs[0]].anycasts, std::vector{net.table()[refs[5]].name});
}

TEST_F(AnycastLineTest, ABurstOfRequestsIsServedInOrderWithoutPauses) {
  build(8, 1);
  net[refs[0]].capacity = 1;
  ask(refs[5]);
  serve(refs[0], 1);
  ASSERT_TRUE(all_end());
  const MonoTime begin = net.now();
  for (int i = 0; i < 1000; ++i) {
    ask(refs[5]);
    serve(refs[0], 1);
    ASSERT_TRUE(all_end());
  }
  const MonoTime middle = net.now();
  for (int i = 0; i < 1000; ++i) ask(refs[5]);
  serve(refs[0], 1000);
  ASSERT_TRUE(all_end());
  EXPECT_EQ(taken_by(refs[0]), in_order());
  EXPECT_LT(net.now() - middle, (middle - begin) * 5 / 4);
}

TEST_F(AnycastLineTest, ARequestWhoseSearchIsSlowIsNotOvertaken) {
  build(8, 1);
  net[refs[0]].capacity = 1;
  int searches = 0;
  net.lag = [&](PeerRef from, PeerRef, const wire::Message& message) {
    const bool is_slow =
        from == refs[5] && wire::type_name(message) == "Anycast" && ++searches % 5 == 0;
    return is_slow ? Duration(300ms) : Duration::zero();
  };
  for (int i = 0; i < 200; ++i) ask(refs[5]);
  for (int i = 0; i < 200; ++i) {
    net.run_for(i % 7 * 15ms);
    serve(refs[0], 1);
  }
  ASSERT_TRUE(all_end());
  EXPECT_GT(searches, 10);
  EXPECT_EQ(taken_by(refs[0]), in_order());
}

TEST_F(AnycastLineTest, TheOldestRequestOfAllRequestersGoesFirst) {
  build(8, 1);
  net[refs[0]].capacity = 1;
  for (const int requester : {3, 4, 4, 0, 5, 3, 3, 5, 0, 4, 3, 5}) {
    ask(refs[static_cast<std::size_t>(requester)]);
    net.run_for(20ms);
  }
  serve(refs[0], sent);
  EXPECT_EQ(taken_by(refs[0]), in_order());
}

TEST_F(AnycastLineTest, WhicheverResponderIsFreeFirstGetsTheNextRequest) {
  build(8, 3);
  for (std::size_t i = 0; i < 3; ++i) net[refs[i]].capacity = 1;
  for (int i = 0; i < 20; ++i) ask(refs[5]);
  net.run_for(1s);
  std::size_t next = 3;
  for (const std::size_t i : {2U, 0U, 0U, 1U, 2U, 1U}) {
    reply(refs[i]);
    net.run_for(25ms);
    EXPECT_EQ(taken_by(refs[i]).back(), next++);
  }
}

TEST_F(AnycastLineTest, AResponderThatJoinsGetsWaitingRequests) {
  build(8, 1);
  net[refs[0]].capacity = 1;
  for (int i = 0; i < 5; ++i) ask(refs[5]);
  net.run_for(3s);
  ASSERT_FALSE(net.join(refs[1], prices));
  net.run_for(200ms);
  EXPECT_EQ(taken_by(refs[1]), (std::vector<std::size_t>{1, 2, 3, 4}));
}

TEST_F(AnycastLineTest, AFartherResponderIsFoundWhileTheNearestKeepsCalling) {
  build(8, 1);
  ASSERT_FALSE(net.join(refs[5], prices));
  net[refs[5]].capacity = 1;
  net[refs[0]].scribe().leave(group);
  for (int i = 0; i < 500; ++i) ask(refs[5]);
  for (int step = 0; step < 400; ++step) {
    if (step == 100) net[refs[0]].scribe().join(prices, [](boost::system::error_code) {});
    net.run_for(1ms);
    if (!net[refs[5]].had.empty()) reply(refs[5]);
  }
  EXPECT_GT(taken_by(refs[0]).size(), 100U);
}

TEST_F(AnycastLineTest, RequestersThatCancelOrHangDoNotHoldUpTheLine) {
  build(8, 1);
  net[refs[0]].capacity = 1;
  std::vector<wire::MessageId> ids;
  for (std::size_t i = 2; i < 6; ++i) {
    ids.push_back(ask(refs[i]));
    net.run_for(50ms);
  }
  net[refs[3]].scribe().cancel_request(ids[1]);
  net.hang(refs[4]);
  reply(refs[0]);
  net.run_for(400ms);
  EXPECT_EQ(taken_by(refs[0]), (std::vector<std::size_t>{0, 3}));
}

}  // namespace
}  // namespace canopy::scribe::test
