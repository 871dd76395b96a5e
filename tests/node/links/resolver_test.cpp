#include "node/links/resolver.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include <boost/asio/error.hpp>
#include <gtest/gtest.h>

#include "node/links/link_harness.hpp"

namespace canopy::net {
namespace {

using namespace testing;
namespace asio = boost::asio;

// A name server that is silent about "dead" until the test is over.
struct NameServer {
  std::atomic<bool> over;
  std::atomic<int> lookups;
};

// A lookup's thread may outlast its test, so each test has its own server, which the port selects.
std::array<NameServer, UINT16_MAX + 1> name_servers;
std::uint16_t last_port = 0;

Resolver::Addresses look_up(const Endpoint& name) {
  NameServer& server = name_servers[name.port];
  ++server.lookups;
  if (name.host == "dead") {
    server.over.wait(false);
    return boost::system::error_code(asio::error::host_not_found);
  }
  return std::vector<asio::ip::tcp::endpoint>{{asio::ip::address_v4::loopback(), name.port}};
}

class ResolverTest : public ::testing::Test {
 protected:
  ~ResolverTest() override { let_go(); }

  void let_go() {
    server_.over = true;
    server_.over.notify_all();
  }

  Resolver::Number resolve(const std::string& host) {
    return resolver_->resolve({host, port_},
                              [this](Resolver::Number number, const Resolver::Addresses& found) {
                                results_.emplace(number, found);
                              });
  }

  const std::uint16_t port_ = ++last_port;
  NameServer& server_ = name_servers[port_];
  asio::io_context io_;
  std::unique_ptr<Resolver> resolver_ = std::make_unique<Resolver>(io_, look_up);
  std::map<Resolver::Number, Resolver::Addresses> results_;
};

TEST_F(ResolverTest, TellsAddressesAndErrors) {
  Resolver system(io_);
  const auto there = resolve("there");
  const auto dead = resolve("dead");
  EXPECT_TRUE(results_.empty());
  ASSERT_TRUE(run_until(io_, [&] { return results_.contains(there); }));
  EXPECT_EQ(results_.at(there)->at(0).port(), port_);
  let_go();
  ASSERT_TRUE(run_until(io_, [&] { return results_.contains(dead); }));
  EXPECT_EQ(results_.at(dead).error(), asio::error::host_not_found);
  bool told = false;
  system.resolve({"no-such-host.invalid", 7000},
                 [&](auto, const Resolver::Addresses& found) { told = found.has_error(); });
  EXPECT_TRUE(run_until(io_, [&] { return told; }));
}

TEST_F(ResolverTest, ASilentNameServerHoldsNeitherOtherNamesNorTheEndUp) {
  resolve("dead");
  const auto there = resolve("there");
  ASSERT_TRUE(run_until(io_, [&] { return results_.contains(there); }));
  resolver_.reset();
  EXPECT_EQ(results_.size(), 1U);
}

TEST_F(ResolverTest, LookupsAreBoundedAndTheRestWaits) {
  for (std::size_t n = 0; n < Resolver::threads_max; ++n) resolve("dead");
  const auto there = resolve("there");
  ASSERT_TRUE(run_until(io_, [&] { return server_.lookups == int{Resolver::threads_max}; }));
  EXPECT_TRUE(results_.empty());
  let_go();
  EXPECT_TRUE(run_until(io_, [&] { return results_.contains(there); }));
}

TEST_F(ResolverTest, ACancelledLookupSaysNothing) {
  const auto waiting = resolve("there");
  resolver_->cancel(waiting);
  const auto other = resolve("there");
  ASSERT_TRUE(run_until(io_, [&] { return results_.contains(other); }));
  EXPECT_FALSE(results_.contains(waiting));
  resolver_->cancel(other);  // it is over
}

}  // namespace
}  // namespace canopy::net
