#include "gateway/aws/forwarding.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "gateway/aws/queue_url.hpp"
#include "io/http/http_answer.hpp"

namespace canopy::gateway {
namespace {

ClientRoute route_via(std::string_view peer, std::vector<Field> fields) {
  const ProxyOptions options{std::nullopt, {queue::IpRange::parse("10.0.0.0/8").value()}};
  return route_of({"GET", "/", std::move(fields), "", false}, peer, options, "h:1");
}

TEST(Forwarding, AnyonesHeadersShapeTheBaseUrl) {
  const auto base = [](std::vector<Field> fields) {
    return route_via("192.0.2.1", std::move(fields)).base_url.text();
  };
  EXPECT_EQ(base({{"X-Forwarded-Proto", "HTTPS, http"}}), "https://h:1");
  EXPECT_EQ(base({{"Forwarded", R"(for=a;Proto=https;host="o:2", host=b)"}}), "https://o:2");
  EXPECT_EQ(base({{"X-Forwarded-Host", "[::1]"}, {"X-Forwarded-Port", "2"}}), "http://[::1]:2");
  EXPECT_EQ(base({{"Host", "o"}, {"X-Forwarded-Port", "80"}}), "http://o");
  EXPECT_EQ(base({{"X-Forwarded-Host", "h"}, {"X-Forwarded-Prefix", "/a/"}}), "http://h:1/a");
  EXPECT_EQ(base({{"X-Forwarded-Host", "a/b"},
                  {"X-Forwarded-Proto", "ftp"},
                  {"X-Forwarded-Prefix", "/queue/eu-west-1"}}),
            "http://h:1");
}

TEST(Forwarding, TheClientIsTheLastHopThatIsNotATrustedProxy) {
  const std::vector<Field> chain{{"X-Forwarded-For", "192.0.2.9"},
                                 {"X-Forwarded-For", "[2001:db8::1]:5, 10.0.0.2:6"}};
  EXPECT_EQ(route_via("10.0.0.1", chain).address, "2001:db8::1");
  EXPECT_EQ(route_via("192.0.2.1", chain).address, "192.0.2.1");
  EXPECT_EQ(route_via("10.0.0.1", {{"X-Forwarded-For", "192.0.2.9, unix:"}}).address, "unknown");
  EXPECT_FALSE(route_via("10.0.0.1", {{"X-Forwarded-Proto", "https, http"}}).secure);
  EXPECT_FALSE(route_via("10.0.0.1", {{"Forwarded", "proto=https"}}).secure);
}

TEST(Forwarding, EveryIssuedUrlLeadsBackToItsQueue) {
  Random random(4);
  const auto pick = [&random](std::initializer_list<const char*> choices) {
    return std::string(choices.begin()[random.below(choices.size())]);
  };
  const auto region = [&] { return pick({"us-east-1", "eu-west-1", "local", "A_b%c?"}); };
  for (int i = 0; i < 2'000; ++i) {
    Place caller{region(), "111122223333",
                 pick({"http://h:1", "https://sqs.eu-west-1.test", "http://sqs.my-company.test"}),
                 region(), random.chance(0.5)};
    caller.origin += pick({"", "/q", "/a/b"});
    const queue::QueueName queue{region(), "000000000000", pick({"q", "queue", "111122223333"})};
    const std::string url = queue_url(queue, caller) + pick({"", "/"});
    ASSERT_EQ(parse_queue_url(url, caller), queue) << url;
    caller.region = caller.default_region;  // as for an unsigned request
    ASSERT_EQ(parse_queue_url(url, caller), queue) << url;
  }
}

TEST(HttpDate, ParsesWhatItFormats) {
  Random random(5);
  for (int i = 0; i < 500; ++i) {
    const auto seconds = static_cast<std::int64_t>(random.next() >> 32);
    ASSERT_EQ(parse_http_date(format_http_date(seconds)), seconds);
  }
  EXPECT_FALSE(parse_http_date("Sun, 06 Nov 1994 08:49:37 CET"));
}

}  // namespace
}  // namespace canopy::gateway
