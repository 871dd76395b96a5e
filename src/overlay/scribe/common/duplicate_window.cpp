#include "overlay/scribe/common/duplicate_window.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/boot_mark.hpp"

namespace canopy::scribe {
namespace {

template <class Entries>
auto first_ending_from(Entries& entries, std::uint64_t sequence) {
  if (entries.empty() || entries.back().last < sequence) return entries.end();
  return std::partition_point(entries.begin(), entries.end(),
                              [&](const auto& entry) { return entry.last < sequence; });
}

}  // namespace

bool DuplicateWindow::insert(const wire::MessageId& last, std::size_t capacity, bool given,
                             std::uint32_t count) {
  CANOPY_ASSERT(capacity > 0);
  if (find(last, count)) return false;
  if (size_ >= 16 * capacity) keep_newest(12 * capacity);
  auto& [entries, highest] = by_publisher_[boot_mark(last.publisher, last.incarnation)];
  if (entries.size() >= capacity) {
    entries.pop_front();
    --size_;
  }
  if (entries.full()) entries.set_capacity(std::min(capacity, 2 * entries.size() + 1));
  const Entry entry{last.sequence, ++insertions_, static_cast<std::uint16_t>(count), given};
  if (last.sequence > highest) {
    highest = last.sequence;
    entries.push_back(entry);
  } else {
    entries.insert(first_ending_from(entries, last.sequence), entry);
  }
  ++size_;
  return true;
}

bool DuplicateWindow::overlaps_partly(const wire::MessageId& last, std::uint32_t count) const {
  const Entry* entry = count > 1 ? find(last, count) : nullptr;
  return entry &&
         (entry->last < last.sequence || entry->last - last.sequence + count > entry->count);
}

bool DuplicateWindow::given(const wire::MessageId& id) const {
  const Entry* entry = find(id, 1);
  return entry && entry->given;
}

bool DuplicateWindow::give(const wire::MessageId& id) {
  const Entry* entry = find(id, 1);
  return entry && !std::exchange(entry->given, true);
}

const DuplicateWindow::Entry* DuplicateWindow::find(const wire::MessageId& last,
                                                    std::uint32_t count) const {
  const auto publisher = by_publisher_.find(boot_mark(last.publisher, last.incarnation));
  if (publisher == by_publisher_.end()) return nullptr;
  const auto& [entries, highest] = publisher->second;
  const std::uint64_t first = last.sequence - (count - 1);
  if (first > highest) return nullptr;
  const auto entry = first_ending_from(entries, first);
  if (entry == entries.end()) return nullptr;
  return entry->last - (entry->count - 1U) <= last.sequence ? &*entry : nullptr;
}

void DuplicateWindow::keep_newest(std::size_t entries) {
  const auto is_old = [&](const Entry& entry) { return insertions_ - entry.inserted >= entries; };
  size_ = 0;
  for (auto publisher = by_publisher_.begin(); publisher != by_publisher_.end();) {
    auto& kept = publisher->second.entries;
    kept.erase(std::remove_if(kept.begin(), kept.end(), is_old), kept.end());
    kept.set_capacity(kept.size());
    size_ += static_cast<std::uint32_t>(kept.size());
    publisher = kept.empty() ? by_publisher_.erase(publisher) : publisher + 1;
  }
}

}  // namespace canopy::scribe
