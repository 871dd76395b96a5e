// Decides which addresses the gateway may connect to for HTTP subscribers. Immutable.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/text/ip_range.hpp"

namespace canopy::topics {

class AddressRules {
 public:
  // The ranges must be valid. The most specific one that contains an address decides, and `allowed`
  // wins a tie. Link-local, unspecified and cloud metadata addresses are always in `denied`.
  AddressRules(const std::vector<std::string>& allowed, const std::vector<std::string>& denied);

  // Returns false for text that is not a numeric address. An IPv6 address that stands for an IPv4
  // address (NAT64, 6to4) is permitted only if that one is too.
  bool permits(std::string_view address) const;

 private:
  bool permits(const queue::IpAddress& address) const;

  std::vector<queue::IpRange> allowed_;
  std::vector<queue::IpRange> denied_;
};

}  // namespace canopy::topics
