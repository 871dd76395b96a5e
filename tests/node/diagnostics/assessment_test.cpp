#include "node/diagnostics/assessment.hpp"

#include <algorithm>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::node {
namespace {

class AssessmentTest : public ::testing::Test {
 protected:
  std::string problems() const {
    std::string text;
    for (const Finding& finding : assess(facts_).findings) {
      EXPECT_EQ(finding.remedy.empty(), finding.severity == Finding::Severity::ok);
      if (!finding.remedy.empty())
        text += finding.check + " " + to_string(finding.severity) + ": " + finding.message;
    }
    return text;
  }

  void fail_peer(const std::string& name, PeerFacts::Outcome outcome, std::uint8_t roles = 0) {
    facts_.failed.push_back(
        {.id = Id::hash_of(name), .name = name, .addresses = {{name, 7400}}, .roles = roles});
    facts_.peers.push_back(
        {name, PeerFacts::Role::failed, facts_.failed.back(), outcome, "failed"});
  }

  NodeFacts facts_{
      .state = NodeState::active,
      .name = "a",
      .neighbors = 1,
      .software = "2",
      .peers = {{.label = "b", .outcome = PeerFacts::Outcome::answered, .software = "2"}}};
};

TEST_F(AssessmentTest, GradesClockOffsets) {
  facts_.peers[0].clock_offset = std::chrono::seconds(2);
  EXPECT_EQ(problems(), "");
  facts_.peers[0].clock_offset = std::chrono::seconds(-3);
  EXPECT_EQ(problems(), "clock warning: the clock of b is 3 s behind");
  facts_.peers[0].clock_offset = std::chrono::minutes(6);
  EXPECT_EQ(problems(), "clock error: the clock of b is 360 s ahead");
}

TEST_F(AssessmentTest, WarnsOfStaleRightsButStaysReady) {
  facts_.standing = {.missing = 1, .present = 1};
  EXPECT_EQ(problems(), "");
  facts_.standing.has_met_majority = false;
  EXPECT_NE(problems().find("has not met a majority"), std::string::npos);
  facts_.standing = {.missing = 2, .present = 1};
  facts_.missing_neighbors = {"c", "d"};
  EXPECT_EQ(problems(),
            "majority warning: groups and their rights may be out of date, because this peer is in "
            "a minority without c, d");
  EXPECT_EQ(assess(facts_).not_ready, "");
}

TEST_F(AssessmentTest, WarnsOfMissingCopiesOnceTheirRepairIsOverdue) {
  facts_.groups_under_replicated = 7;
  EXPECT_EQ(problems(), "");
  facts_.repairs_overdue = 1;
  EXPECT_EQ(problems(), "replicas warning: 7 group(s) have too few copies");
  EXPECT_EQ(assess(facts_).not_ready, "");
}

TEST_F(AssessmentTest, IsNotReadyBeforeItHasItsCopies) {
  facts_.awaits_copies = true;
  EXPECT_EQ(problems(), "ring error: " + assess(facts_).not_ready);
}

TEST_F(AssessmentTest, ComparesTheStoragesClockWithTheSystems) {
  facts_.gateway.emplace().clock_lag = std::chrono::seconds(2);
  EXPECT_EQ(problems(), "");
  facts_.gateway->clock_lag = std::chrono::hours(1);
  EXPECT_EQ(problems(),
            "clock warning: new messages get times that are 3600 s behind the system clock");
}

TEST_F(AssessmentTest, NamesTheCaIfItEndsTheCertificates) {
  const WallTime end = facts_.now + std::chrono::days(10);
  facts_.tls = {.enabled = true, .required = true, .term = {end}, .authority_expiry = end};
  facts_.peers[0].certificate = {end};
  EXPECT_NE(problems().find("the CA of b expires"), std::string::npos);
  EXPECT_NE(problems().find("this peer's CA expires"), std::string::npos);
  facts_.now += std::chrono::days(11);
  EXPECT_NE(problems().find("its CA expired"), std::string::npos);
}

TEST_F(AssessmentTest, NamesBothVersions) {
  facts_.peers[0].software = "3";
  EXPECT_EQ(problems(), "version warning: b runs 3, but this peer runs 2");
}

TEST_F(AssessmentTest, AnotherProtocolVersionIsAnError) {
  facts_.peers[0].outcome = PeerFacts::Outcome::other_version;
  facts_.peers[0].error = "upgrade b";
  EXPECT_EQ(problems(), "version error: cannot connect to b: upgrade b");
}

TEST_F(AssessmentTest, GradesFreeSpace) {
  facts_.files = {"/data", {100ULL << 30, 0, 1 << 30}};
  EXPECT_EQ(problems(), "");
  facts_.files.space.available = 900 << 20;
  EXPECT_EQ(problems(), "disk warning: 900 MiB free in /data");
  facts_.files.space.available = 200 << 20;
  EXPECT_EQ(problems(), "disk error: 200 MiB free in /data");
}

TEST_F(AssessmentTest, ClosedPortsAreNoSplit) {
  facts_.failed = {{.name = "c", .addresses = {{"10.0.0.3", 7400}}}};
  EXPECT_EQ(problems(), "outbound warning: former neighbour 'c' (10.0.0.3:7400) has failed");
  for (int i = 0; i < 40; ++i) fail_peer(std::to_string(i), PeerFacts::Outcome::closed);
  EXPECT_EQ(problems().find("error"), std::string::npos);
  fail_peer("d", PeerFacts::Outcome::unreachable);
  EXPECT_NE(problems().find("split error: the ring is split, or peers are down: this peer has lost "
                            "'d' (d:7400)outbound"),
            std::string::npos);
}

TEST_F(AssessmentTest, NamesAReplacedPeerThatBlocksChangesOfRights) {
  facts_.absent_peers = {"c"};
  EXPECT_EQ(problems(), "");
  facts_.has_protected_names = true;
  EXPECT_EQ(problems(), "outbound warning: former neighbour c is absent");
}

TEST_F(AssessmentTest, AbsentPeersAndSeedsShareOneWarning) {
  for (int i = 0; i < 50; ++i) {
    fail_peer(std::to_string(i),
              i % 2 ? PeerFacts::Outcome::unreachable : PeerFacts::Outcome::other_cluster);
    facts_.peers.back().is_replaced = i % 2 != 0;
  }
  facts_.peers.push_back({.label = "seed s"});
  facts_.peers.push_back({.role = PeerFacts::Role::neighbor, .is_suspected = true});
  EXPECT_TRUE(problems().starts_with("outbound warning: 52 peers are absent: '42'"));
  EXPECT_TRUE(problems().ends_with("'49' (49:7400), and 44 more"));
}

TEST_F(AssessmentTest, TheMarginOfACertificateShrinksWithItsLifetime) {
  facts_.daemon.certificates = {
      {"--x", CertificateTerm::between({}, WallTime(std::chrono::days(7)))}};
  facts_.now += std::chrono::days(5);
  EXPECT_EQ(problems(), "");
  facts_.now += std::chrono::days(1);
  EXPECT_TRUE(problems().starts_with("certificate warning"));
}

TEST_F(AssessmentTest, TransientPeersAreNoSplit) {
  fail_peer("c", PeerFacts::Outcome::closed, role::transient);
  EXPECT_EQ(problems(), "");
  fail_peer("d", PeerFacts::Outcome::unreachable, role::transient);
  EXPECT_EQ(problems(), "outbound warning: cannot connect to d: failed");
}

TEST_F(AssessmentTest, ComparesOnlyTheSettingsThatBothPeersReport) {
  facts_.settings = {{"old", "1"}, {"list", list_digest({"x", "y"})}};
  EXPECT_EQ(problems(), "");
  facts_.peers[0].settings = {{"new", "2"}, {"list", list_digest({"y", "x", "y"})}};
  EXPECT_EQ(problems(), "");
  facts_.peers[0].settings["list"] = list_digest({"x"});
  EXPECT_EQ(problems(),
            "settings warning: --list differs: this peer has a list, b has another list");
}

TEST_F(AssessmentTest, CountsTheProblemsThatItDoesNotList) {
  for (const auto& [count, end] :
       {std::pair(16U, ": x"), std::pair(17U, "x; 1 more are not listed"),
        std::pair(160U, "x; 144 more are not listed")}) {
    facts_.gateway.emplace().dead_letters.assign(count, "x");
    EXPECT_TRUE(problems().ends_with(end)) << count;
  }
}

TEST_F(AssessmentTest, NamesTheAddressOfASeedOnce) {
  facts_.peers.push_back({.label = "seed 10.0.0.3:7400",
                          .role = PeerFacts::Role::seed,
                          .outcome = PeerFacts::Outcome::closed,
                          .error = "10.0.0.3:7400: refused"});
  EXPECT_EQ(problems(), "outbound warning: cannot connect to seed 10.0.0.3:7400: refused");
  facts_.peers.back().label = "seed c:7400";
  EXPECT_EQ(problems(), "outbound warning: cannot connect to seed c:7400: 10.0.0.3:7400: refused");
}

TEST_F(AssessmentTest, GradesTheCertificatesOfListeners) {
  facts_.daemon.certificates = {{"--x", {facts_.now + std::chrono::days(30)}}};
  EXPECT_EQ(problems(), "");
  facts_.now += std::chrono::days(1);
  EXPECT_EQ(problems(),
            "certificate warning: the certificate of --x expires at 1970-01-31T00:00:00Z");
  facts_.now += std::chrono::days(30);
  EXPECT_EQ(problems(),
            "certificate error: the certificate of --x expired at 1970-01-31T00:00:00Z");
}

TEST_F(AssessmentTest, BlamesTheStorageBeforeADurableGroup) {
  facts_.logs = {{"g", "delete it"}};
  EXPECT_EQ(assess(facts_).findings.back().remedy, "delete it");
  facts_.gateway = {.pools = {{.name = "default", .problem = "down"}}};
  EXPECT_TRUE(problems().starts_with("storage error: pool default: downdurable error"));
  EXPECT_EQ(assess(facts_).findings.back().remedy, "Repair the storage first.");
}

TEST_F(AssessmentTest, DoesNotAdviseDeletingAGroupDuringASplit) {
  facts_.logs = {{"g", "delete it"}};
  fail_peer("c", PeerFacts::Outcome::unreachable);
  EXPECT_EQ(assess(facts_).findings.back().remedy, "Repair the split first.");
}

TEST_F(AssessmentTest, NoProblemGoesUnreportedOrUnexported) {
  Random random(48);
  const auto text = [&] { return std::string(random.below(4) == 0 ? "trouble" : ""); };
  for (int round = 0; round < 2'000; ++round) {
    facts_.state =
        random.below(4) != 0 ? NodeState::active : static_cast<NodeState>(random.below(5));
    facts_.seed_problem = text();
    facts_.daemon.stopping = random.below(8) == 0;
    const PoolFacts pool{.is_embedded = random.below(2) == 0,
                         .problem = text(),
                         .troubled = random.below(2),
                         .halted = text()};
    facts_.gateway = {.problem = text(), .pools = {pool}};
    for (auto* list : {&facts_.gateway->twins, &facts_.gateway->bridges,
                       &facts_.gateway->subscriptions, &facts_.gateway->dead_letter_queues})
      list->resize(random.below(8) == 0 ? 100 : 0);
    const Assessment assessment = assess(facts_);
    bool has_error = false;
    bool has_storage_problem = false;
    for (const Finding& finding : assessment.findings) {
      has_storage_problem |=
          finding.check == "storage" && finding.severity != Finding::Severity::ok;
      ASSERT_EQ(std::ranges::count(check_names, finding.check), 1) << finding.check;
      has_error |= finding.severity == Finding::Severity::error;
    }
    ASSERT_TRUE(assessment.not_ready.empty() || has_error);
    ASSERT_LT(assessment.findings.size(), 80U);
    ASSERT_EQ(has_storage_problem,
              !(facts_.gateway->problem + pool.problem + pool.halted).empty() ||
                  pool.troubled != 0 || !facts_.gateway->twins.empty());
  }
}

}  // namespace
}  // namespace canopy::node
