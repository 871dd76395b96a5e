#include "overlay/scribe/publish/publish_table.hpp"

#include <algorithm>

#include "overlay/scribe/common/chores.hpp"

namespace canopy::scribe {

void PublishTable::add(std::uint64_t sequence, PendingPublish&& publish, MonoTime look_at) {
  room_.take(publish.message.body.size());
  auto& sequences = by_group_[publish.message.group];
  sequences.insert(std::ranges::upper_bound(sequences, sequence), sequence);
  pending_[sequence] = {std::make_unique<PendingPublish>(std::move(publish)), look_at};
  if (look_at != never) timers_.emplace(look_at, sequence);
}

PendingPublish* PublishTable::find(std::uint64_t sequence) {
  const auto found = pending_.find(sequence);
  return found == pending_.end() ? nullptr : found->second.publish.get();
}

void PublishTable::look_again(std::uint64_t sequence, MonoTime at) {
  const auto found = pending_.find(sequence);
  if (found == pending_.end() || std::exchange(found->second.look_at, at) == at) return;
  if (at != never) timers_.emplace(at, sequence);
  drop_stale_timers();
}

void PublishTable::set_aside(std::uint64_t sequence) {
  Entry& entry = pending_.at(sequence);
  if (memory_of(*entry.publish) > aside_bytes_left_ || std::exchange(entry.is_aside, true)) return;
  aside_bytes_left_ -= memory_of(*entry.publish);
  room_.give_back(entry.publish->message.body.size());
}

std::unique_ptr<PendingPublish> PublishTable::take(std::uint64_t sequence) {
  const auto found = pending_.find(sequence);
  if (found == pending_.end()) return nullptr;
  auto publish = std::move(found->second.publish);
  if (found->second.is_aside) {
    aside_bytes_left_ += memory_of(*publish);
  } else {
    room_.give_back(publish->message.body.size());
  }
  pending_.erase(found);
  const auto group = by_group_.find(publish->message.group);
  group->second.erase(std::ranges::lower_bound(group->second, sequence));
  if (group->second.empty()) by_group_.erase(group);
  drop_stale_timers();
  return publish;
}

std::vector<std::uint64_t> PublishTable::take_due(MonoTime now) {
  std::vector<std::uint64_t> due;
  while (due.size() < slice_items_max && next_deadline() <= now) {
    due.push_back(timers_.top().second);
    look_again(due.back(), never);
  }
  return due;
}

void PublishTable::drop_stale_timers() {
  for (; !timers_.empty(); timers_.pop()) {
    const auto found = pending_.find(timers_.top().second);
    if (found != pending_.end() && found->second.look_at == timers_.top().first) return;
  }
}

std::uint64_t PublishTable::last_before(const Id& group, std::uint64_t sequence) const {
  const auto found = by_group_.find(group);
  if (found == by_group_.end()) return 0;
  const auto& known = found->second;
  for (auto entry = std::ranges::lower_bound(known, sequence); entry != known.begin();) {
    if (!is_placed(*--entry)) return *entry;
  }
  return 0;
}

std::vector<std::uint64_t> PublishTable::after(const Id& group, std::uint64_t sequence) const {
  std::vector<std::uint64_t> sequences;
  const auto found = by_group_.find(group);
  if (found == by_group_.end()) return sequences;
  for (const std::uint64_t later : found->second) {
    if (later > sequence && !is_placed(later)) sequences.push_back(later);
  }
  return sequences;
}

std::vector<std::uint64_t> PublishTable::all() const {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, entry] : pending_) sequences.push_back(sequence);
  std::ranges::sort(sequences);
  return sequences;
}

std::vector<std::uint64_t> PublishTable::all_to(const Id& group) const {
  const auto found = by_group_.find(group);
  if (found == by_group_.end()) return {};
  return {found->second.begin(), found->second.end()};
}

std::vector<std::uint64_t> PublishTable::sent_to(PeerRef peer) const {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, entry] : pending_) {
    if (entry.publish->sent_to == peer || entry.publish->via == peer) sequences.push_back(sequence);
  }
  std::ranges::sort(sequences);
  return sequences;
}

}  // namespace canopy::scribe
