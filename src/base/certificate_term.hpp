// When a certificate expires, and from when its renewal is overdue.
#pragma once

#include <algorithm>
#include <chrono>

#include "base/time.hpp"

namespace canopy {

struct CertificateTerm {
  static constexpr std::chrono::seconds margin_max = std::chrono::days(30);

  // Automatic issuers usually renew when a third of the lifetime is left, so the margin is less.
  static CertificateTerm between(WallTime start, WallTime expiry) {
    const auto quarter = std::chrono::duration_cast<std::chrono::seconds>(expiry - start) / 4;
    return {expiry, std::clamp(quarter, std::chrono::seconds(1), margin_max)};
  }

  bool is_due(WallTime now) const { return expiry < now + margin; }

  WallTime expiry = {};  // zero without a certificate
  std::chrono::seconds margin = margin_max;
};

}  // namespace canopy
