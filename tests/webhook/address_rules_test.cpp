// The rules as a pure function: nothing here opens a connection.
#include "webhook/address_rules.hpp"

#include <gtest/gtest.h>

namespace canopy::webhook {
namespace {

TEST(AddressRules, DeniesLinkLocalAndUnspecifiedAddressesByDefault) {
  const AddressRules rules({}, {});
  for (const char* address : {"169.254.0.1", "169.254.255.255", "::ffff:169.254.1.1", "fe80::1",
                              "febf::1", "fd00:ec2::1", "0.0.0.0", "::", "name", ""})
    EXPECT_FALSE(rules.permits(address)) << address;
  for (const char* address : {"127.0.0.1", "::1", "10.1.2.3", "169.255.0.0", "2001:db8::1"})
    EXPECT_TRUE(rules.permits(address)) << address;
}

TEST(AddressRules, AllowedRangesAreExceptions) {
  const AddressRules rules({"10.1.0.0/16", "169.254.1.1"}, {"0.0.0.0/0", "::/0"});
  for (const char* address : {"10.1.2.3", "::ffff:10.1.2.3", "169.254.1.1"})
    EXPECT_TRUE(rules.permits(address)) << address;
  for (const char* address : {"10.2.0.0", "::ffff:10.2.0.0", "169.254.1.2", "2001:db8::1"})
    EXPECT_FALSE(rules.permits(address)) << address;
}

}  // namespace
}  // namespace canopy::webhook
