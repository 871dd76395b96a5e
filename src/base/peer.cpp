#include "base/peer.hpp"

#include <algorithm>
#include <bit>
#include <limits>
#include <tuple>
#include <utility>

namespace canopy {

PeerTable::PeerTable(std::uint32_t capacity) : capacity_(capacity) {
  CANOPY_ASSERT(std::has_single_bit(capacity) && capacity >= 4);
}

PeerRef PeerTable::intern(PeerDescriptor descriptor) {
  const Process process{descriptor.id, descriptor.incarnation};
  const auto [first, last] = by_process_.equal_range(process);
  for (auto it = first; it != last; ++it) {
    if ((*this)[it->second] == descriptor) return it->second;
  }
  const PeerRef ref = take_handle();
  const PeerRef namesake = find(descriptor.id);
  if (namesake) slots_[slot_of(namesake)].shares_id = true;
  slots_[slot_of(ref)] = {.id = descriptor.id,
                          .ref = ref,
                          .used_at = next_handle_,
                          .shares_id = static_cast<bool>(namesake)};
  descriptors_[slot_of(ref)] = std::move(descriptor);
  by_process_.emplace(process, ref);
  return ref;
}

// At most three of four numbers are skipped, so the handles last for a billion peers.
PeerRef PeerTable::take_handle() {
  if (size() == capacity_) forget_a_quarter();
  if (slots_.size() < capacity_) {
    slots_.emplace_back();
    descriptors_.emplace_back();
  }
  while (slots_[slot_of(PeerRef(next_handle_))].ref) ++next_handle_;
  CANOPY_ASSERT(next_handle_ < std::numeric_limits<std::uint32_t>::max() - capacity_);
  return PeerRef(next_handle_++);
}

// An idle tree names ancestors that nobody looks up for a long time. So among the idle peers, those
// go first that have restarted since or were never meant to stay.
void PeerTable::forget_a_quarter() {
  struct Candidate {
    std::tuple<bool, bool, bool, std::uint32_t> worth;
    PeerRef ref;
  };
  std::vector<Candidate> candidates;
  candidates.reserve(size());
  for (auto it = by_process_.begin(); it != by_process_.end(); ++it) {
    const auto& [process, ref] = *it;
    const Slot& slot = slots_[slot_of(ref)];
    const auto next = std::next(it);
    const bool is_latest = next == by_process_.end() || next->first.first != process.first;
    const bool is_lasting = is_latest && !is_transient(descriptors_[slot_of(ref)]);
    const bool is_recent = next_handle_ - slot.used_at < capacity_ / 4;
    candidates.push_back({{slot.pins != 0, is_recent, is_lasting, slot.used_at}, ref});
  }
  std::ranges::stable_sort(candidates, {}, &Candidate::worth);
  candidates.resize(capacity_ / 4);
  for (const Candidate& candidate : candidates) forget(candidate.ref);
}

void PeerTable::forget(PeerRef ref) {
  PeerDescriptor& descriptor = descriptors_[slot_of(ref)];
  auto entry = by_process_.lower_bound({descriptor.id, descriptor.incarnation});
  while (entry->second != ref) ++entry;
  by_process_.erase(entry);
  descriptor = {};
  slots_[slot_of(ref)] = {};
  has_forgotten_ = true;
}

PeerRef PeerTable::find(const Id& id) const {
  auto latest = by_process_.upper_bound({id, std::numeric_limits<std::uint64_t>::max()});
  if (latest == by_process_.begin()) return {};
  --latest;
  return latest->first.first == id ? latest->second : PeerRef();
}

bool PeerTable::is_superseded(PeerRef ref) const {
  return !contains(ref) || (*this)[find(id(ref))].incarnation > (*this)[ref].incarnation;
}

void PeerTable::pin(PeerRef ref) {
  if (contains(ref)) ++slots_[slot_of(ref)].pins;
}

void PeerTable::unpin(PeerRef ref) {
  if (contains(ref)) --slots_[slot_of(ref)].pins;
}

}  // namespace canopy
