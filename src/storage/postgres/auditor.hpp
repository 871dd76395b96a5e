// Reads a pool's partition rows and compares them with all that this gateway has seen replicated.
// It halts a partition that has lost records, whoever owns it. One thread; functions throw Error.
#pragma once

#include <map>

#include "storage/postgres/history.hpp"
#include "storage/postgres/pool_options.hpp"

namespace canopy::postgres {

struct PartitionRow {
  placement::PartitionState state;
  Mark mark;
};

placement::GatewayAddress address_from(std::string_view bytes);

class Auditor {
 public:
  explicit Auditor(std::string pool) : pool_(std::move(pool)) {}

  // The rows as they are after any halt, by index.
  std::map<std::uint32_t, PartitionRow> read(Connection& connection);
  // This gateway's own commit has been confirmed.
  void confirm(std::uint32_t partition, const Mark& row) { witnesses_[partition].confirm(row); }

 private:
  // Returns false if it has halted the partition.
  bool audit(Connection& connection, const PartitionRow& row);
  void halt(Connection& connection, const PartitionRow& row, const Mark& proven,
            std::uint64_t kept);

  const std::string pool_;
  std::map<std::uint32_t, Witness> witnesses_;
  std::map<std::uint32_t, std::string> halted_;  // as last logged
};

}  // namespace canopy::postgres
