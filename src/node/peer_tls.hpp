// Connects a node's secret or certificates to its links: loading, reloading, expiry warnings and
// counters.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <canopy/inspect.hpp>
#include <canopy/options.hpp>

#include "base/text/counter_info.hpp"
#include "io/timer_queue.hpp"
#include "node/links/links.hpp"

namespace canopy::node {

using SharedTlsCredentials = std::shared_ptr<const net::TlsCredentials>;

// These block on the disk or on DNS, and throw StartError.

// Returns null without a secret or certificates.
SharedTlsCredentials load_credentials(const NodeOptions& options);
// Also throws if other peers would refuse the certificate.
SharedTlsCredentials load_valid_credentials(const NodeOptions& options);
// Throws if the node would listen or join beyond loopback, although its peers prove nothing.
void refuse_open_port(const NodeOptions& options);

// Runs on the overlay's thread. The arguments must outlive it.
class PeerTls {
 public:
  PeerTls(const NodeOptions& options, net::Links& links, TimerQueue& timers)
      : options_(options), links_(links), timers_(timers) {}
  ~PeerTls() { timers_.cancel(timer_); }
  PeerTls(const PeerTls&) = delete;
  PeerTls& operator=(const PeerTls&) = delete;

  void start(SharedTlsCredentials credentials);
  void reloaded(SharedTlsCredentials credentials);
  void reload_failed() { ++reload_failures_; }

  void add_counters(const CounterSink& add) const;

 private:
  void log_problems();

  const NodeOptions& options_;
  net::Links& links_;
  TimerQueue& timers_;
  TimerQueue::Entry timer_ = TimerQueue::none;
  std::uint64_t reloads_ = 0;
  std::uint64_t reload_failures_ = 0;
};

}  // namespace canopy::node
