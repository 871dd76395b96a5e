#include "storage/postgres/reserve.hpp"

#include <fmt/format.h>

namespace canopy::postgres {

namespace {

const char* table_of(Reserve reserve) {
  return reserve == Reserve::files ? "canopy.file_reserve" : "canopy.log_reserve";
}

std::uint64_t size_of(Connection& connection, Reserve reserve) {
  return connection.run("SELECT pg_relation_size($1::regclass)", {std::string(table_of(reserve))})
      .number(0, 0);
}

// Each row takes a page but little WAL. The rows are rolled back, so dumps do not contain them.
std::string fill_script(Reserve reserve, std::uint64_t bytes) {
  return fmt::format(R"(
    SET LOCAL synchronous_commit = off;
    DO $$ BEGIN
      LOCK {0} IN SHARE ROW EXCLUSIVE MODE;
      WHILE pg_relation_size('{0}') < {1} LOOP
        INSERT INTO {0} SELECT '' FROM generate_series(1, 16);
      END LOOP;
      RAISE disk_full;
    EXCEPTION WHEN disk_full THEN END $$)",
                     table_of(reserve), bytes);
}

bool fits(const Connection::Attempt& attempt) {
  try {
    attempt();
    return true;
  } catch (const DiskFull&) {
    return false;
  }
}

bool fits_with_log_reserve(Connection& connection, const Connection::Attempt& attempt) {
  const std::uint64_t bytes = size_of(connection, Reserve::log);
  release_reserve(connection, Reserve::log);
  const bool done = fits(attempt);
  // DiskFull must not leave this function, because the statement may have committed.
  fits([&] { fill_reserve(connection, Reserve::log, bytes); });
  return done;
}

}  // namespace

bool has_reserves(Connection& connection) {
  const Rows rows = connection.run(R"(
    SELECT FROM pg_class WHERE pg_has_role(relowner, 'USAGE')
      AND oid IN (to_regclass('canopy.file_reserve'), to_regclass('canopy.log_reserve')))");
  return rows.size() == 2;
}

std::uint64_t fill_reserve(Connection& connection, Reserve reserve, std::uint64_t bytes) {
  connection.run_script(fill_script(reserve, bytes).c_str());
  return size_of(connection, reserve);
}

void top_up_log_reserve(Connection& connection, std::uint64_t bytes) {
  const std::string script = "SELECT pg_advisory_xact_lock(hashtext('canopy reserves'));" +
                             fill_script(Reserve::log, bytes);
  connection.run_script(script.c_str());
}

void release_reserve(Connection& connection, Reserve reserve) {
  if (size_of(connection, reserve) == 0) return;
  try {
    connection.run_script(
        fmt::format("SET LOCAL synchronous_commit = off; TRUNCATE {}", table_of(reserve)).c_str());
  } catch (const DiskFull&) {
    // TRUNCATE needs a new row in the system catalogue, which this does not.
    connection.run_script(fmt::format("VACUUM (TRUNCATE) {}", table_of(reserve)).c_str());
  }
}

// FileTable takes the same lock in shared mode. A discarded connection loses it.
void with_reserves_locked(const Database& database, Connection& connection,
                          const std::function<void()>& statements) {
  if (database.servers()->shares_sessions()) return statements();
  constexpr std::string_view unlock = "SELECT pg_advisory_unlock(hashtext('canopy reserves'))";
  connection.run("SELECT pg_advisory_lock(hashtext('canopy reserves'))");
  try {
    statements();
  } catch (const DiskFull&) {
    connection.run(unlock);
    throw;
  }
  connection.run(unlock);
}

void retry_with_reserves(Database& database, Connection& connection, std::size_t bytes,
                         const Connection::Attempt& attempt) {
  Room& room = database.room();
  if (!has_reserves(connection)) {
    room.note_shortage();
    return attempt();
  }
  with_reserves_locked(database, connection, [&] {
    // The space may only have been taken by a gateway that was measuring it.
    if (fits(attempt)) return;
    room.note_shortage();
    release_reserve(connection, Reserve::files);
    if (fits(attempt)) return;
    if (bytes > small_statement_bytes || !fits_with_log_reserve(connection, attempt))
      throw DiskFull("the database's disk is full");
  });
}

}  // namespace canopy::postgres
