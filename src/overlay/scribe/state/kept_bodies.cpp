#include "overlay/scribe/state/kept_bodies.hpp"

namespace canopy::scribe {
namespace {

constexpr Duration kept_sweep_interval = std::chrono::seconds(5);

// Each entry is charged this much beyond its body, so that small batches are bounded too.
constexpr std::size_t kept_entry_bytes = 256;

std::size_t kept_bytes(const wire::Batch& batch) { return batch.body.size() + kept_entry_bytes; }

}  // namespace

bool KeptBodies::keep(const Id& group, const wire::MessageId& last, wire::Batch batch,
                      MonoTime now) {
  release(group, last);  // An earlier attempt may have left the same batch.
  const bool fits = bytes_ + kept_bytes(batch) <= bytes_max_;
  const bool stays_full = full_ && bytes_ > bytes_max_ / 2;
  full_ = !fits || stays_full;
  if (full_) return false;
  bytes_ += kept_bytes(batch);
  kept_.emplace(key_of(group, last), Kept{std::move(batch), now + lifetime});
  sweep_at_ = std::min(sweep_at_, now + kept_sweep_interval);
  return true;
}

// Returns the `count` messages up to `last`. A publisher may send a batch in parts, so they may lie
// anywhere in the first kept batch that ends at or after `last`.
std::optional<Buffer> KeptBodies::find(const Id& group, const wire::MessageId& last,
                                       std::uint32_t count) const {
  const Key key = key_of(group, last);
  const auto found = kept_.lower_bound(key);
  if (found == kept_.end() || found->first.first != key.first) return std::nullopt;
  const wire::Batch& batch = found->second.batch;
  const std::uint64_t later = found->first.second - last.sequence;
  if (count == 0 || count > batch.count || later > batch.count - count) return std::nullopt;
  if (count == batch.count) return batch.body;
  const std::uint32_t first = batch.count - count - static_cast<std::uint32_t>(later);
  return wire::slice_batch(batch.body, batch.count, first, count);
}

void KeptBodies::release(const Id& group, const wire::MessageId& last) {
  if (const auto kept = kept_.extract(key_of(group, last)))
    bytes_ -= kept_bytes(kept.mapped().batch);
}

void KeptBodies::tick(MonoTime now) {
  if (now < sweep_at_) return;
  std::erase_if(kept_, [&](const auto& entry) {
    const bool expired = entry.second.expires <= now;
    if (expired) bytes_ -= kept_bytes(entry.second.batch);
    return expired;
  });
  sweep_at_ = kept_.empty() ? never : now + kept_sweep_interval;
}

}  // namespace canopy::scribe
