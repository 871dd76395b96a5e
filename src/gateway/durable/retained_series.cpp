#include "gateway/durable/retained_series.hpp"

#include <algorithm>
#include <set>
#include <tuple>

namespace canopy::durable {

void RetainedSeries::load(const IdRecord& record) {
  for (const IdRecord::Run& run : record.runs())
    add_run(wire::id_at(run.ids(), 0), run.first_number() + run.count() - 1,
            {run.first_number(), run.position()});
}

IdRecord RetainedSeries::to_record() const {
  IdRecord record;
  for (const auto& [key, run] : runs_) {
    IdRecord::Run& stored = *record.add_runs();
    stored.set_ids(key.first.data(), key.first.size());
    stored.set_first_number(run.first_number);
    stored.set_count(static_cast<std::uint32_t>(key.second - run.first_number + 1));
    stored.set_position(run.position);
  }
  return record;
}

bool RetainedSeries::contains(const wire::IdHash& series, std::uint64_t first) const {
  const auto found = series_.find(series);
  return found != series_.end() && found->second.last_position >= first;
}

void RetainedSeries::add(const SeriesRuns& runs, std::uint64_t first) {
  // This comes first, because the id of an expired series may have been used again.
  for (auto next = series_.begin(); next != series_.end();)
    if (const auto one = next++; one->second.last_position < first) forget(one->first);
  for (const auto& [key, run] : runs) add_run(key.first, key.second, run);
  if (runs_.size() <= runs_max) return;
  std::set<std::tuple<std::uint64_t, std::uint64_t, wire::IdHash>> ranked;
  for (const auto& [series, summary] : series_)
    ranked.emplace(summary.messages / summary.runs, summary.last_position, series);
  for (auto next = ranked.begin(); runs_.size() > runs_max; ++next)
    forget(std::get<wire::IdHash>(*next));
}

void RetainedSeries::add_run(const wire::IdHash& series, std::uint64_t last_number, SeriesRun run) {
  Summary& summary = series_[series];
  const std::uint64_t count = last_number - run.first_number + 1;
  summary.messages += count;
  summary.last_position = std::max(summary.last_position, run.position + count - 1);
  const auto before = runs_.find({series, run.first_number - 1});
  if (before != runs_.end() && last_number - before->second.first_number < UINT32_MAX &&
      run.position - before->second.position == run.first_number - before->second.first_number) {
    run = runs_.extract(before).mapped();
  } else {
    ++summary.runs;
  }
  runs_[{series, last_number}] = run;
}

void RetainedSeries::forget(wire::IdHash series) {
  runs_.erase(runs_.lower_bound({series, 0}), runs_.upper_bound({series, UINT64_MAX}));
  series_.erase(series);
}

}  // namespace canopy::durable
