#include "overlay/peer/catalogs/catalog_store.hpp"

#include <fmt/format.h>

#include "base/crypto.hpp"
#include "base/find.hpp"
#include "overlay/scribe/common/access.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::peer {

void CatalogStore::open(std::vector<CatalogCopy> stored, Write write) {
  write_ = std::move(write);
  for (CatalogCopy& copy : stored) {
    const Id group = scribe::group_id({copy.name(), copy.creator()}, Id::bits);
    put(group, std::move(copy));
  }
}

CatalogStore::Entry* CatalogStore::find(const Id& group) { return find_mapped(entries_, group); }

const CatalogStore::Entry* CatalogStore::validate(const wire::GroupState& group) {
  Entry* entry = find(group.group);
  if (entry == nullptr || group.name != wire::GroupName{entry->copy.name(), entry->copy.creator()})
    return nullptr;
  const Validity validity = validity_of(entry->copy, group);
  if (validity == Validity::revoked) drop(group.group);
  if (validity != Validity::valid) return nullptr;
  // An access list remembers only its latest ancestors, so the copy's mark has to keep up.
  if (entry->copy.access_mark() != scribe::mark_of(group.access)) {
    entry->copy.set_access_mark(scribe::mark_of(group.access));
    changed(group.group);
  }
  return entry;
}

void CatalogStore::offer(CatalogCopy copy, const wire::GroupState& group) {
  if (!is_well_formed(copy) || group.name != wire::GroupName{copy.name(), copy.creator()} ||
      validity_of(copy, group) != Validity::valid)
    return;
  if (const Entry* held = validate(group)) {
    if (!outranks(copy, held->copy)) return;
  } else if (const Entry* hidden = find(group.group)) {
    // Anyone can publish while the access list is missing. Such a copy must not replace one that
    // was checked against the list.
    if (hidden->copy.access_mark() != 0 && !group.access) return;
  }
  copy.set_access_mark(scribe::mark_of(group.access));
  put(group.group, std::move(copy));
  changed(group.group);
  evict_excess();
}

void CatalogStore::put(const Id& group, CatalogCopy copy) {
  std::string digest(view_of(sha256(copy.message().batch())));
  entries_[group] = {std::move(copy), std::move(digest)};
}

void CatalogStore::drop(const Id& group) {
  if (entries_.erase(group) != 0) changed(group);
}

void CatalogStore::evict_excess() {
  std::size_t bytes = 0;
  for (const auto& [group, entry] : entries_) bytes += entry.copy.message().batch().size();
  while (entries_.size() > groups_max || bytes > bytes_max) {
    const auto worth = [](const auto& each) {
      const CatalogCopy& copy = each.second.copy;
      return std::pair(copy.access_mark() != 0, copy.message().time());
    };
    const auto oldest = entries_.extract(std::ranges::min_element(entries_, {}, worth));
    bytes -= oldest.mapped().copy.message().batch().size();
    env_.warn(
        fmt::format("group '{}': dropped the stored list of transfers, because a peer keeps at "
                    "most {} lists or {} MiB",
                    oldest.mapped().copy.name(), groups_max, bytes_max >> 20));
    changed(oldest.key());
  }
}

void CatalogStore::when_written(const Id& group, Task done) {
  constexpr std::size_t waiters_max = 1024;
  std::vector<Task>* waiters = find_mapped(unwritten_, group);
  if (waiters == nullptr && writing_ && writing_.key() == group) waiters = &writing_.mapped();
  if (waiters == nullptr || is_failing_ || waiters->size() == waiters_max) return done();
  waiters->push_back(std::move(done));
}

void CatalogStore::changed(const Id& group) {
  if (!write_) return;
  unwritten_.try_emplace(group);
  if (!is_failing_) write_next();
}

void CatalogStore::write_next() {
  static constexpr Duration write_retry_pause = std::chrono::seconds(2);
  if (writing_ || unwritten_.empty()) return;
  const auto next = unwritten_.upper_bound(written_last_);
  writing_ = unwritten_.extract(next == unwritten_.end() ? unwritten_.begin() : next);
  written_last_ = writing_.key();
  const auto done = [this](boost::system::error_code error) {
    for (Task& waiter : writing_.mapped()) env_.after({}, std::move(waiter));
    writing_ = {};
    const bool was_failing = std::exchange(is_failing_, error.failed());
    if (!error) return write_next();
    if (!was_failing)
      env_.warn(fmt::format("cannot save a list of transfers: {}: retrying", error.message()));
    unwritten_.try_emplace(written_last_);
    env_.after(write_retry_pause, [this] { write_next(); });
  };
  const Entry* entry = find(written_last_);
  write_(written_last_, entry != nullptr ? entry->copy.SerializeAsString() : "", done);
}

}  // namespace canopy::peer
