#include "storage/postgres/log_writer.hpp"

#include <algorithm>
#include <random>

#include <fmt/format.h>

#include "base/codec/archive.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "storage/postgres/partition_log.hpp"
#include "storage/postgres/schema.hpp"

namespace canopy::postgres {

namespace {

using Numbers = std::vector<std::uint64_t>;

constexpr std::size_t row_bytes_max = std::size_t{1} << 20;
constexpr Duration resolution_pause = std::chrono::milliseconds(250);
// A gateway without partitions would otherwise stay on a deposed primary.
constexpr Duration proof_interval = std::chrono::seconds(2);

constexpr std::string_view claim_statement = R"(
  WITH free AS (
    SELECT id FROM canopy.part
    JOIN unnest($1::int[], $2::bigint[], $3::bigint[]) seen (id, epoch, beat)
    USING (id, epoch, beat) WHERE canopy.is_durable($7) FOR UPDATE OF part SKIP LOCKED)
  UPDATE canopy.part SET epoch = epoch + 1, tenure = $4, address = $5, lease_ms = $6
  FROM free WHERE part.id = free.id
  RETURNING part.id, epoch, last, beat, extract(epoch FROM pg_postmaster_start_time())::text)";

constexpr std::string_view append_statement = R"(
  WITH renewed AS (
    UPDATE canopy.part SET last = commits.last, beat = part.beat + 1
    FROM unnest($1::int[], $2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::int[],
                $7::int[]) commits (id, epoch, beat, previous, last, start, size)
    WHERE part.id = commits.id AND canopy.may_append(part, commits.epoch, commits.previous)
      AND part.beat = commits.beat AND canopy.is_durable($9)
    RETURNING commits.*),
  inserted AS (
    INSERT INTO canopy.log SELECT id, last, previous + 1, substr($8::bytea, start + 1, size)
    FROM renewed WHERE size > 0)
  SELECT count(*) FROM renewed)";

// The epoch and the beat pass those of a history that this server lacks.
constexpr std::string_view claim_again_statement = R"(
  UPDATE canopy.part
  SET epoch = greatest(part.epoch, own.epoch) + 1, beat = greatest(part.beat, own.beat + 1)
  FROM unnest($1::int[], $2::bigint[], $3::bigint[], $4::bigint[]) own (id, tenure, epoch, beat)
  WHERE part.id = own.id AND part.tenure = own.tenure AND canopy.is_durable($5)
  RETURNING part.id, part.epoch, part.beat, last)";

std::uint64_t random_token() {
  std::random_device entropy;
  return std::uint64_t{entropy()} << 31 | entropy();
}

}  // namespace

std::string client_name(placement::GatewayId gateway) {
  return fmt::format("canopy v{} {:x}", schema_version, gateway);
}

void LogWriter::prove(Connection& connection) {
  guard_.prove(connection);
  next_proof_ = net::mono_now() + proof_interval;
}

bool LogWriter::confirm(PartitionOwnership& ownership, const Mark& row, MonoTime sent,
                        std::uint64_t file_changes) {
  if (!ownership.confirm(row, lease_from(sent), file_changes)) return false;
  auditor_.confirm(ownership.claim().partition, row);
  next_proof_ = sent + proof_interval;
  return true;
}

LogWriter::Ownerships LogWriter::claim(Connection& connection,
                                       const std::vector<placement::PartitionState>& seen) {
  Numbers ids, epochs, beats;
  for (const placement::PartitionState& partition : seen) {
    if (ownerships_.contains(partition.index)) continue;
    ids.push_back(partition.index);
    epochs.push_back(partition.epoch);
    beats.push_back(partition.beat);
  }
  if (ids.empty()) return {};
  const std::uint64_t token = random_token();
  const std::string address = queue::pack(options_.self);
  const MonoTime sent = net::mono_now();
  const Rows rows =
      guard_.commit(connection, claim_statement,
                    {ids, epochs, beats, token, Bytes{address},
                     options_.lease / std::chrono::milliseconds(1), needs_no_standby()});
  Ownerships claimed;
  for (int row = 0; row < rows.size(); ++row) {
    const PartitionOwnership::Claim claim{static_cast<std::uint32_t>(rows.number(row, 0)),
                                          token,
                                          rows.number(row, 1),
                                          rows.number(row, 2),
                                          rows.number(row, 3),
                                          rows.text(row, 4)};
    const auto ownership = std::make_shared<PartitionOwnership>(claim, database_, wake_);
    confirm(*ownership, {claim.epoch, token, claim.beat, claim.last}, sent);
    ownerships_[claim.partition] = claimed[claim.partition] = ownership;
    ++counters_.claims;
  }
  if (!claimed.empty()) return claimed;
  // An owner that was cut off in the middle of a statement still holds the row's lock.
  for (const placement::PartitionState& partition : seen)
    connection.run(R"(
      SELECT pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE application_name = $1 AND datname = current_database()
        AND wait_event_type = 'Client' AND xact_start < now() - interval '1s')",
                   {client_name(partition.owner.id)});
  return claimed;
}

bool LogWriter::write(Connection& connection) {
  if (net::mono_now() >= next_resolution_) resolve_doubts(connection);
  for (const auto& [index, ownership] : ownerships_)
    if (ownership->stage() == PartitionOwnership::Stage::released) release(connection, *ownership);
  std::erase_if(ownerships_, [](const auto& entry) {
    return entry.second->stage() == PartitionOwnership::Stage::ended;
  });
  if (ownerships_.empty() && net::mono_now() >= next_proof_) prove(connection);
  return append(connection);
}

bool LogWriter::append(Connection& connection) {
  const MonoTime sent = net::mono_now();
  const bool renew_all = sent >= next_renewal_;
  std::vector<PartitionOwnership*> writers;
  Numbers ids, epochs, beats, previous, last, starts, sizes, file_changes;
  std::string data;
  for (const auto& [index, ownership] : ownerships_) {
    const PartitionOwnership::Unwritten next = ownership->unwritten(row_bytes_max);
    const bool is_due = renew_all || !next.records.empty() || next.has_file_changes;
    if (!is_due || !ownership->doubt_reason().empty()) continue;
    writers.push_back(ownership.get());
    ids.push_back(index);
    epochs.push_back(next.previous.epoch);
    beats.push_back(next.previous.beat);
    previous.push_back(next.previous.last);
    last.push_back(next.previous.last + next.records.size());
    file_changes.push_back(next.file_changes);
    starts.push_back(data.size());
    if (!next.records.empty()) append_log_row(next.records, data);
    sizes.push_back(data.size() - starts.back());
  }
  if (ids.empty()) return false;
  try {
    const Rows renewed = guard_.commit(
        connection, append_statement,
        {ids, epochs, beats, previous, last, starts, sizes, Bytes{data}, needs_no_standby()});
    if (renewed.number(0, 0) != ids.size()) {
      doubt_all("the database refused a commit");
      return true;
    }
  } catch (const DiskFull&) {
    // Large records must not hold up the leases, or the deletes of other partitions.
    const auto largest = std::ranges::max_element(sizes);
    if (*largest == 0) throw;
    writers[static_cast<std::size_t>(largest - sizes.begin())]->drop_unwritten();
    return true;
  }
  if (renew_all) next_renewal_ = sent + options_.lease / 8;
  for (std::size_t i = 0; i < ids.size(); ++i)
    confirm(*writers[i], {epochs[i], writers[i]->claim().token, beats[i] + 1, last[i]}, sent,
            file_changes[i]);
  database_.room().note_commit(data.size());
  ++counters_.commits;
  if (net::mono_now() - sent > options_.lease / 3) ++counters_.slow_commits;
  counters_.log_bytes += data.size();
  return true;
}

void LogWriter::resolve_doubts(Connection& connection) {
  std::string reason;
  for (const auto& [index, ownership] : ownerships_)
    if (reason.empty()) reason = ownership->doubt_reason();
  if (reason.empty()) return;
  log::info("pool {}: checking the ownership of its partitions, because {}", options_.name, reason);
  doubt_all(reason);
  next_resolution_ = net::mono_now() + resolution_pause;
  // Abandoned statements may hold locks on the rows.
  connection.run(R"(
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE application_name = current_setting('application_name')
      AND datname = current_database() AND pid <> pg_backend_pid())");
  database_.drop_connections();
  end_unsound_ownerships(connection);
  claim_again(connection);
}

// The auditor has already halted the partitions that lost records, which ends their ownerships.
void LogWriter::end_unsound_ownerships(Connection& connection) {
  const auto rows = auditor_.read(connection);
  const std::string server =
      connection.run("SELECT extract(epoch FROM pg_postmaster_start_time())::text").text(0, 0);
  for (const auto& [index, ownership] : ownerships_) {
    const auto row = rows.find(index);
    const bool on_another_server = server != ownership->claim().server;
    const Recovery recovery =
        row == rows.end() || !row->second.state.halted.empty()
            ? Recovery::halt
            : choose_recovery(ownership->unwritten(0).previous, ownership->files_beat(),
                              row->second.mark, {}, on_another_server);
    if (recovery == Recovery::give_up) lose(*ownership);
    if (recovery == Recovery::halt) ownership->advance(PartitionOwnership::Stage::ended);
    if (recovery != Recovery::reopen) continue;
    log::warn(
        "pool {}: reopening partition {}, whose log is whole, because {}", options_.name, index,
        row->second.mark.beat < ownership->files_beat() ? "its files have gone back"
                                                        : "the server has changed or restarted");
    release(connection, *ownership, NextOwner::same);
  }
  std::erase_if(ownerships_, [](const auto& entry) {
    return entry.second->stage() == PartitionOwnership::Stage::ended;
  });
}

void LogWriter::claim_again(Connection& connection) {
  Numbers ids, tokens, epochs, beats;
  for (const auto& [index, ownership] : ownerships_) {
    const Mark confirmed = ownership->unwritten(0).previous;
    ids.push_back(index);
    tokens.push_back(confirmed.tenure);
    epochs.push_back(confirmed.epoch);
    beats.push_back(confirmed.beat);
  }
  const MonoTime sent = net::mono_now();
  const Rows rows = guard_.commit(connection, claim_again_statement,
                                  {ids, tokens, epochs, beats, needs_no_standby()});
  // The others stay in doubt, and the next audit tells what has become of them.
  for (int row = 0; row < rows.size(); ++row) {
    PartitionOwnership& ownership =
        *ownerships_.at(static_cast<std::uint32_t>(rows.number(row, 0)));
    const Mark mark{rows.number(row, 1), ownership.claim().token, rows.number(row, 2),
                    rows.number(row, 3)};
    if (!confirm(ownership, mark, sent)) release(connection, ownership);
  }
}

void LogWriter::lose(PartitionOwnership& ownership) {
  log::warn("pool {}: another gateway has taken over partition {}", options_.name,
            ownership.claim().partition);
  ++counters_.partitions_lost;
  ownership.advance(PartitionOwnership::Stage::ended);
}

void LogWriter::release(Connection& connection, PartitionOwnership& ownership, NextOwner next) {
  ownership.advance(PartitionOwnership::Stage::released);
  connection.run(
      R"(
    UPDATE canopy.part
    SET epoch = greatest(epoch, $3) + 1, tenure = NULL, address = CASE WHEN $4 THEN address END
    WHERE id = $1 AND tenure = $2)",
      {ownership.claim().partition, ownership.claim().token, ownership.unwritten(0).previous.epoch,
       next == NextOwner::same});
  ownership.advance(PartitionOwnership::Stage::ended);
}

void LogWriter::doubt_all(const std::string& reason) {
  for (const auto& [index, ownership] : ownerships_) ownership->doubt(reason);
}

void LogWriter::abandon(MonoTime expired_before) {
  std::erase_if(ownerships_, [&](const auto& entry) {
    if (entry.second->lease_end() >= expired_before) return false;
    entry.second->advance(PartitionOwnership::Stage::ended);
    return true;
  });
}

}  // namespace canopy::postgres
