#include "storage/postgres/history.hpp"

namespace canopy::postgres {

bool has_lost_records(const Mark& proven, const Mark& row, const std::optional<Mark>& epoch_end) {
  if (proven.last == 0) return false;
  const Mark& then = row.epoch > proven.epoch && epoch_end ? *epoch_end : row;
  if (row.last < proven.last || then.last < proven.last) return true;
  // The claim is missing, so the records with these indices are another owner's.
  return then.epoch <= proven.epoch && then.tenure != proven.tenure;
}

Recovery choose_recovery(const Mark& proven, std::uint64_t files_beat, const Mark& row,
                         const std::optional<Mark>& epoch_end, bool on_another_server) {
  if (has_lost_records(proven, row, epoch_end)) return Recovery::halt;
  if (row.tenure != proven.tenure) return Recovery::give_up;
  return on_another_server || row.beat < files_beat ? Recovery::reopen : Recovery::resume;
}

void Witness::observe(const Mark& row) {
  const bool continued = row.epoch == visible_.epoch && row.tenure == visible_.tenure &&
                         row.beat > visible_.beat && row.last >= visible_.last;
  if (continued && visible_.epoch >= proven_.epoch && visible_.last >= proven_.last)
    proven_ = visible_;
  visible_ = row;
}

}  // namespace canopy::postgres
