#include "gateway/bridges/waiting_bridges.hpp"

namespace canopy::detail {

namespace {

constexpr std::chrono::minutes wait_max{10};

}  // namespace

void WaitingBridges::put(const queue::BridgeName& name, Backlog backlog, MonoTime now) {
  const std::lock_guard lock(mutex_);
  ++entries_made_;
  entries_.insert_or_assign(name, Entry{std::move(backlog), entries_made_, now + wait_max});
}

std::optional<WaitingBridges::Backlog> WaitingBridges::take(const queue::Bridge& known) {
  const std::lock_guard lock(mutex_);
  auto taken = entries_.extract(known.name);
  if (!taken) return std::nullopt;
  Backlog& backlog = taken.mapped().backlog;
  // The last part may have been stored without an answer. The queue then drops its repeats.
  if (known.position != backlog.stored_position && known.position != backlog.position)
    return std::nullopt;
  return std::move(backlog);
}

std::vector<WaitingBridges::Check> WaitingBridges::start_checks(MonoTime now) {
  const std::lock_guard lock(mutex_);
  const auto is_overdue = [now](const auto& entry) { return now >= entry.second.deadline; };
  if (std::erase_if(entries_, is_overdue) != 0 && mark_) mark_->keep_set();
  std::vector<Check> checks;
  for (auto& [name, entry] : entries_) {
    if (entry.is_being_checked) continue;
    entry.is_being_checked = true;
    checks.push_back({name, entry.number});
  }
  return checks;
}

void WaitingBridges::end_check(const Check& check, bool is_served) {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(check.name);
  if (found == entries_.end() || found->second.number != check.entry) return;
  found->second.is_being_checked = false;
  if (is_served) entries_.erase(found);
}

void WaitingBridges::clear() {
  const std::lock_guard lock(mutex_);
  if (!entries_.empty() && mark_) mark_->keep_set();
  entries_.clear();
}

}  // namespace canopy::detail
