#include "overlay/scribe/publish/acked_positions.hpp"

#include <algorithm>

#include "overlay/scribe/state/sequencer.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t acked_runs_min = 4;  // Every group may have this many.
constexpr std::size_t acked_runs_max = 16'384;
constexpr std::size_t all_acked_runs_max = 262'144;
constexpr std::size_t notes_between_reviews_min = 1024;

}  // namespace

void AckedPositions::note(const wire::Publish& publish, const wire::Position& last) {
  if (until_review_ == 0) {
    drop_expired();
  } else {
    --until_review_;
  }
  Log& log = logs_[publish.group];
  auto& runs = log.runs;
  if (log.stream != publish.chain.stream) {
    log.stream = publish.chain.stream;
    log.name = publish.name;
    runs.clear();
  }
  Run run{{publish.chain.index - publish.count, publish.chain.index}, last};
  if (!runs.empty()) {
    const Run& previous = runs.back();
    if (run.indexes.after < previous.indexes.last) return;
    const wire::Position before{last.epoch, last.sequence - publish.count};
    const bool continues = run.indexes.after == previous.indexes.last && previous.last == before;
    if (continues) {
      run.indexes.after = previous.indexes.after;
      runs.pop_back();
    }
  }
  // The buffer grows on demand up to the group's share. Once it is full, it drops its oldest run.
  const std::size_t share =
      std::clamp(all_acked_runs_max / logs_.size(), acked_runs_min, acked_runs_max);
  if (runs.capacity() > share || (runs.full() && runs.capacity() < share))
    runs.rset_capacity(std::min(share, 2 * runs.size() + 1));
  runs.push_back(run);
  log.merge = {};
  log.last_id = publish.id.sequence;
}

// A log's indexes mean nothing once the history has dropped the stream that they refer to.
bool AckedPositions::is_current(const Id& group, const Log& log) const {
  const auto* stream = find_mapped(history_.streams(), group);
  return stream != nullptr && stream->number == log.stream;
}

void AckedPositions::drop_expired() {
  erase_if(logs_, [this](const auto& entry) { return !is_current(entry.first, entry.second); });
  until_review_ = logs_.size() + notes_between_reviews_min;
}

const AckedPositions::Log* AckedPositions::find(const Id& group) const {
  const Log* log = find_mapped(logs_, group);
  return log != nullptr && !log->runs.empty() && is_current(group, *log) ? log : nullptr;
}

wire::Position AckedPositions::position_of(const Id& group, const Range& indexes) const {
  const Log* log = find(group);
  if (log == nullptr) return {};
  const auto run = std::partition_point(log->runs.begin(), log->runs.end(), [&](const Run& one) {
    return one.indexes.last < indexes.last;
  });
  if (run == log->runs.end() || run->indexes.after > indexes.after) return {};
  return {run->last.epoch, run->last.sequence - (run->indexes.last - indexes.last)};
}

std::vector<AckedPositions::Range> AckedPositions::beyond(const Id& group,
                                                          const wire::Position& end) const {
  std::vector<Range> ranges;
  const Log* log = find(group);
  if (log == nullptr) return ranges;
  for (auto run = log->runs.rbegin(); run != log->runs.rend() && is_beyond(run->last, end); ++run) {
    std::uint64_t count = run->indexes.last - run->indexes.after;
    if (run->last.epoch == end.epoch) count = std::min(count, run->last.sequence - end.sequence);
    if (ranges.empty() || ranges.back().after != run->indexes.last) ranges.push_back(run->indexes);
    ranges.back().after = run->indexes.last - count;
  }
  std::ranges::reverse(ranges);
  return ranges;
}

void AckedPositions::forget_after(const Id& group, std::uint64_t index) {
  Log& log = logs_.at(group);
  log.last_id = 0;
  while (!log.runs.empty() && log.runs.back().indexes.after >= index) log.runs.pop_back();
  if (log.runs.empty() || log.runs.back().indexes.last <= index) return;
  Run& run = log.runs.back();
  run.last.sequence -= run.indexes.last - index;
  run.indexes.last = index;
}

}  // namespace canopy::scribe
