#include "storage/placement/format_agreement.hpp"

#include <algorithm>

namespace canopy::placement {

namespace {
constexpr Duration format_memory = std::chrono::seconds(10);
}  // namespace

void FormatAgreement::saw(std::span<const GatewayAddress> gateways, MonoTime now) {
  if (gateways.empty()) return;
  for (const GatewayAddress& gateway : gateways)
    last_seen_[std::clamp(gateway.format, queue::oldest_format, queue::current_format)] = now;
  std::erase_if(last_seen_, [now](const auto& seen) { return now - seen.second > format_memory; });
  format_ = last_seen_.begin()->first;
  has_oldest_ = format_ == queue::oldest_format;
}

}  // namespace canopy::placement
