#include "gateway/durable/publish_ids.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

namespace canopy::durable {

namespace {
constexpr std::size_t ids_per_run = 4;
// Leaves room for the messages of one append.
constexpr std::uint64_t generation_positions_max = std::uint64_t{1} << 31;
}  // namespace

std::size_t PublishIds::Hash::operator()(const wire::IdHash& id) const noexcept {
  std::size_t hash = 0;
  std::memcpy(&hash, id.data(), sizeof hash);
  return hash;
}

std::size_t PublishIds::Generation::size() const noexcept {
  return singles.size() + ids_per_run * runs.size();
}

PublishIds::PublishIds(std::shared_ptr<IdBudget> budget) : budget_(std::move(budget)) {
  ++budget_->logs;
}

PublishIds::~PublishIds() {
  budget_->total -= counted_;
  --budget_->logs;
}

void PublishIds::update_budget() {
  const std::size_t size = newer_.size() + older_.size();
  budget_->total += size - std::exchange(counted_, size);
}

bool PublishIds::agrees_with(std::uint64_t log, const durable::Head& head) const {
  return is_loaded_ && log_ == log && epoch_ == head.epoch() &&
         generation_ == head.ids().generation() && last_position_ == head.ids().last_position();
}

void PublishIds::reset(std::uint64_t log, const durable::Head& head) {
  newer_ = {};
  older_ = {};
  retained_ = {};
  is_loaded_ = false;
  update_budget();
  log_ = log;
  epoch_ = head.epoch();
  generation_ = head.ids().generation();
  last_position_ = 0;
}

void PublishIds::load(std::uint64_t generation, const durable::IdRecord& record) {
  for (const durable::IdRecord::Run& run : record.runs())
    add(generation == generation_ ? newer_ : older_, run.ids(), run.first_number(),
        {run.count(), run.position()});
  update_budget();
}

bool PublishIds::is_full(std::uint64_t position) const {
  if (newer_.size() == 0) return false;
  std::size_t size_max = budget_->generation_max;
  if (budget_->total >= budget_->total_max)
    size_max = std::min(size_max, budget_->total_max / (2 * budget_->logs));
  return newer_.size() >= size_max || position - newer_.base >= generation_positions_max;
}

std::size_t PublishIds::begin_generation() {
  const std::size_t dropped = older_.size();
  retained_.add(older_.runs, first_position_);
  older_ = std::exchange(newer_, {});
  update_budget();
  ++generation_;
  if (older_.singles.size() >= budget_->generation_max)
    newer_.singles.reserve(older_.singles.size());
  return dropped;
}

void PublishIds::expire() {
  for (Generation* generation : {&older_, &newer_})
    retained_.add(std::exchange(*generation, {}).runs, first_position_);
  update_budget();
  generation_ = last_position_ = 0;
}

void PublishIds::add(Generation& generation, std::string_view ids, std::uint64_t first_number,
                     const Found& run) {
  if (generation.size() == 0) generation.base = run.position;
  if (first_number != 0) {
    generation.runs[{wire::id_at(ids, 0), first_number + run.count - 1}] = {first_number,
                                                                            run.position};
  } else {
    const auto offset = static_cast<std::uint32_t>(run.position - generation.base);
    for (std::uint32_t index = 0; index < run.count; ++index)
      if (const wire::IdHash id = wire::id_at(ids, index); id != wire::IdHash{})
        generation.singles.emplace(id, offset + index);
  }
  last_position_ = run.position + run.count - 1;
}

std::uint64_t PublishIds::position_of(const wire::IdHash& id) const {
  for (const Generation* generation : {&newer_, &older_}) {
    const auto found = generation->singles.find(id);
    if (found != generation->singles.end()) return generation->base + found->second;
  }
  return 0;
}

PublishIds::Found PublishIds::find_numbers(const wire::IdHash& series, std::uint64_t number,
                                           std::uint32_t count) const {
  const auto up_to = [&](std::uint64_t end) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(count, end - number));
  };
  for (const SeriesRuns* runs : {&newer_.runs, &older_.runs, &retained_.runs()}) {
    if (runs == &retained_.runs() && !retained_.contains(series, first_position_)) break;
    const auto found = runs->lower_bound({series, number});
    if (found == runs->end() || found->first.first != series) continue;
    const SeriesRun& run = found->second;
    if (run.first_number <= number)
      return {up_to(found->first.second + 1), run.position + (number - run.first_number)};
    count = up_to(run.first_number);
  }
  return {count, 0};
}

PublishIds::Found PublishIds::find(const durable::Chunk& chunk, std::uint32_t index) const {
  if (chunk.first_number() == 0) return {1, position_of(wire::id_at(chunk.ids(), index))};
  return find_numbers(wire::id_at(chunk.ids(), 0), chunk.first_number() + index,
                      chunk.count() - index);
}

PublishIds::Found PublishIds::find_or_add(const durable::Chunk& chunk, std::uint32_t index,
                                          std::uint64_t position) {
  const std::uint32_t left = chunk.count() - index;
  if (chunk.first_number() != 0) {
    const std::uint64_t number = chunk.first_number() + index;
    const Found found = find(chunk, index);
    if (found.position == 0) add(newer_, chunk.ids(), number, {found.count, position});
    update_budget();
    return found;
  }
  Found found{0, position_of(wire::id_at(chunk.ids(), index))};
  for (; found.count < left; ++found.count) {
    const wire::IdHash id = wire::id_at(chunk.ids(), index + found.count);
    if (position_of(id) != (found.position == 0 ? 0 : found.position + found.count)) break;
    // One at a time, because a batch can have an id twice.
    if (found.position == 0) add(newer_, {id.data(), id.size()}, 0, {1, position + found.count});
  }
  update_budget();
  return found;
}

}  // namespace canopy::durable
