// Two tables without rows that hold disk space, because deleting a message needs an insert too.
//
// The file reserve is given up when the disk is full, so that the stores can flush and compact. The
// log reserve is lent to one small statement at a time and taken back at once, so that it outlasts
// flushes that do not fit. Functions throw Error.
#pragma once

#include "storage/postgres/database.hpp"

namespace canopy::postgres {

enum class Reserve : std::uint8_t { files, log };

// Only statements up to this size may borrow the log reserve.
inline constexpr std::size_t small_statement_bytes = std::size_t{128} << 10;

// Whether the tables exist and this role may use them.
bool has_reserves(Connection& connection);
// Grows the reserve to `bytes`, or as far as the disk allows. Returns its size.
std::uint64_t fill_reserve(Connection& connection, Reserve reserve, std::uint64_t bytes);
// Grows the log reserve, but not while it is lent.
void top_up_log_reserve(Connection& connection, std::uint64_t bytes);
void release_reserve(Connection& connection, Reserve reserve);

// Runs `statements` while no gateway writes a file or uses a reserve. The lock spans several
// transactions, so it is left out behind a pooler that shares sessions, where it would never be
// released. Other writes may then take the space of a reserve.
void with_reserves_locked(const Database& database, Connection& connection,
                          const std::function<void()>& statements);

// A Connection::OnDiskFull.
void retry_with_reserves(Database& database, Connection& connection, std::size_t bytes,
                         const Connection::Attempt& attempt);

}  // namespace canopy::postgres
