// The newest format that all gateways of a cluster can read
// (storage/queue/format/format_version.hpp). A gateway still counts for ten seconds after it was
// last seen, which covers a restart or the emptying of canopy.gateway by a failover. No I/O.
#pragma once

#include <atomic>
#include <map>
#include <span>

#include "storage/placement/ownership.hpp"

namespace canopy::placement {

class FormatAgreement {
 public:
  // Call it regularly, from one thread, with all the gateways that a source of news lists.
  void saw(std::span<const GatewayAddress> gateways, MonoTime now);
  // The oldest format until the first call of saw(). Any thread.
  const std::atomic<queue::FormatVersion>& format() const { return format_; }
  // Whether a gateway with the oldest format counts. False until the first call of saw(). Any
  // thread.
  bool has_oldest() const { return has_oldest_; }

 private:
  std::map<queue::FormatVersion, MonoTime> last_seen_;
  std::atomic<queue::FormatVersion> format_ = queue::oldest_format;
  std::atomic<bool> has_oldest_ = false;
};

}  // namespace canopy::placement
