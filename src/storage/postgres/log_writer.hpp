// All writes of one gateway to a pool's partition rows: claims, appends, lease renewals and
// releases. One statement commits the waiting records of every partition. One thread; functions
// throw Error, after which the caller must call doubt_all().
#pragma once

#include <map>
#include <memory>

#include "storage/postgres/auditor.hpp"
#include "storage/postgres/partition_ownership.hpp"

namespace canopy::postgres {

// The application_name of a gateway's connections. upgrade_schema() relies on the version in it.
std::string client_name(placement::GatewayId gateway);

class LogWriter {
 public:
  using Ownerships = std::map<std::uint32_t, std::shared_ptr<PartitionOwnership>>;

  LogWriter(const PoolOptions& options, Database& database, Auditor& auditor,
            PoolCounters& counters, std::function<void()> wake)
      : options_(options),
        database_(database),
        auditor_(auditor),
        counters_(counters),
        wake_(std::move(wake)),
        guard_(options.durability) {}

  // Proves that the server can commit. A new connection needs this first.
  void prove(Connection& connection);
  // See CommitGuard::warning().
  const std::string& warning() const { return guard_.warning(); }
  // Claims those that are still as they were seen.
  Ownerships claim(Connection& connection, const std::vector<placement::PartitionState>& seen);
  // Writes what is due. Returns false if there was nothing.
  bool write(Connection& connection);

  void doubt_all(const std::string& reason);
  // Ends the ownerships whose lease ran out before this time.
  void abandon(MonoTime expired_before);
  const Ownerships& ownerships() const { return ownerships_; }

 private:
  bool append(Connection& connection);
  void resolve_doubts(Connection& connection);
  void end_unsound_ownerships(Connection& connection);
  void claim_again(Connection& connection);
  // Who may claim a partition that is released, without waiting for a lease.
  enum class NextOwner : std::uint8_t { any, same };
  void release(Connection& connection, PartitionOwnership& ownership,
               NextOwner next = NextOwner::any);
  void lose(PartitionOwnership& ownership);
  bool confirm(PartitionOwnership& ownership, const Mark& row, MonoTime sent,
               std::uint64_t file_changes = 0);
  bool needs_no_standby() const { return options_.durability != Durability::standby; }
  // A fifteenth of the lease is left for clocks that run at different rates.
  MonoTime lease_from(MonoTime sent) const { return sent + options_.lease * 14 / 15; }

  const PoolOptions& options_;
  Database& database_;
  Auditor& auditor_;
  PoolCounters& counters_;
  const std::function<void()> wake_;
  CommitGuard guard_;
  Ownerships ownerships_;
  MonoTime next_renewal_;
  MonoTime next_resolution_;
  MonoTime next_proof_;
};

}  // namespace canopy::postgres
