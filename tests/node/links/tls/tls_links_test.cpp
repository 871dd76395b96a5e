#include <fstream>
#include <list>

#include <gtest/gtest.h>
#include <unistd.h>

#include "io/clock.hpp"
#include "node/links/link_harness.hpp"
#include "node/links/tls/certificate_authority.hpp"
#include "support/scratch_directory.hpp"

namespace canopy::net::testing {
namespace {

using namespace std::chrono_literals;

class TlsLinksTest : public ::testing::Test {
 protected:
  void certify(TestPeer& peer, bool required = true, std::chrono::seconds lifetime = 1h) {
    const CertifiedKey own =
        issue_certificate(authority_, peer.descriptor().name, wall_now() + lifetime);
    const TlsFiles files{folder_ + "/ca", folder_ + "/own", folder_ + "/own"};
    std::ofstream(files.ca) << to_pem(*authority_.certificate);
    std::ofstream(files.key) << to_pem(*own.key) << to_pem(*own.certificate);
    peer.links->use_tls(std::make_shared<const TlsCredentials>(files), required);
  }

  static void give_secrets(TestPeer& peer, const std::vector<std::string>& secrets) {
    peer.links->use_tls(std::make_shared<const TlsCredentials>(secrets, peer.descriptor().name),
                        true);
  }

  bool exchange_probes(TestPeer& a, TestPeer& b) {
    const auto expected = a.received_count + b.received_count + 2;
    a.links->send(a.ref_of(b), probe(1));
    b.links->send(b.ref_of(a), probe(2));
    return run_until(io_, [&] { return a.received_count + b.received_count == expected; });
  }

  boost::asio::io_context io_;
  CertifiedKey authority_ = create_authority(wall_now() + 2h);
  const ScratchDirectory scratch_;
  const std::string folder_ = scratch_.path();
};

TEST_F(TlsLinksTest, CarriesMessagesOfAllSizesInBothDirectionsAcrossAKeyUpdate) {
  TestPeer a(io_, {.name = "a"});
  TestPeer b(io_, {.name = "b"});
  certify(a);
  certify(b);
  Random random(1);
  std::string noise(1 << 20, '\0');
  for (char& byte : noise) byte = static_cast<char>(random.next());
  std::uint64_t sequence = 0;
  for (std::size_t total = 0; total < TlsSession::bytes_per_key + (8 << 20);) {
    std::vector<std::string_view> sent;
    for (std::size_t burst = 0; burst < 5 << 20; burst += sent.back().size()) {
      const std::size_t size = 1 + random.below(std::uint64_t{1} << random.below(21));
      sent.push_back(std::string_view(noise).substr(noise.size() - size));
      const wire::Message message = multicast(++sequence, Buffer::copy_of(sent.back()));
      a.links->send(a.ref_of(b), message);
      b.links->send(b.ref_of(a), message);
      total += size;
    }
    ASSERT_TRUE(run_until(
        io_, [&] { return a.inbox.size() == sent.size() && b.inbox.size() == sent.size(); }));
    for (TestPeer* peer : {&a, &b}) {
      for (std::size_t i = 0; i < sent.size(); ++i)
        ASSERT_TRUE(get<wire::Multicast>(peer->inbox[i].message).body.view() == sent[i]);
      peer->inbox.clear();
    }
  }
  EXPECT_EQ(a.links->counters().encrypted, 1U);
  EXPECT_EQ(a.links->counters().lost, 0U);
}

TEST_F(TlsLinksTest, OptionalTlsEncryptsWheneverTheOtherSideCan) {
  TestPeer optional(io_, {.name = "optional"});
  TestPeer strict(io_, {.name = "strict"});
  TestPeer called(io_, {.name = "called"});
  TestPeer crossing(io_, {.name = "crossing"});
  certify(optional, false);
  certify(strict);
  optional.links->send(optional.ref_of(called), probe(1));
  ASSERT_TRUE(run_until(io_, [&] { return called.received_count == 1; }));
  ASSERT_TRUE(exchange_probes(optional, crossing));
  ASSERT_TRUE(exchange_probes(optional, strict));
  EXPECT_EQ(optional.links->counters().encrypted, 1U);
  EXPECT_TRUE(optional.unreachables.empty());
}

TEST_F(TlsLinksTest, ALinkEndsWithItsCertificateAndContinuesWithTheRenewedOne) {
  PeerSettings settings;
  settings.options.idle_time_max = 200ms;  // makes the periodic check frequent
  TestPeer a(io_, settings);
  TestPeer b(io_, {.name = "b"});
  a.want_all = true;
  certify(a);
  certify(b, true, 3s);
  ASSERT_TRUE(exchange_probes(a, b));
  certify(b);
  ASSERT_TRUE(run_until(io_, [&] { return !b.disconnections.empty(); }));
  EXPECT_TRUE(exchange_probes(a, b));
  EXPECT_EQ(a.links->counters().lost + b.links->counters().lost, 0U);
}

TEST_F(TlsLinksTest, TheLinksOfARemovedSecretCloseAFewAtATime) {
  constexpr std::size_t link_count = 16;
  PeerSettings settings;
  settings.options.idle_time_max = 400ms;  // makes the periodic check frequent
  TestPeer a(io_, settings);
  a.want_all = true;
  give_secrets(a, {"old"});
  std::list<TestPeer> others;
  while (others.size() < link_count) {
    TestPeer& other = others.emplace_back(io_, PeerSettings{"p" + std::to_string(others.size())});
    give_secrets(other, {"old", "new"});
    a.links->send(a.ref_of(other), probe(1));
  }
  ASSERT_TRUE(run_until(io_, [&] { return a.connections.size() == link_count; }));
  give_secrets(a, {"new"});
  ASSERT_TRUE(run_until(io_, [&] { return !a.disconnections.empty(); }));
  EXPECT_LT(a.disconnections.size(), link_count);
  EXPECT_TRUE(run_until(io_, [&] { return a.disconnections.size() == link_count; }));
}

TEST_F(TlsLinksTest, ARenewedLinkThatCannotBeReadToItsEndIsReported) {
  boost::asio::io_context hanging;
  PeerSettings settings;
  settings.options.drain_time_max = 50ms;
  TestPeer a(io_, settings);
  TestPeer b(hanging, {.name = "b"});
  give_secrets(a, {"old"});
  give_secrets(b, {"old", "new"});
  a.links->send(a.ref_of(b), probe(1));
  const MonoTime end = mono_now() + deadline;
  while (b.received_count == 0 && mono_now() < end) {
    run_ready(io_);
    run_ready(hanging);
  }
  ASSERT_EQ(b.received_count, 1U);
  give_secrets(a, {"new"});
  EXPECT_TRUE(run_until(io_, [&] { return !a.unreachables.empty(); }));
}

TEST_F(TlsLinksTest, UnfinishedHandshakesAreLimitedInNumberAndTime) {
  PeerSettings settings;
  settings.options.handshake_time_max = 1s;
  settings.options.handshakes_max = 4;
  TestPeer a(io_, settings);
  certify(a);
  std::list<RawClient> clients;
  for (int i = 0; i < 10; ++i)
    clients.emplace_back(io_, a.endpoint).write(i % 2 ? "\x16\x03\x01" : "");
  ASSERT_TRUE(run_until(io_, [&] { return a.links->counters().handshakes_failed == 4; }));
  EXPECT_EQ(a.links->counters().accepts_refused, 6U);
  EXPECT_EQ(a.links->counters().handshakes, 0U);
  for (RawClient& client : clients) EXPECT_TRUE(run_until(io_, [&] { return client.closed(); }));
}

}  // namespace
}  // namespace canopy::net::testing
