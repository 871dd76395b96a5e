// Decides which addresses the gateway may connect to for HTTP subscribers. Immutable.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "queue/text/ip_range.hpp"

namespace canopy::webhook {

class AddressRules {
 public:
  // The ranges must be valid. `allowed` makes exceptions from `denied` and from the ranges that are
  // denied by default: link-local, unspecified and cloud metadata addresses.
  AddressRules(const std::vector<std::string>& allowed, const std::vector<std::string>& denied);

  // Returns false for text that is not a numeric address.
  bool permits(std::string_view address) const;

 private:
  std::vector<queue::IpRange> allowed_;
  std::vector<queue::IpRange> denied_;
};

}  // namespace canopy::webhook
