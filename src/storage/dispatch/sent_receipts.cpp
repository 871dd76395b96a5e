#include "storage/dispatch/sent_receipts.hpp"

namespace canopy::routing {

void SentReceipts::add(const Call& call, placement::GiveBack receipts, MonoTime now) {
  const std::size_t count = receipts.handles.size();
  if (count == 0 || !answers_.emplace(call, std::move(receipts)).second) return;
  handles_ += count;
  by_age_.emplace_back(now, call);
  expire(now);
}

const placement::GiveBack* SentReceipts::withdraw(const Call& call) {
  const auto found = answers_.find(call);
  if (found == answers_.end()) return nullptr;
  return withdrawn_.insert(found->second.handles.front()).second ? &found->second : nullptr;
}

bool SentReceipts::was_withdrawn(const placement::GiveBack& receipts) const {
  return !receipts.handles.empty() && withdrawn_.contains(receipts.handles.front());
}

void SentReceipts::expire(MonoTime now) {
  while (!by_age_.empty() && (handles_ > handles_max || now - by_age_.front().first > lifetime)) {
    const auto oldest = answers_.extract(by_age_.front().second);
    by_age_.pop_front();
    handles_ -= oldest.mapped().handles.size();
    withdrawn_.erase(oldest.mapped().handles.front());
  }
}

}  // namespace canopy::routing
