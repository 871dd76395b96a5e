#include "storage/postgres/auditor.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/codec/archive.hpp"
#include "io/log.hpp"

namespace canopy::postgres {

namespace {

std::map<std::uint32_t, PartitionRow> read_rows(Connection& connection) {
  const Rows rows = connection.run(
      "SELECT id, epoch, beat, lease_ms, address, halted, tenure, last FROM canopy.part ORDER BY "
      "id");
  std::map<std::uint32_t, PartitionRow> all;
  for (int row = 0; row < rows.size(); ++row) {
    const auto index = static_cast<std::uint32_t>(rows.number(row, 0));
    const Mark mark{rows.number(row, 1), rows.number(row, 6), rows.number(row, 2),
                    rows.number(row, 7)};
    all[index] = {{index, mark.epoch, mark.beat, std::chrono::milliseconds(rows.number(row, 3)),
                   address_from(rows.view(row, 4)), rows.text(row, 5)},
                  mark};
  }
  return all;
}

// What the table canopy.epoch knows of an epoch that is over.
struct Aftermath {
  std::optional<Mark> epoch_end;
  bool loss_accepted = false;  // the operator has lifted a later halt
};

Aftermath read_aftermath(Connection& connection, std::uint32_t partition, std::uint64_t epoch) {
  // The table and its trigger are missing if add_safeguards() could not create them.
  const Rows trigger = connection.run(
      "SELECT FROM pg_trigger WHERE tgrelid = 'canopy.part'::regclass AND tgname = 'epoch_ended'");
  if (trigger.size() == 0) return {};
  const Rows rows = connection.run(R"(
    SELECT epoch, tenure, last FROM canopy.epoch
    WHERE part = $1 AND (epoch = $2 OR (epoch > $2 AND halted)))",
                                   {partition, epoch});
  Aftermath aftermath;
  for (int row = 0; row < rows.size(); ++row) {
    if (rows.number(row, 0) == epoch)
      aftermath.epoch_end = Mark{epoch, rows.number(row, 1), 0, rows.number(row, 2)};
    else
      aftermath.loss_accepted = true;
  }
  return aftermath;
}

}  // namespace

placement::GatewayAddress address_from(std::string_view bytes) {
  return queue::unpack<placement::GatewayAddress>(Buffer::copy_of(bytes))
      .value_or(placement::GatewayAddress());
}

std::map<std::uint32_t, PartitionRow> Auditor::read(Connection& connection) {
  auto rows = read_rows(connection);
  bool intact = true;
  for (const auto& [index, row] : rows) intact = audit(connection, row) && intact;
  // An empty table is one that is being restored.
  std::erase_if(witnesses_, [&](const auto& entry) {
    if (rows.empty() || rows.contains(entry.first)) return false;
    log::error("pool {}: partition {} has lost data: the database no longer has this partition",
               pool_, entry.first);
    return true;
  });
  return intact ? rows : read_rows(connection);
}

bool Auditor::audit(Connection& connection, const PartitionRow& row) {
  const std::uint32_t index = row.state.index;
  Witness& witness = witnesses_[index];
  if (std::exchange(halted_[index], row.state.halted) != row.state.halted &&
      !row.state.halted.empty())
    log::error("pool {}: partition {} has lost data and is halted: {}", pool_, index,
               row.state.halted);
  const Mark proven = witness.proven();
  Aftermath aftermath;
  if (proven.last > 0 && row.mark.epoch > proven.epoch)
    aftermath = read_aftermath(connection, index, proven.epoch);
  if (!row.state.halted.empty() || aftermath.loss_accepted) {
    witness = {};
  } else if (has_lost_records(proven, row.mark, aftermath.epoch_end)) {
    halt(connection, row, proven, aftermath.epoch_end.value_or(row.mark).last);
    witness = {};
    return false;
  }
  witness.observe(row.mark);
  return true;
}

// The new epoch also exceeds those of the lost history, which receipt handles may contain.
void Auditor::halt(Connection& connection, const PartitionRow& row, const Mark& proven,
                   std::uint64_t kept) {
  const std::uint32_t index = row.state.index;
  const std::string loss = fmt::format(
      "{}, as when a lagging standby is promoted or a backup is restored",
      kept < proven.last
          ? fmt::format("its log ends at record {}, but {} were acknowledged", kept, proven.last)
          : fmt::format("the {} acknowledged records of its log were partly replaced",
                        proven.last));
  log::error("pool {}: partition {} has lost data and is halted: {}", pool_, index, loss);
  halted_[index] = loss;
  connection.run(R"(
    UPDATE canopy.part
    SET epoch = greatest(epoch, $2) + 1, tenure = NULL, address = NULL, halted = $3
    WHERE id = $1 AND halted IS NULL)",
                 {index, proven.epoch, loss});
}

}  // namespace canopy::postgres
