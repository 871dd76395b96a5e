#include "gateway/bridges/loop_finder.hpp"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

Hop::Place at_group(std::string name, std::string creator = {}) {
  return {Hop::Place::Kind::group, std::move(name), std::move(creator)};
}
Hop::Place at_queue(std::string name) { return {Hop::Place::Kind::queue, std::move(name)}; }
Hop::Place at_topic(std::string name) { return {Hop::Place::Kind::topic, std::move(name)}; }

std::string loop_in(const std::vector<Hop>& hops) { return find_loop(hops); }

TEST(LoopFinder, AcceptsChainsAndBranchesThatMeetAgain) {
  EXPECT_EQ(loop_in({}), "");
  EXPECT_EQ(loop_in({{at_queue("in"), at_group("a")},
                     {at_group("a"), at_queue("left")},
                     {at_group("a"), at_queue("right")},
                     {at_queue("left"), at_group("b")},
                     {at_queue("right"), at_group("b")}}),
            "");
}

TEST(LoopFinder, NamesALoopFromWhereTheFirstHopBegins) {
  const Hop out{at_queue("jobs"), at_group("orders")};
  const Hop back{at_group("orders"), at_queue("jobs")};
  EXPECT_EQ(loop_in({out, back}), "queue jobs -> group orders -> queue jobs");
  EXPECT_EQ(loop_in({back, out}), "group orders -> queue jobs -> group orders");
}

TEST(LoopFinder, NamesTheShortestOfSeveralLoops) {
  std::vector<Hop> hops{{at_queue("q"), at_group("a")},
                        {at_group("a"), at_queue("r")},
                        {at_queue("r"), at_group("b")},
                        {at_group("b"), at_queue("q")}};
  EXPECT_EQ(loop_in(hops), "queue q -> group a -> queue r -> group b -> queue q");
  hops.push_back({at_group("a"), at_queue("q")});
  EXPECT_EQ(loop_in(hops), "queue q -> group a -> queue q");
}

TEST(LoopFinder, TellsKindsAndCreatorsApart) {
  const Hop out{at_queue("x"), at_group("x", "shop")};
  EXPECT_EQ(loop_in({out}), "");
  EXPECT_EQ(loop_in({out, {at_group("x"), at_queue("x"), "", {">"}}}), "");
  EXPECT_EQ(loop_in({out, {at_group("x", "shop"), at_topic("x")}}), "");
  EXPECT_EQ(loop_in({out, {at_group("x", "shop"), at_queue("x")}}),
            "queue x -> group x@shop -> queue x");
}

TEST(LoopFinder, FollowsSubjectsThatPassTheFilter) {
  const auto with = [](const std::string& name, const std::string& filter) {
    return loop_in({{at_queue("q"), at_group(name)},
                    {at_group("log"), at_queue("q"), filter, {"other", "sales.>"}}});
  };
  const std::string loop = "queue q -> group sales.eu -> group log -> queue q";
  EXPECT_EQ(with("sales.eu", ""), loop);
  EXPECT_EQ(with("sales.eu", "*.eu"), loop);
  EXPECT_EQ(with("sales.eu", "*.us"), "");
  EXPECT_EQ(with("stock.eu", ""), "");
}

TEST(LoopFinder, CountsATopicOnlyTogetherWithAQueue) {
  const Hop in{at_group("g"), at_topic("t")};
  EXPECT_EQ(loop_in({in, {at_topic("t"), at_group("g")}}), "");
  EXPECT_EQ(loop_in({in,
                     {at_topic("t"), at_group("g")},
                     {at_topic("t"), at_queue("q")},
                     {at_queue("q"), at_group("g")}}),
            "group g -> topic t -> queue q -> group g");
}

TEST(LoopFinder, IgnoresALoopThatTheFirstHopOnlyLeadsTo) {
  EXPECT_EQ(loop_in({{at_queue("new"), at_group("g")},
                     {at_group("g"), at_queue("q")},
                     {at_queue("q"), at_group("g")}}),
            "");
}

}  // namespace
}  // namespace canopy::detail
