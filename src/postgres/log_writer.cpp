#include "postgres/log_writer.hpp"

#include <algorithm>
#include <random>

#include <fmt/format.h>

#include "net/clock.hpp"
#include "net/log.hpp"
#include "postgres/partition_log.hpp"
#include "postgres/schema.hpp"
#include "queue/format/archive.hpp"

namespace canopy::postgres {

namespace {

using Numbers = std::vector<std::uint64_t>;

constexpr std::size_t row_bytes_max = std::size_t{1} << 20;
constexpr Duration resolution_pause = std::chrono::milliseconds(250);

constexpr std::string_view claim_statement = R"(
  WITH free AS (
    SELECT id FROM canopy.part
    JOIN unnest($1::int[], $2::bigint[], $3::bigint[]) seen (id, epoch, beat)
    USING (id, epoch, beat) WHERE canopy.is_durable($7) FOR UPDATE OF part SKIP LOCKED)
  UPDATE canopy.part SET epoch = epoch + 1, tenure = $4, address = $5, lease_ms = $6
  FROM free WHERE part.id = free.id RETURNING part.id, epoch, last)";

constexpr std::string_view append_statement = R"(
  WITH renewed AS (
    UPDATE canopy.part SET last = commits.last, beat = beat + 1
    FROM unnest($1::int[], $2::bigint[], $3::bigint[], $4::bigint[], $5::int[], $6::int[])
         commits (id, epoch, previous, last, start, size)
    WHERE part.id = commits.id AND canopy.may_append(part, commits.epoch, commits.previous)
      AND canopy.is_durable($8)
    RETURNING commits.*),
  inserted AS (
    INSERT INTO canopy.log SELECT id, last, previous + 1, substr($7::bytea, start + 1, size)
    FROM renewed WHERE size > 0)
  SELECT count(*) FROM renewed)";

std::uint64_t random_token() {
  std::random_device entropy;
  return std::uint64_t{entropy()} << 31 | entropy();
}

}  // namespace

std::string client_name(placement::GatewayId gateway) {
  return fmt::format("canopy {:x}", gateway);
}

LogWriter::Tenures LogWriter::claim(Connection& connection,
                                    const std::vector<placement::PartitionState>& seen) {
  Numbers ids, epochs, beats;
  for (const placement::PartitionState& partition : seen) {
    if (tenures_.contains(partition.index)) continue;
    ids.push_back(partition.index);
    epochs.push_back(partition.epoch);
    beats.push_back(partition.beat);
  }
  if (ids.empty()) return {};
  const std::uint64_t token = random_token();
  const std::string address = queue::pack(options_.self);
  const MonoTime sent = net::mono_now();
  const Rows rows = connection.run(claim_statement, {ids, epochs, beats, token, Bytes{address},
                                                     options_.lease / std::chrono::milliseconds(1),
                                                     options_.allow_unreplicated});
  Tenures claimed;
  for (int row = 0; row < rows.size(); ++row) {
    const Tenure::Claim claim{static_cast<std::uint32_t>(rows.number(row, 0)), token,
                              rows.number(row, 1), rows.number(row, 2)};
    const auto tenure = std::make_shared<Tenure>(claim, database_, wake_);
    tenure->confirm(claim.epoch, claim.last, lease_from(sent));
    tenures_[claim.partition] = claimed[claim.partition] = tenure;
    ++counters_.claims;
  }
  if (!claimed.empty()) return claimed;
  check_durability(connection, options_.allow_unreplicated);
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
  for (const auto& [index, tenure] : tenures_)
    if (tenure->stage() == Tenure::Stage::released) release(connection, *tenure, "");
  std::erase_if(tenures_,
                [](const auto& entry) { return entry.second->stage() == Tenure::Stage::ended; });
  return append(connection);
}

bool LogWriter::append(Connection& connection) {
  const MonoTime sent = net::mono_now();
  const bool renew_all = sent >= next_renewal_;
  Numbers ids, epochs, previous, last, starts, sizes;
  std::string data;
  for (const auto& [index, tenure] : tenures_) {
    const Tenure::Unwritten next = tenure->unwritten(row_bytes_max);
    if ((next.records.empty() && !renew_all) || !tenure->doubt_reason().empty()) continue;
    ids.push_back(index);
    epochs.push_back(next.epoch);
    previous.push_back(next.previous);
    last.push_back(next.previous + next.records.size());
    starts.push_back(data.size());
    if (!next.records.empty()) append_log_row(next.records, data);
    sizes.push_back(data.size() - starts.back());
  }
  if (ids.empty()) return false;
  if (renew_all) next_renewal_ = sent + options_.lease / 8;
  const Rows renewed = connection.run(append_statement, {ids, epochs, previous, last, starts, sizes,
                                                         Bytes{data}, options_.allow_unreplicated});
  if (renewed.number(0, 0) != ids.size()) {
    doubt_all("the database refused a commit");
    return true;
  }
  for (std::size_t i = 0; i < ids.size(); ++i)
    tenures_.at(static_cast<std::uint32_t>(ids[i]))->confirm(epochs[i], last[i], lease_from(sent));
  ++counters_.commits;
  if (net::mono_now() - sent > options_.lease / 3) ++counters_.slow_commits;
  counters_.log_bytes += data.size();
  return true;
}

void LogWriter::resolve_doubts(Connection& connection) {
  std::string reason;
  for (const auto& [index, tenure] : tenures_)
    if (reason.empty()) reason = tenure->doubt_reason();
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

  Numbers ids, tokens;
  for (const auto& [index, tenure] : tenures_) {
    ids.push_back(index);
    tokens.push_back(tenure->claim().token);
  }
  const MonoTime sent = net::mono_now();
  const Rows rows = connection.run(R"(
    UPDATE canopy.part SET epoch = epoch + 1 FROM unnest($1::int[], $2::bigint[]) own (id, tenure)
    WHERE part.id = own.id AND part.tenure = own.tenure AND canopy.is_durable($3)
    RETURNING part.id, epoch, last)",
                                   {ids, tokens, options_.allow_unreplicated});
  if (rows.size() == 0) check_durability(connection, options_.allow_unreplicated);
  Tenures lost = tenures_;
  for (int row = 0; row < rows.size(); ++row) {
    const auto index = static_cast<std::uint32_t>(rows.number(row, 0));
    Tenure& tenure = *tenures_.at(index);
    lost.erase(index);
    if (tenure.confirm(rows.number(row, 1), rows.number(row, 2), lease_from(sent))) continue;
    const std::string loss = fmt::format(
        "its log ends at record {}, but {} were acknowledged, as when a lagging standby is "
        "promoted",
        rows.number(row, 2), tenure.unwritten(0).previous);
    log::error("pool {}: partition {} has lost data and is halted: {}", options_.name, index, loss);
    release(connection, tenure, loss);
  }
  for (const auto& [index, tenure] : lost) {
    log::warn("pool {}: another gateway has taken over partition {}", options_.name, index);
    ++counters_.partitions_lost;
    tenure->advance(Tenure::Stage::ended);
  }
}

void LogWriter::release(Connection& connection, Tenure& tenure, const std::string& halted) {
  tenure.advance(Tenure::Stage::released);
  connection.run(R"(
    UPDATE canopy.part SET epoch = epoch + 1, tenure = NULL, address = NULL, halted = nullif($3, '')
    WHERE id = $1 AND tenure = $2)",
                 {tenure.claim().partition, tenure.claim().token, halted});
  tenure.advance(Tenure::Stage::ended);
}

void LogWriter::doubt_all(const std::string& reason) {
  for (const auto& [index, tenure] : tenures_) tenure->doubt(reason);
}

void LogWriter::abandon(MonoTime expired_before) {
  std::erase_if(tenures_, [&](const auto& entry) {
    if (entry.second->lease_end() >= expired_before) return false;
    entry.second->advance(Tenure::Stage::ended);
    return true;
  });
}

}  // namespace canopy::postgres
