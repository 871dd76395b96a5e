// The command log of a partition, with one row for each commit. It reports records as failed only
// if the database is full. A record with an unknown outcome may exist, so the ownership ends
// instead.
#pragma once

#include <future>

#include "storage/postgres/partition_ownership.hpp"
#include "storage/store/log.hpp"

namespace canopy::postgres {

// Appends a row's data: each record with its length, then a CRC-32.
void append_log_row(const std::vector<Buffer>& records, std::string& out);

class PartitionLog final : public store::Log {
 public:
  PartitionLog(PartitionOwnership& ownership, store::LogEvents& events, store::Post post);
  ~PartitionLog() override;

  boost::system::result<std::uint64_t> submit(Buffer record) override {
    return ownership_.submit(std::move(record));
  }
  boost::system::error_code fault() const override { return {}; }
  std::uint64_t first() const override { return first_; }
  std::uint64_t last() const override { return ownership_.unwritten(0).previous.last; }
  void replay(std::uint64_t from,
              const std::function<void(std::uint64_t, std::string_view)>& use) override;
  void cut_before(std::uint64_t index) override;

 private:
  void cut();

  PartitionOwnership& ownership_;
  std::mutex mutex_;
  std::uint64_t first_ = 1;  // only the storage loop changes it
  std::uint64_t cut_ = 1;    // the rows before it are gone
  bool is_cutting_ = false;
  std::future<void> cutting_;
};

}  // namespace canopy::postgres
