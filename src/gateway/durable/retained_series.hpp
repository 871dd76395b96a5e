// Where a log has the lines of its earlier imports, after their ids have left PublishIds.
//
// A series is remembered while the log retains any of its messages. All series are stored as one
// IdRecord, in which consecutive messages are one run. No I/O.
#pragma once

#include <map>

#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::durable {

struct SeriesRun {
  std::uint64_t first_number = 0;
  std::uint64_t position = 0;
};
// By series and last number.
using SeriesRuns = std::map<std::pair<wire::IdHash, std::uint64_t>, SeriesRun>;

class RetainedSeries {
 public:
  // Beyond it, the series with the shortest runs are forgotten, and of those the oldest.
  static constexpr std::size_t runs_max = 16'384;

  void load(const IdRecord& record);
  IdRecord to_record() const;

  // In both, `first` is the log's oldest position.
  void add(const SeriesRuns& runs, std::uint64_t first);
  bool contains(const wire::IdHash& series, std::uint64_t first) const;
  const SeriesRuns& runs() const noexcept { return runs_; }

 private:
  struct Summary {
    std::uint64_t messages = 0;
    std::uint64_t runs = 0;
    std::uint64_t last_position = 0;
  };

  void add_run(const wire::IdHash& series, std::uint64_t last_number, SeriesRun run);
  void forget(wire::IdHash series);

  SeriesRuns runs_;
  std::map<wire::IdHash, Summary> series_;
};

}  // namespace canopy::durable
