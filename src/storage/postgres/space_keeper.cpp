#include "storage/postgres/space_keeper.hpp"

#include <algorithm>
#include <utility>

#include "io/clock.hpp"
#include "io/log.hpp"
#include "storage/postgres/reserve.hpp"

namespace canopy::postgres {

namespace {

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;
constexpr std::uint64_t unflushed_bytes_per_partition = 8 * mebibyte;
constexpr std::uint64_t log_reserve_bytes_max = 16 * mebibyte;
constexpr std::uint64_t resumption_bytes_max = 64 * mebibyte;
constexpr Duration keeper_interval = std::chrono::seconds(1);
constexpr Duration measurement_interval = std::chrono::seconds(5);
// Gives the stores time to flush, and keeps a wrong estimate from wearing the log reserve down.
constexpr Duration pause_after_shortage = std::chrono::seconds(2);
constexpr std::chrono::seconds vacuum_time_max{3600};

// Autovacuum would take a minute or more to make the space of deleted rows reusable. A truncated
// table also gives its space to the other one.
void vacuum_tables(Connection& connection) {
  connection.set_time_max(vacuum_time_max);
  try {
    connection.run("VACUUM (SKIP_LOCKED, TRUNCATE) canopy.log, canopy.chunk, canopy.file");
  } catch (const DiskFull&) {
    // The next pass tries again.
  }
  connection.set_time_max(statement_time_max);
}

}  // namespace

SpaceKeeper::SpaceKeeper(std::string pool, Database& database)
    : pool_(std::move(pool)),
      database_(database),
      thread_(std::async(std::launch::async, [this] { run(); })) {}

SpaceKeeper::~SpaceKeeper() {
  stopping_ = true;
  database_.room().interrupt();
}

void SpaceKeeper::run() {
  Room& room = database_.room();
  for (std::string problem; !stopping_;) {
    const Room::News news = room.wait(keeper_interval);
    if (news.shortage) refuse_until_ = net::mono_now() + pause_after_shortage;
    is_short_ |= news.shortage;
    if (news.shortage && !std::exchange(has_warned_, true))
      log::warn("pool {}: the database's disk is full, so its reserve is being used", pool_);
    if (!news.commits && !is_short_) continue;
    try {
      database_.use([&](Connection& connection) { room.allow(find_allowance(connection)); });
      problem.clear();
    } catch (const SetupError& error) {
      if (std::exchange(problem, error.what()) != error.what())
        log::warn("pool {}: cannot keep a reserve of disk space: {}", pool_, problem);
    } catch (const Error&) {
      // The pool reports outages.
    }
  }
}

std::int64_t SpaceKeeper::find_allowance(Connection& connection) {
  if (!has_reserves(connection)) {
    has_warned_ = is_short_ = net::mono_now() < refuse_until_;
    return is_short_ ? 0 : Room::unlimited;
  }
  const Sizes sizes = read_sizes(connection);
  if (sizes.log_reserve < sizes.log_reserve_wanted)
    top_up_log_reserve(connection, sizes.log_reserve_wanted);
  if (!is_short_ && keep_file_reserve(connection, sizes)) return Room::unlimited;
  is_short_ = true;
  if (sizes.file_reserve > 0) release_reserve(connection, Reserve::files);
  vacuum_tables(connection);
  if (net::mono_now() >= next_measurement_ && regain_file_reserve(connection)) {
    if (std::exchange(has_warned_, false))
      log::info("pool {}: the database's disk has room again", pool_);
    is_short_ = is_refusing_ = false;
    next_measurement_ = {};
    return Room::unlimited;
  }
  if (!std::exchange(has_warned_, true))
    log::warn("pool {}: the database's disk is almost full", pool_);
  const std::int64_t allowance = net::mono_now() < refuse_until_ ? 0 : spare_bytes(connection);
  is_refusing_ = allowance == 0;
  return allowance;
}

// The file reserve must take what the stores have not flushed, all of which is in the log.
SpaceKeeper::Sizes SpaceKeeper::read_sizes(Connection& connection) {
  const Rows rows = connection.run(R"(
    SELECT pg_total_relation_size('canopy.log'), pg_total_relation_size('canopy.chunk'),
           pg_relation_size('canopy.file_reserve'), pg_relation_size('canopy.log_reserve'),
           (SELECT count(*) FROM canopy.part))");
  Sizes sizes{rows.number(0, 0), rows.number(0, 1), rows.number(0, 2), rows.number(0, 3)};
  sizes.file_reserve_wanted =
      std::clamp(sizes.log, mebibyte, unflushed_bytes_per_partition * (rows.number(0, 4) + 1));
  sizes.log_reserve_wanted =
      std::clamp((sizes.log + sizes.chunks) / 16, mebibyte, log_reserve_bytes_max);
  return sizes;
}

bool SpaceKeeper::keep_file_reserve(Connection& connection, const Sizes& sizes) {
  // Another gateway has met a full disk and released it, or VACUUM FULL has emptied it.
  if (std::exchange(had_file_reserve_, true) && sizes.file_reserve == 0) return false;
  if (sizes.file_reserve >= sizes.file_reserve_wanted) return true;
  had_file_reserve_ = false;
  had_file_reserve_ = fill_reserve(connection, Reserve::files, sizes.file_reserve_wanted) > 0;
  if (read_sizes(connection).file_reserve >= sizes.file_reserve_wanted) return true;
  release_reserve(connection, Reserve::files);
  return false;
}

// PostgreSQL does not tell the free space of its disk, so this measures it by filling the reserve.
bool SpaceKeeper::regain_file_reserve(Connection& connection) {
  bool regained = false;
  with_reserves_locked(database_, connection, [&] {
    const Sizes sizes = read_sizes(connection);
    const std::uint64_t ample = 2 * sizes.file_reserve_wanted + unflushed_bytes_per_partition;
    const std::uint64_t available = fill_reserve(connection, Reserve::files, ample);
    release_reserve(connection, Reserve::files);
    capacity_ = sizes.log + sizes.chunks + available;
    regained = available >= ample;
    if (regained) fill_reserve(connection, Reserve::files, sizes.file_reserve_wanted);
  });
  next_measurement_ = net::mono_now() + measurement_interval;
  return regained;
}

// The room that is left for files once the log has been flushed, less a margin for compactions.
// Each new message needs it twice at first: in the log and in a file.
std::int64_t SpaceKeeper::spare_bytes(Connection& connection) const {
  const Sizes sizes = read_sizes(connection);
  const Rows live = connection.run(R"(
    SELECT ((SELECT coalesce(sum(size), 0) FROM canopy.file) +
            (SELECT coalesce(sum(length(data)), 0) FROM canopy.log))::bigint)");
  const std::uint64_t with_row_overhead = live.number(0, 0) + live.number(0, 0) / 20;
  const std::uint64_t for_files =
      capacity_ - std::min(capacity_, sizes.log + sizes.file_reserve_wanted / 2);
  const std::uint64_t spare = for_files - std::min(for_files, with_row_overhead);
  // Messages that are accepted again should not be refused a moment later.
  if (is_refusing_ && spare < std::min(for_files / 3, resumption_bytes_max)) return 0;
  return static_cast<std::int64_t>(spare / 2);
}

}  // namespace canopy::postgres
