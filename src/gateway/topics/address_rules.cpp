#include "gateway/topics/address_rules.hpp"

#include <algorithm>

namespace canopy::topics {

namespace {

using queue::IpAddress;
using queue::IpRange;

constexpr const char* denied_by_default[] = {
    "169.254.0.0/16",
    "fe80::/10",        // link-local, with the metadata service of most clouds
    "fd00:ec2::/32",    // AWS
    "fd20:ce::254",     // Google Cloud
    "100.100.100.200",  // Alibaba Cloud
    "168.63.129.16",    // Azure
    "0.0.0.0/8",
    "::/128"};  // these reach this machine, and would bypass a rule against loopback

// Returns -1 if no range contains the address.
int longest_prefix(const std::vector<IpRange>& ranges, const IpAddress& address) {
  int longest = -1;
  for (const IpRange& range : ranges)
    if (range.contains(address)) longest = std::max(longest, static_cast<int>(range.prefix_bits()));
  return longest;
}

// The IPv4 addresses to which a translator or a tunnel may send what is addressed to `address`.
std::vector<IpAddress> embedded_addresses(const IpAddress& address) {
  struct Embedding {
    const char* range;
    std::array<std::size_t, 4> bytes;
    bool ends_with_zeros;
  };
  // The local NAT64 prefix may have any of four lengths (RFC 6052, RFC 8215).
  constexpr Embedding embeddings[] = {
      {"64:ff9b::/96", {12, 13, 14, 15}, true},  {"64:ff9b:1::/48", {12, 13, 14, 15}, true},
      {"64:ff9b:1::/48", {9, 10, 11, 12}, true}, {"64:ff9b:1::/48", {7, 9, 10, 11}, true},
      {"64:ff9b:1::/48", {6, 7, 9, 10}, true},   {"::/96", {12, 13, 14, 15}, true},
      {"2002::/16", {2, 3, 4, 5}, false}};
  std::vector<IpAddress> found;
  for (const auto& [range, bytes, ends_with_zeros] : embeddings) {
    if (address[bytes[0]] == 0 || !IpRange::parse(range).value().contains(address)) continue;
    if (ends_with_zeros && std::any_of(address.begin() + bytes[3] + 1, address.end(),
                                       [](std::uint8_t byte) { return byte != 0; }))
      continue;
    found.push_back({0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, address[bytes[0]], address[bytes[1]],
                     address[bytes[2]], address[bytes[3]]});
  }
  return found;
}

}  // namespace

AddressRules::AddressRules(const std::vector<std::string>& allowed,
                           const std::vector<std::string>& denied) {
  for (const std::string& range : allowed) allowed_.push_back(IpRange::parse(range).value());
  for (const std::string& range : denied) denied_.push_back(IpRange::parse(range).value());
  for (const char* range : denied_by_default) denied_.push_back(IpRange::parse(range).value());
}

bool AddressRules::permits(std::string_view address) const {
  const auto parsed = queue::parse_ip_address(address);
  return parsed && permits(*parsed) &&
         std::ranges::all_of(embedded_addresses(*parsed),
                             [this](const IpAddress& embedded) { return permits(embedded); });
}

bool AddressRules::permits(const IpAddress& address) const {
  return longest_prefix(allowed_, address) >= longest_prefix(denied_, address);
}

}  // namespace canopy::topics
