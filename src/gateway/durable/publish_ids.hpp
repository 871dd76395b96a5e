// The publish ids that a log remembers, indexed in memory.
//
// The ids of each append are stored as one IdRecord, in the same transaction as its messages. This
// index is only a cache of those records: it is read again whenever it disagrees with the log's
// head, as after a restart, a takeover or a failed write.
//
// There are two generations of ids. When the newer one is full or old enough, the older one is
// dropped whole, and its series pass to RetainedSeries. No I/O.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "gateway/durable/retained_series.hpp"
#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::durable {

// Shared by the logs of a process. A run of a series counts as several ids.
struct IdBudget {
  std::size_t generation_max = 800'000;  // just fills a hash table of 16 MiB
  std::size_t total_max = 8'000'000;     // above it, no generation exceeds an equal share
  std::atomic<std::size_t> total = 0;
  std::atomic<std::size_t> logs = 0;
  std::size_t names_max = 1'500'000;  // in all instances of LastPositions
  std::atomic<std::size_t> names = 0;
};

class PublishIds {
 public:
  static constexpr std::uint64_t window_ms = 600'000;

  // The log's `count` messages from `position` on, or that many new ones if that is 0.
  struct Found {
    std::uint32_t count = 0;
    std::uint64_t position = 0;
  };

  explicit PublishIds(std::shared_ptr<IdBudget> budget);
  ~PublishIds();
  PublishIds(const PublishIds&) = delete;
  PublishIds& operator=(const PublishIds&) = delete;

  // `log` is the number of the hidden queue.
  bool agrees_with(std::uint64_t log, const durable::Head& head) const;
  // Starts again; load() must then get every stored record, in the order of their keys.
  void reset(std::uint64_t log, const durable::Head& head);
  void load(std::uint64_t generation, const durable::IdRecord& record);
  void finish_loading() noexcept { is_loaded_ = true; }
  RetainedSeries& retained() noexcept { return retained_; }
  // The log's oldest one.
  void set_first_position(std::uint64_t position) noexcept { first_position_ = position; }

  // Whether the newer generation should take no more ids than it has.
  bool is_full(std::uint64_t position) const;
  // Returns how many ids that drops.
  std::size_t begin_generation();
  // Drops both generations.
  void expire();
  // Whether dropping generations may change retained().
  bool has_series() const noexcept { return !older_.runs.empty() || !newer_.runs.empty(); }

  // 0 if the id is unknown.
  std::uint64_t position_of(const wire::IdHash& id) const;

  // Looks up the message at `index`, and in a series also those that form one run with it.
  Found find(const durable::Chunk& chunk, std::uint32_t index) const;
  // Looks up the messages from `index` on, as far as they form one run. Those that are new are
  // remembered at the positions from `position` on.
  Found find_or_add(const durable::Chunk& chunk, std::uint32_t index, std::uint64_t position);

  struct Hash {
    using is_avalanching = void;
    std::size_t operator()(const wire::IdHash& id) const noexcept;
  };

 private:
  struct Generation {
    std::uint64_t base = 0;  // the first position with an id; `singles` are relative to it
    boost::unordered_flat_map<wire::IdHash, std::uint32_t, Hash> singles;
    SeriesRuns runs;

    std::size_t size() const noexcept;
  };

  Found find_numbers(const wire::IdHash& series, std::uint64_t number, std::uint32_t count) const;
  void add(Generation& generation, std::string_view ids, std::uint64_t first_number,
           const Found& run);
  void update_budget();

  const std::shared_ptr<IdBudget> budget_;
  std::uint64_t log_ = 0;
  std::uint64_t epoch_ = 0;
  std::uint64_t generation_ = 0;
  std::uint64_t last_position_ = 0;
  std::size_t counted_ = 0;  // in the budget
  Generation newer_;
  Generation older_;
  RetainedSeries retained_;
  bool is_loaded_ = false;
  std::uint64_t first_position_ = 0;
};

}  // namespace canopy::durable
