// Keeps a pool's reserves filled. While the disk is too full for that, it vacuums the tables and
// allows only as many new messages as fit into their free space. It has a thread of its own, which
// works only while the gateway commits.
#pragma once

#include <future>

#include "storage/postgres/database.hpp"

namespace canopy::postgres {

class SpaceKeeper {
 public:
  SpaceKeeper(std::string pool, Database& database);
  // Close the database first, which ends a running statement.
  ~SpaceKeeper();

 private:
  // On disk, in bytes.
  struct Sizes {
    std::uint64_t log = 0;
    std::uint64_t chunks = 0;
    std::uint64_t file_reserve = 0;
    std::uint64_t log_reserve = 0;
    std::uint64_t file_reserve_wanted = 0;
    std::uint64_t log_reserve_wanted = 0;
  };

  void run();
  std::int64_t find_allowance(Connection& connection);
  static Sizes read_sizes(Connection& connection);
  bool keep_file_reserve(Connection& connection, const Sizes& sizes);
  bool regain_file_reserve(Connection& connection);
  std::int64_t spare_bytes(Connection& connection) const;

  const std::string pool_;
  Database& database_;
  std::atomic<bool> stopping_ = false;

  // Of the thread.
  bool had_file_reserve_ = false;
  bool is_short_ = false;
  bool has_warned_ = false;
  bool is_refusing_ = false;
  std::uint64_t capacity_ = 0;  // of the log and the chunks together, when last measured
  MonoTime next_measurement_;
  MonoTime refuse_until_;

  std::future<void> thread_;
};

}  // namespace canopy::postgres
