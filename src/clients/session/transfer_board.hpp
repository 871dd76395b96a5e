// What this daemon's `canopy file` commands have reported, for the console and the metrics.
// It keeps the 256 most recently reported transfers. No I/O and no clock; not thread-safe.
#pragma once

#include <array>
#include <list>
#include <string>
#include <vector>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <canopy/file_transfer.hpp>

#include "base/time.hpp"

namespace canopy::clients {

class TransferBoard {
 public:
  static constexpr std::array<const char*, 2> roles{"send", "receive"};

  struct Row {
    std::string key;  // of one transfer in one command
    std::size_t role = 0;
    TransferState state = TransferState::waiting;
    std::uint64_t moved_bytes = 0;
    std::uint64_t remaining_bytes = 0;
    boost::json::object details = {};
    MonoTime reported_at = {};
  };
  struct Totals {
    std::uint64_t completed = 0;
    std::uint64_t failed = 0;
    std::uint64_t moved_bytes = 0;
    std::uint64_t active = 0;
    std::uint64_t remaining_bytes = 0;
  };

  void update(Row row);
  // An unfinished transfer whose command has been silent for 10 s counts as failed.
  boost::json::array describe(MonoTime now);
  Totals totals(std::size_t role, MonoTime now);
  // Describes up to 16 transfers that are stalled, or that failed in the last five minutes and are
  // their receiver's latest.
  std::vector<std::string> receiver_problems(MonoTime now) const;

 private:
  void expire(MonoTime now);

  std::list<Row> rows_;  // the most recently reported first
  std::array<Totals, 2> totals_;
};

}  // namespace canopy::clients
