#include "webhook/address_rules.hpp"

#include <algorithm>

namespace canopy::webhook {

AddressRules::AddressRules(const std::vector<std::string>& allowed,
                           const std::vector<std::string>& denied) {
  for (const std::string& range : allowed) allowed_.push_back(queue::IpRange::parse(range).value());
  for (const std::string& range : denied) denied_.push_back(queue::IpRange::parse(range).value());
  // An unspecified address reaches this machine, and would bypass a rule against loopback.
  for (const char* range : {"169.254.0.0/16", "fe80::/10", "fd00:ec2::/32", "0.0.0.0/8", "::/128"})
    denied_.push_back(queue::IpRange::parse(range).value());
}

bool AddressRules::permits(std::string_view address) const {
  const auto parsed = queue::parse_ip_address(address);
  if (!parsed) return false;
  const auto contains = [&parsed](const queue::IpRange& range) { return range.contains(*parsed); };
  return std::ranges::any_of(allowed_, contains) || std::ranges::none_of(denied_, contains);
}

}  // namespace canopy::webhook
