#include "overlay/scribe/publish/publish_table.hpp"

#include <algorithm>

namespace canopy::scribe {

void PublishTable::add(std::uint64_t sequence, PendingPublish publish, MonoTime look_at) {
  room_.take(publish.message.body.size());
  auto& sequences = by_group_[publish.message.group];
  sequences.insert(std::ranges::upper_bound(sequences, sequence), sequence);
  pending_.emplace_hint(pending_.end(), sequence, std::move(publish));
  timers_.schedule(sequence, look_at);
}

PendingPublish* PublishTable::find(std::uint64_t sequence) {
  const auto found = pending_.find(sequence);
  return found == pending_.end() ? nullptr : &found->second;
}

std::optional<PendingPublish> PublishTable::take(std::uint64_t sequence) {
  const auto found = pending_.find(sequence);
  if (found == pending_.end()) return std::nullopt;
  PendingPublish publish = std::move(found->second);
  pending_.erase(found);
  const auto group = by_group_.find(publish.message.group);
  group->second.erase(std::ranges::lower_bound(group->second, sequence));
  if (group->second.empty()) by_group_.erase(group);
  room_.give_back(publish.message.body.size());
  timers_.cancel(sequence);
  return publish;
}

std::uint64_t PublishTable::last_before(const Id& group, std::uint64_t sequence) const {
  const auto found = by_group_.find(group);
  if (found == by_group_.end()) return 0;
  const auto& known = found->second;
  for (auto entry = std::ranges::lower_bound(known, sequence); entry != known.begin();) {
    if (!pending_.at(*--entry).placed) return *entry;
  }
  return 0;
}

std::vector<std::uint64_t> PublishTable::after(const Id& group, std::uint64_t sequence) const {
  std::vector<std::uint64_t> sequences;
  const auto found = by_group_.find(group);
  if (found == by_group_.end()) return sequences;
  for (const std::uint64_t later : found->second) {
    if (later > sequence && !pending_.at(later).placed) sequences.push_back(later);
  }
  return sequences;
}

std::vector<std::uint64_t> PublishTable::all() const {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, publish] : pending_) sequences.push_back(sequence);
  return sequences;
}

std::vector<std::uint64_t> PublishTable::sent_to(PeerRef peer) const {
  std::vector<std::uint64_t> sequences;
  for (const auto& [sequence, publish] : pending_) {
    if (publish.sent_to == peer) sequences.push_back(sequence);
  }
  return sequences;
}

void PublishTable::collect_peers(std::vector<PeerRef>& in_use) const {
  for (const auto& [sequence, publish] : pending_) {
    if (publish.sent_to) in_use.push_back(publish.sent_to);
  }
}

}  // namespace canopy::scribe
