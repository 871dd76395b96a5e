// Gives each consumer of a partition's logs one reader at a time.
//
// A reader takes the lease with OPEN, and then renews it. One that resumes takes it from its
// holder, which is usually its own earlier subscription. Leases are only in memory: after a
// takeover, the first reader to call has it. No I/O.
#pragma once

#include <map>

#include "overlay/durable/calls.hpp"

namespace canopy::durable {

class ConsumerLeases {
 public:
  // Applies a call that has a `reader`. Returns false if another reader has the lease.
  bool admit(const std::string& log, const Call& call, std::uint64_t now_ms) {
    if (now_ms >= next_sweep_ms_) {
      std::erase_if(leases_, [&](const auto& entry) { return entry.second.has_expired(now_ms); });
      next_sweep_ms_ = now_ms + consumer_lease_time.count();
    }
    const bool resumes = !call.resumed_consumer().empty();
    Lease& lease = leases_[{log, resumes ? call.resumed_consumer() : call.consumer()}];
    if (!resumes && lease.reader != call.reader() && !lease.has_expired(now_ms)) return false;
    lease = call.kind() == Call::RELEASE_LEASE ? Lease() : Lease{call.reader(), now_ms};
    return true;
  }

 private:
  struct Lease {
    bool has_expired(std::uint64_t now_ms) const {
      return reader == 0 || now_ms >= renewed_ms + consumer_lease_time.count();
    }

    std::uint64_t reader = 0;
    std::uint64_t renewed_ms = 0;
  };

  std::map<std::pair<std::string, std::string>, Lease> leases_;  // by log and consumer
  std::uint64_t next_sweep_ms_ = 0;
};

}  // namespace canopy::durable
