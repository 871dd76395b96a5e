#include <array>
#include <ctime>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/iso_time.hpp"
#include "base/random.hpp"
#include "storage/queue/policy/policy.hpp"

namespace canopy::queue {
namespace {

constexpr std::string_view topic_arn = "arn:aws:sns:us-east-1:000000000000:t";
const AccessRequest publish_by_bob{.action = "Publish",
                                   .account = "111111111111",
                                   .principal = "bob",
                                   .service = "sns",
                                   .source_ip = "10.1.2.3",
                                   .epoch_seconds = 1'700'000'000};

Policy topic_policy(std::string_view effect, std::string_view elements) {
  constexpr std::array<std::string_view, 1> keys{"sns:protocol"};
  return Policy::parse(fmt::format(R"({{"Version":"2012-10-17","Statement":)"
                                   R"({{"Effect":"{}","Action":"SNS:*",{}}}}})",
                                   effect, elements),
                       keys)
      .value();
}

Policy conditional(std::string_view effect, std::string_view condition) {
  return topic_policy(effect, fmt::format(R"("Principal":"*","Condition":{{{}}})", condition));
}

TEST(PolicyEvaluation, ConditionsThatHold) {
  for (const char* condition :
       {R"("StringEquals":{"aws:PrincipalAccount":111111111111,"aws:PrincipalType":"User"})",
        R"("StringEqualsIgnoreCase":{"AWS:UserName":["al","BOB"]})",
        R"("StringNotEquals":{"aws:SourceVpce":"vpce-1"})",
        R"("StringLikeIfExists":{"aws:SourceArn":"x"})",
        R"("ForAllValues:StringEquals":{"aws:CalledVia":"x"})",
        R"("ArnEquals":{"aws:PrincipalArn":"arn:aws:iam::*:user/b?b"})",
        R"("Null":{"aws:SourceArn":true,"aws:SourceIp":"false"})",
        R"("Bool":{"aws:SecureTransport":[false],"aws:PrincipalIsAWSService":"False"})",
        R"("DateEquals":{"aws:CurrentTime":"2023-11-14T23:13:20.000+01:00"})",
        R"("DateLessThan":{"aws:EpochTime":"2024","aws:CurrentTime":1700000001})",
        R"("NumericLessThanEquals":{"aws:EpochTime":1.7e9})",
        R"("NotIpAddress":{"aws:SourceIp":["::/0","10.1.2.4/30"]})"}) {
    EXPECT_TRUE(conditional("Allow", condition).allows(publish_by_bob, topic_arn)) << condition;
  }
}

TEST(PolicyEvaluation, ConditionsThatDoNotHold) {
  for (const char* condition :
       {R"("StringLike":{"aws:username":"B*"})",
        R"("StringEqualsIgnoreCase":{"aws:username":"b*"})",
        R"("StringNotEquals":{"aws:username":["al","bob"]})",
        R"("StringEquals":{"aws:username":"bob","aws:RequestedRegion":"eu-west-1"})",
        R"("StringLike":{"aws:SourceArn":"*"})",
        R"("ForAnyValue:StringNotEquals":{"aws:CalledVia":"x"})",
        R"("BoolIfExists":{"aws:SecureTransport":true})",
        R"("DateGreaterThan":{"aws:CurrentTime":"2023-11-14T22:13:20Z"})"}) {
    EXPECT_EQ(conditional("Deny", condition).evaluate(publish_by_bob, topic_arn),
              Decision::implicit_deny)
        << condition;
  }
}

TEST(PolicyEvaluation, UnsupportedPartsAreReportedAndFailClosed) {
  for (const std::string part :
       {R"("Condition":{"StringEqual":{"aws:username":"bob"}})",
        R"("Condition":{"StringNotEquals":{"aws:usernam":"bob"}})",
        R"("Condition":{"StringNotEquals":{"aws:username":[]}})",
        R"("Condition":{"NotIpAddress":{"aws:SourceIp":"10.0.0/8"}})",
        R"("Condition":{"Bool":{"aws:SecureTransport":"no"}})",
        R"("Condition":{"DateNotEquals":{"aws:CurrentTime":"2023-02-30"}})", R"("Conditions":{})",
        R"("NotAction":"x:y")", R"("Resource":[])", R"("NotResource":{})",
        R"("NotResource":"arn:aws:sns:*:*:${aws:username}")"}) {
    const Policy allow = topic_policy("Allow", R"("Principal":"*",)" + part);
    EXPECT_NE(allow.problem(), "") << part;
    EXPECT_FALSE(allow.allows(publish_by_bob, topic_arn)) << part;
    EXPECT_EQ(
        topic_policy("Deny", R"("Principal":"*",)" + part).evaluate(publish_by_bob, topic_arn),
        Decision::explicit_deny)
        << part;
  }
  for (const char* part : {R"("Principal":"*","Effect":"Allow")", R"("Principal":{"AWS":"bob"})",
                           R"("Principal":{"AWS":"arn:aws:iam::111111111111:user/*"})"})
    EXPECT_NE(topic_policy("Deny", part).problem(), "") << part;
}

TEST(PolicyEvaluation, NotPrincipalExemptsOnlyListedUsers) {
  const Policy policy = topic_policy("Deny", R"("NotPrincipal":{"AWS":
      ["111111111111","arn:aws:iam::111111111111:user/bob"]})");
  AccessRequest request = publish_by_bob;
  EXPECT_EQ(policy.evaluate(request, topic_arn), Decision::implicit_deny);
  request.principal = "al";
  EXPECT_EQ(policy.evaluate(request, topic_arn), Decision::explicit_deny);
}

TEST(PolicyEvaluation, ServicesHaveTheirOwnPrincipalsAndKeys) {
  const Policy policy = topic_policy("Allow", R"("Principal":{"Service":"s3.amazonaws.com"},
      "Condition":{"StringEquals":{"sns:Protocol":"sqs","AWS:SourceOwner":"000000000000"}})");
  const std::map<std::string, std::string> keys{{"sns:protocol", "sqs"}};
  AccessRequest request = publish_by_bob;
  request.service_keys = &keys;
  request.source_account = "000000000000";
  request.principal = "s3.amazonaws.com";
  EXPECT_FALSE(policy.allows(request, topic_arn));
  request.account = request.principal = {};
  request.calling_service = "s3.amazonaws.com";
  EXPECT_TRUE(policy.allows(request, topic_arn));
}

TEST(IpRange, AgreesWithIntegerArithmetic) {
  const auto dotted = [](std::uint64_t n) {
    return fmt::format("{}.{}.{}.{}", n >> 24, n >> 16 & 255, n >> 8 & 255, n & 255);
  };
  Random random(1);
  for (int i = 0; i < 2'000; ++i) {
    const std::uint64_t base = random.next() >> 32;
    const std::uint64_t other = base ^ (std::uint64_t{1} << random.below(32));
    const std::uint64_t bits = random.below(33);
    for (const auto& [start, offset] : {std::pair{"", 0U}, {"2001:db8::", 96U}}) {
      const auto range = IpRange::parse(fmt::format("{}{}/{}", start, dotted(base), bits + offset));
      ASSERT_EQ(range.value().contains(parse_ip_address(start + dotted(other)).value()),
                (base ^ other) >> (32 - bits) == 0);
    }
  }
  for (const char* bad :
       {"", "1.2.3", "1.2.3.256", "1.2.3.4.5", "1.2.3.4/", "+1.2.3.4", "::/129", "1.2.3.4:80"})
    EXPECT_FALSE(IpRange::parse(bad)) << bad;
  EXPECT_FALSE(parse_ip_address(std::string_view("1.2.3.4\0", 8)));
}

TEST(IpRange, ReadsLeadingZerosAsDecimal) {
  EXPECT_EQ(parse_ip_address("010.001.000.100").value(), parse_ip_address("10.1.0.100"));
  EXPECT_EQ(parse_ip_address("0000:00a0::0100").value(), parse_ip_address("0:a0::100"));
}

TEST(IsoTime, ReadsWhatTheCLibraryWrites) {
  Random random(2);
  for (int i = 0; i < 2'000; ++i) {
    const auto time = static_cast<std::time_t>(random.next() >> 32);
    const auto west = static_cast<std::time_t>(random.below(13));
    const std::string written =
        fmt::format("{:%Y-%m-%dT%H:%M:%S}-{:02}:00", fmt::gmtime(time), west);
    ASSERT_EQ(parse_iso_time(written), static_cast<double>(time + west * 3'600)) << written;
  }
}

}  // namespace
}  // namespace canopy::queue
