// The rules as a pure function: nothing here opens a connection.
#include "gateway/topics/address_rules.hpp"

#include <gtest/gtest.h>

namespace canopy::topics {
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

TEST(AddressRules, DeniesMetadataAddressesInEveryFormDespiteAWideException) {
  for (const AddressRules& rules :
       {AddressRules({}, {}), AddressRules({"0.0.0.0/0", "::/0"}, {})}) {
    for (const char* address :
         {"169.254.169.254", "fd20:ce::254", "100.100.100.200", "168.63.129.16",
          "64:ff9b::169.254.169.254", "64:ff9b::100.100.100.200", "64:ff9b:1::169.254.169.254",
          "64:ff9b:1:a9fe:a9:fe00::", "64:ff9b:1:a9:fe:a9fe::", "64:ff9b:1:0:a9:fea9:fe00:0",
          "2002:a9fe:a9fe::1", "::169.254.169.254"})
      EXPECT_FALSE(rules.permits(address)) << address;
    for (const char* address : {"100.100.100.201", "64:ff9b::192.0.2.1", "64:ff9b:1::192.0.2.1"})
      EXPECT_TRUE(rules.permits(address)) << address;
  }
}

TEST(AddressRules, TheMostSpecificRangeDecides) {
  const AddressRules rules({"10.0.0.0/8", "10.1.1.0/24", "168.63.129.16"}, {"10.1.0.0/16"});
  for (const char* address : {"10.2.0.1", "10.1.1.1", "168.63.129.16"})
    EXPECT_TRUE(rules.permits(address)) << address;
  for (const char* address : {"10.1.2.1", "64:ff9b::10.1.2.1"})
    EXPECT_FALSE(rules.permits(address)) << address;
}

}  // namespace
}  // namespace canopy::topics
