// All writes of one gateway to a pool's partition rows: claims, appends, lease renewals and
// releases. One statement commits the waiting records of every partition. One thread; functions
// throw Error, after which the caller must call doubt_all().
#pragma once

#include <map>
#include <memory>

#include "placement/ownership.hpp"
#include "postgres/tenure.hpp"

namespace canopy::postgres {

struct PoolOptions {
  std::string name;
  std::string url;
  std::string uuid;  // that the database must have
  placement::GatewayAddress self;
  Duration lease{};
  bool allow_unreplicated = false;
  bool forward_only = false;
  bool has_store = false;  // the gateway also has an embedded store
};

// Shared by the pools of a gateway.
struct PoolCounters {
  std::atomic<std::uint64_t> commits = 0;
  std::atomic<std::uint64_t> slow_commits = 0;
  std::atomic<std::uint64_t> log_bytes = 0;
  std::atomic<std::uint64_t> claims = 0;
  std::atomic<std::uint64_t> partitions_lost = 0;
  std::atomic<std::uint64_t> errors = 0;
};

// The application_name of a gateway's connections.
std::string client_name(placement::GatewayId gateway);

class LogWriter {
 public:
  using Tenures = std::map<std::uint32_t, std::shared_ptr<Tenure>>;

  LogWriter(const PoolOptions& options, Database& database, PoolCounters& counters,
            std::function<void()> wake)
      : options_(options), database_(database), counters_(counters), wake_(std::move(wake)) {}

  // Claims those that are still as they were seen.
  Tenures claim(Connection& connection, const std::vector<placement::PartitionState>& seen);
  // Writes what is due. Returns false if there was nothing.
  bool write(Connection& connection);

  void doubt_all(const std::string& reason);
  // Ends the tenures whose lease ran out before this time.
  void abandon(MonoTime expired_before);
  const Tenures& tenures() const { return tenures_; }

 private:
  bool append(Connection& connection);
  void resolve_doubts(Connection& connection);
  void release(Connection& connection, Tenure& tenure, const std::string& halted);
  // A fifteenth of the lease is left for clocks that run at different rates.
  MonoTime lease_from(MonoTime sent) const { return sent + options_.lease * 14 / 15; }

  const PoolOptions& options_;
  Database& database_;
  PoolCounters& counters_;
  const std::function<void()> wake_;
  Tenures tenures_;
  MonoTime next_renewal_;
  MonoTime next_resolution_;
};

}  // namespace canopy::postgres
