#include "storage/postgres/durability.hpp"

#include <fmt/format.h>

namespace canopy::postgres {

namespace {

constexpr int proof_attempts_max = 5;

// A session reloads the settings before the statement that follows a released commit.
std::string_view state_query(Durability durability) {
  if (durability != Durability::standby) return "SELECT pg_conf_load_time()::text";
  return "SELECT pg_conf_load_time()::text || ARRAY(SELECT pid FROM "
         "pg_stat_get_wal_senders())::text";
}

// A row lock is written to the WAL, so its commit waits for a standby. It needs no space.
constexpr std::string_view proof_statement = "SELECT FROM canopy.part LIMIT 1 FOR KEY SHARE";

}  // namespace

void check_durability(Connection& connection, Durability durability) {
  if (durability == Durability::none) return;
  const Rows settings = connection.run(
      "SELECT current_setting('synchronous_standby_names'), current_setting('fsync')");
  if (durability == Durability::standby && settings.view(0, 0).empty())
    throw SetupError(
        "the server has no synchronous replication, so losing it would lose messages: set "
        "synchronous_standby_names, start canopyd with --storage-replicated-disk if its disk is "
        "replicated instead, or accept the risk with --storage-allow-unreplicated");
  if (settings.view(0, 1) != "on")
    throw SetupError(
        "the server runs with fsync = off, so a power cut would lose messages: turn it on, or "
        "accept the risk with --storage-allow-unreplicated");
}

// An ordinary role sees only the name and the database of a replication client. Logical ones have
// a database.
void CommitGuard::examine_replication(Connection& connection) {
  const Rows rows = connection.run(R"(
    SELECT current_setting('synchronous_standby_names'),
           bool_and(datid IS NOT NULL OR application_name ~
             '^(pg_receivewal|pg_receivexlog|pg_basebackup|barman_|wal-g|pghoard)'),
           string_agg(quote_literal(application_name), ', ' ORDER BY application_name)
    FROM pg_stat_get_wal_senders() JOIN pg_stat_activity USING (pid))");
  warning_.clear();
  if (rows.view(0, 0).find('*') != std::string_view::npos)
    warning_ = fmt::format(
        "synchronous_standby_names is '{}', so a logical subscriber or a WAL archiver can confirm "
        "a commit that no standby has",
        rows.view(0, 0));
  if (rows.number(0, 1) != 0)
    throw Error(fmt::format(
        "the server has no standby: its replication clients ({}) are logical subscribers or WAL "
        "archivers, which cannot be promoted",
        rows.view(0, 2)));
}

void CommitGuard::prove(Connection& connection) {
  const std::string_view query = state_query(durability_);
  for (int attempt = 0; attempt < proof_attempts_max; ++attempt) {
    examined_ = connection.run(query).text(0, 0);
    check_durability(connection, durability_);
    if (durability_ == Durability::standby) examine_replication(connection);
    const auto [locked, state] = connection.run_then(proof_statement, {}, query);
    if (locked.size() == 0) throw Error("the table canopy.part is empty");
    if (state.view(0, 0) == examined_) return;
  }
  throw Error(
      "the server's settings or replication clients change with every statement, as they do "
      "behind a connection pooler in transaction mode");
}

Rows CommitGuard::commit(Connection& connection, std::string_view sql,
                         const Parameters& parameters) {
  if (durability_ == Durability::none) return connection.run(sql, parameters);
  auto [rows, state] = connection.run_then(sql, parameters, state_query(durability_));
  try {
    if (state.view(0, 0) != examined_) prove(connection);
  } catch (const DiskFull& error) {
    throw Error(error.what());  // the statement itself has not been rolled back
  }
  return std::move(rows);
}

}  // namespace canopy::postgres
