#include <set>

#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include "storage/queue/api/arn.hpp"
#include "storage/topic/message/trail.hpp"
#include "storage/topic/simulated_host.hpp"
#include "support/seeds.hpp"

namespace canopy::topic {
namespace {

using queue::Texts;

constexpr Millis minute = 60'000;

// One topic on a simulated host.
struct Scene {
  explicit Scene(std::string topic, std::uint64_t seed = 1) : host(seed), name(std::move(topic)) {
    TextMap attributes;
    if (name.ends_with(".fifo"))
      attributes = {{"FifoTopic", "true"}, {"ContentBasedDeduplication", "true"}};
    ask("CreateTopic", {{"Name", name}}, attributes);
    host.endpoint = [this](const HttpPost& post) {
      posts.emplace_back(post.body.view());
      post_times.push_back(host.now());
      return Attempt{host.random.chance(endpoint_failure_rate) ? Attempt::retry
                                                               : Attempt::delivered};
    };
  }

  json::object ask(const std::string& action, const TextMap& parameters = {},
                   const TextMap& attributes = {}) {
    json::object members = to_json(parameters);
    members["TopicArn"] = name;
    members["Attributes"] = to_json(attributes);
    return host.ask(action, std::move(members));
  }

  void subscribe_queue(const std::string& queue) {
    host.queues.create(queue);
    ask("Subscribe", {{"Protocol", "sqs"}, {"Endpoint", queue}}, {{"RawMessageDelivery", "true"}});
  }

  // Returns the parameters of ConfirmSubscription.
  TextMap subscribe_endpoint(const std::string& retry_policy) {
    ask("Subscribe", {{"Protocol", "http"}, {"Endpoint", "http://subscriber.invalid"}},
        {{"RawMessageDelivery", "true"},
         {"DeliveryPolicy", R"({"healthyRetryPolicy":{)" + retry_policy + "}}"}});
    host.run_for(1'000);
    post_times.clear();
    return {
        {"Token", Parameters(*parse_json_object(std::exchange(posts, {}).at(0))).text("Token")}};
  }

  // Tries until the message is acknowledged.
  json::object publish(const std::string& text) {
    for (;;) {
      try {
        return ask("Publish", {{"Message", text}, {"MessageGroupId", "g"}});
      } catch (const Rejection& rejection) {
        if (rejection.status() != 503) throw;
        host.run_for(1);
      }
    }
  }

  // Calls send(text) for 40 messages amid storage errors and crashes, and lets delivery finish.
  Texts send_with_faults(const std::function<void(const std::string&)>& send) {
    Texts sent;
    host.fault_rate = 0.08;
    while (sent.size() < 40) {
      send(sent.emplace_back(std::to_string(sent.size())));
      host.run_for(host.random.below(host.random.chance(0.1) ? 1'000 : 8));
      if (host.random.chance(0.1)) host.crash();
    }
    host.fault_rate = endpoint_failure_rate = 0;
    host.run_for(3 * minute);
    return sent;
  }

  Texts drain(const std::string& queue) {
    Texts bodies;
    for (auto batch = host.queues.receive(queue); !batch.empty();
         batch = host.queues.receive(queue))
      for (const queue::Message& message : batch) {
        bodies.emplace_back(message.body.view());
        host.queues.remove(queue, message.receipt_handle);
      }
    return bodies;
  }

  // The number of stored records in these tables of records.hpp.
  std::size_t stored(std::string_view tables) const {
    return std::ranges::count_if(host.queues.store->entries, [tables](const auto& entry) {
      return entry.first[0] == 'e' && tables.find(entry.first[9]) != std::string_view::npos;
    });
  }

  SimulatedHost host;
  std::string name;
  double endpoint_failure_rate = 0;
  Texts posts;
  std::vector<Millis> post_times;
};

TEST(TopicService, WarnsOfFilterKeysThatAreNull) {
  const auto warning = [](const std::string& policy) {
    Scene scene("t");
    scene.ask("Subscribe", {{"Protocol", "sqs"}, {"Endpoint", "q"}},
              {{"FilterPolicyScope", "MessageBody"}, {"FilterPolicy", policy}});
    return scene.host.last_warning;
  };
  EXPECT_NE(warning(R"({"kind":null})").find("filters nothing: kind."), std::string::npos);
  EXPECT_NE(warning(R"({"$or":[{"a":{"b":null,"c":[1]}},{"d":[1]}]})").find("nothing: a.b."),
            std::string::npos);
  EXPECT_EQ(warning(R"({"kind":[null,{"prefix":"p","suffix":null}]})"), "");
}

TEST(TopicService, CountsWhatADeletionDiscards) {
  for (const char* action : {"Unsubscribe", "DeleteTopic"}) {
    Scene scene("t");
    const json::object confirmed =
        scene.ask("ConfirmSubscription", scene.subscribe_endpoint(R"("numRetries":50)"));
    scene.endpoint_failure_rate = 1;
    for (const char* text : {"a", "b", "c"}) scene.publish(text);
    scene.host.run_for(1'000);
    scene.ask(action, {{"SubscriptionArn", Parameters(confirmed).text("SubscriptionArn")}});
    EXPECT_EQ(scene.host.counts[Count::discarded], 3U) << action;
    EXPECT_TRUE(scene.host.last_warning.starts_with("discarded 3 ")) << action;
  }
}

TEST(TopicService, FifoQueuesGetEachMessageOnceAndInOrderDespiteFaults) {
  for (std::uint64_t seed = 0; seed < seeds_or(500); ++seed) {
    Scene scene("t.fifo", seed);
    const Texts queues{"a.fifo", "b.fifo", "c.fifo"};
    for (const std::string& queue : queues) scene.subscribe_queue(queue);
    const Texts sent =
        scene.send_with_faults([&](const std::string& text) { scene.publish(text); });
    for (const std::string& queue : queues) ASSERT_EQ(scene.drain(queue), sent) << "seed " << seed;
    ASSERT_EQ(scene.stored("djr"), 0U) << "seed " << seed;
  }
}

TEST(TopicService, QueuesAndEndpointsGetEachMessageDespiteFaults) {
  for (std::uint64_t seed = 0; seed < seeds_or(500); ++seed) {
    Scene scene("t", seed);
    scene.subscribe_queue("q");
    scene.ask("ConfirmSubscription",
              scene.subscribe_endpoint(R"("numRetries":50,"numNoDelayRetries":1)"));
    Texts accepted;
    scene.host.endpoint = [&](const HttpPost& post) {
      if (scene.host.random.chance(4 * scene.host.fault_rate)) return Attempt{Attempt::retry};
      accepted.emplace_back(post.body.view());
      return Attempt();
    };
    const Texts sent =
        scene.send_with_faults([&](const std::string& text) { scene.publish(text); });
    ASSERT_TRUE(queue::has_all(scene.drain("q"), sent)) << "seed " << seed;
    ASSERT_TRUE(queue::has_all(accepted, sent)) << "seed " << seed;
    ASSERT_EQ(scene.stored("djr"), 0U) << "seed " << seed;
  }
}

TEST(TopicService, BridgedMessagesArePublishedOnceAndInOrderDespiteFaults) {
  const auto local = queue::Caller::local_root(queue::owner.account);
  const queue::BridgeName bridge{hidden_queue({"us-east-1", local.account, "t.fifo"}), {"g", "c"}};
  for (std::uint64_t seed = 0; seed < seeds_or(500); ++seed) {
    Scene scene("t.fifo", seed);
    scene.subscribe_queue("q.fifo");
    scene.ask("OpenBridgeInbox");
    scene.host.queues.ask<queue::Bridge>(queue::AddBridge{bridge}, local);
    const Texts sent = scene.send_with_faults([&](const std::string& text) {
      const queue::Multicast multicast{{Id(), 1, std::stoul(text) + 1}, {}, queue::text(text)};
      scene.host.queues.ask<queue::Bridge>(queue::SendMulticasts{bridge, "g", {multicast}}, local);
      scene.host.after(0, [] {});  // passes on the answer to the topic's long poll
    });
    ASSERT_EQ(scene.drain("q.fifo"), sent) << "seed " << seed;
  }
}

TEST(TopicService, AMessageAtTheEndOfALongChainCountsAsDropped) {
  const auto local = queue::Caller::local_root(queue::owner.account);
  const queue::BridgeName bridge{hidden_queue({queue::named("").region, queue::owner.account, "t"}),
                                 {"g", "c"}};
  for (const int places : {15, 16, 160}) {
    Scene scene("t");
    scene.subscribe_queue("q");
    scene.ask("OpenBridgeInbox");
    scene.host.queues.ask<queue::Bridge>(queue::AddBridge{bridge}, local);
    std::string trail;
    for (int i = 0; i < places; ++i) trail += trail_mark(std::to_string(i));
    const queue::Multicast multicast{
        {Id(), 1, 1}, {{std::string(trail_header), trail}}, queue::text("m")};
    scene.host.queues.ask<queue::Bridge>(queue::SendMulticasts{bridge, "g", {multicast}}, local);
    scene.host.run_for(minute);
    EXPECT_EQ(scene.drain("q").size(), places < 16 ? 1U : 0U);
    EXPECT_EQ(scene.host.counts[Count::dropped], places < 16 ? 0U : 1U);
  }
}

TEST(TopicService, RetriesKeepTheirScheduleAcrossACrash) {
  Scene scene("t");
  scene.ask("ConfirmSubscription",
            scene.subscribe_endpoint(
                R"("minDelayTarget":10,"maxDelayTarget":30,"numRetries":6,"numNoDelayRetries":1,)"
                R"("numMinDelayRetries":1,"numMaxDelayRetries":1)"));
  scene.endpoint_failure_rate = 1;
  scene.publish("m");
  scene.host.run_for(15'000);
  scene.host.crash();
  scene.host.run_for(10 * minute);
  const std::vector<double> delays{0, 10'000, 10'000, 20'000, 30'000, 30'000};
  ASSERT_EQ(scene.posts.size(), delays.size() + 1);
  for (std::size_t i = 0; i < delays.size(); ++i)
    EXPECT_NEAR(scene.post_times[i + 1] - scene.post_times[i], delays[i], delays[i] / 10 + 10);
  EXPECT_EQ(scene.ask("GetTopicStats").at("dropped"), 1);
}

TEST(TopicService, ADeadEndpointIsProbedRarelyAndItsBacklogExpires) {
  Scene scene("t");
  scene.ask("ConfirmSubscription", scene.subscribe_endpoint(""));
  scene.endpoint_failure_rate = 1;
  for (int i = 0; i < 700; ++i) scene.publish("m");
  scene.host.run_for(minute * 3 / 2);
  const auto posts_within = [&scene](Millis span) {
    const Millis end = scene.post_times.at(0) + span;
    return std::ranges::count_if(scene.post_times, [end](Millis time) { return time < end; });
  };
  // Ten messages before each suspension, and a probe every 6 s during it.
  EXPECT_EQ(posts_within(59'000), 10 + 9);
  EXPECT_EQ(posts_within(87'000), 10 + 9 + 10 + 4);
  EXPECT_EQ(scene.stored("r"), 700U);
  scene.host.run_for(61 * minute);
  EXPECT_EQ(scene.stored("dr"), 0U);
  EXPECT_LT(scene.posts.size(), 63U * 21);
}

TEST(TopicService, AStepOfTheClockDoesNotExpireABacklog) {
  Scene scene("t");
  scene.ask("ConfirmSubscription", scene.subscribe_endpoint(""));
  scene.endpoint_failure_rate = 1;
  for (int i = 0; i < 700; ++i) scene.publish("m");
  scene.host.clock_steps.add(scene.host.now(), scene.host.now() + 60 * minute);
  scene.host.run_for(63 * minute);
  EXPECT_GT(scene.stored("dr"), 0U);
}

// An endpoint that refuses the message "bad" and accepts all others.
struct SelectiveEndpoint : Scene {
  explicit SelectiveEndpoint(std::uint64_t seed = 1) : Scene("t", seed) {
    ask("ConfirmSubscription", subscribe_endpoint(R"("numRetries":0)"));
    host.endpoint = [this](const HttpPost& post) {
      posts.emplace_back(post.body.view());
      return Attempt{posts.back() == "bad" ? Attempt::retry : Attempt::delivered};
    };
  }

  void publish_many(const std::string& text, std::uint64_t count) {
    while (count-- > 0) publish(text);
  }

  std::uint64_t accepted() const { return std::ranges::count(posts, "good"); }
};

TEST(TopicService, GoodMessagesPassARunOfRefusedOnes) {
  for (std::uint64_t seed = 0; seed < seeds_or(30); ++seed) {
    SelectiveEndpoint scene(seed);
    const std::uint64_t before = scene.host.random.below(50);
    const std::uint64_t after = 1 + scene.host.random.below(100);
    scene.publish_many("good", before);
    scene.publish_many("bad", 10 + scene.host.random.below(300));
    scene.host.run_for(scene.host.random.below(2) * scene.host.random.below(2 * minute));
    scene.publish_many("good", after);
    scene.host.run_for(10'000);
    ASSERT_EQ(scene.accepted(), before + after) << "seed " << seed;
  }
}

TEST(TopicService, AFailedProbeUsesUpNoRetry) {
  SelectiveEndpoint scene;
  scene.publish_many("bad", 30);
  scene.host.run_for(minute / 2);
  EXPECT_GT(scene.posts.size(), 12U);
  EXPECT_EQ(scene.ask("GetTopicStats").at("suspensions"), 1);
  EXPECT_EQ(scene.ask("GetTopicStats").at("dropped"), 10);
}

TEST(TopicService, NoMessageExpiresUntriedWhileTheEndpointAcceptsOthers) {
  SelectiveEndpoint scene;
  // Neither the oldest messages nor the probes reach the good ones within the retention period.
  scene.publish_many("bad", 1'000);
  scene.publish_many("good", 5);
  scene.publish_many("bad", 300);
  scene.host.run_for(30 * minute);
  scene.publish("good");
  scene.host.run_for(29 * minute);
  EXPECT_EQ(scene.accepted(), 1U);
  scene.host.run_for(3 * minute);
  EXPECT_EQ(scene.accepted(), 6U);
  EXPECT_EQ(scene.stored("dr"), 0U);
}

TEST(TopicService, RetriesOfRefusedMessagesDelayNoOther) {
  Scene scene("t");
  scene.ask("ConfirmSubscription",
            scene.subscribe_endpoint(R"("numRetries":100,"minDelayTarget":1,"maxDelayTarget":1)"));
  std::size_t accepted = 0;
  scene.host.endpoint = [&accepted](const HttpPost& post) {
    if (post.body.view() == "bad") return Attempt{Attempt::retry};
    ++accepted;
    return Attempt();
  };
  // In the end, more messages are being retried than it takes to suspend an endpoint.
  for (std::size_t round = 1; round <= 5; ++round) {
    for (int i = 0; i < 9; ++i) scene.publish("bad");
    scene.host.run_for(15'000);
    scene.publish("good");
    scene.host.run_for(300);
    EXPECT_EQ(accepted, round);
  }
  EXPECT_EQ(scene.ask("GetTopicStats").at("suspensions"), 0);
}

TEST(TopicService, DeadLettersThatNeedAnEnvelopeSurviveFaults) {
  for (std::uint64_t seed = 0; seed < seeds_or(10); ++seed) {
    Scene scene("t", seed);
    scene.host.queues.create("q");
    scene.host.queues.create("dead");
    const json::object redrive{{"deadLetterTargetArn", queue::arn_of(queue::named("dead"))}};
    scene.ask("Subscribe", {{"Protocol", "sqs"}, {"Endpoint", "q"}},
              {{"RawMessageDelivery", "true"}, {"RedrivePolicy", json::serialize(redrive)}});
    const Texts sent =
        scene.send_with_faults([&](const std::string& text) { scene.publish('\x1b' + text); });
    Texts kept;
    for (const std::string& envelope : scene.drain("dead"))
      kept.push_back(Parameters(parse_json_object(envelope).value()).text("Message").substr(1));
    ASSERT_TRUE(queue::has_all(kept, sent)) << "seed " << seed;
    ASSERT_EQ(scene.stored("djr"), 0U) << "seed " << seed;
  }
}

TEST(TopicService, DeduplicationLastsFiveMinutes) {
  Scene scene("t.fifo");
  const json::object first = scene.publish("m");
  scene.host.run_for(5 * minute - 100);
  EXPECT_EQ(scene.publish("m"), first);
  scene.host.run_for(100);
  EXPECT_NE(scene.publish("m"), first);
  scene.host.run_for(20 * minute);
  EXPECT_EQ(scene.stored("u"), 0U);
}

TEST(TopicService, ATokenLastsTwoDays) {
  Scene scene("t");
  const TextMap confirmation = scene.subscribe_endpoint("");
  scene.host.run_for(48 * 60 * minute - minute);
  EXPECT_EQ(scene.stored("c"), 1U);
  scene.host.run_for(minute);
  EXPECT_THROW(scene.ask("ConfirmSubscription", confirmation), Rejection);
  scene.host.run_for(minute);
  EXPECT_EQ(scene.stored("c"), 0U);
}

TEST(TopicService, DeletionDeliversWhatWasAcknowledgedAndErasesAllRecords) {
  Scene scene("t");
  scene.subscribe_queue("q");
  const queue::QueueName hidden = hidden_queue({"us-east-1", queue::owner.account, "t"});
  EXPECT_EQ(scene.host.queues.fails(queue::DeleteQueue{hidden}).code,
            queue::ErrorCode::queue_does_not_exist);
  scene.publish("m");
  scene.ask("DeleteTopic");
  EXPECT_EQ(scene.drain("q"), Texts{"m"});
  EXPECT_EQ(scene.stored("abcdjr"), 0U);
}

}  // namespace
}  // namespace canopy::topic
