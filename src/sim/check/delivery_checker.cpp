#include "sim/check/delivery_checker.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace canopy::sim {

std::uint32_t DeliveryChecker::publish(std::uint32_t count) {
  acknowledged_.resize(acknowledged_.size() + count);
  return static_cast<std::uint32_t>(acknowledged_.size() - count);
}

void DeliveryChecker::acknowledged(std::uint32_t first, std::uint32_t count) {
  std::fill_n(acknowledged_.begin() + first, count, true);
}

void DeliveryChecker::joined(NodeIndex node) {
  subscribers_[node].owed_from = acknowledged_.size();
}

void DeliveryChecker::delivered(NodeIndex node, std::uint32_t number) {
  Subscriber& subscriber = subscribers_[node];
  subscriber.received.resize(acknowledged_.size());
  if (subscriber.received.at(number)) ++subscriber.duplicates;
  subscriber.received[number] = true;
}

void DeliveryChecker::told(NodeIndex node, std::uint64_t count) {
  subscribers_[node].told += count;
  subscribers_[node].told_unknown |= count == 0;
}

Findings DeliveryChecker::judge(bool after_failure) const {
  Findings findings;
  for (const auto& [node, subscriber] : subscribers_) {
    std::uint64_t missed = 0;
    for (std::size_t i = subscriber.owed_from; i < acknowledged_.size(); ++i) {
      if (acknowledged_[i] && (i >= subscriber.received.size() || !subscriber.received[i]))
        ++missed;
    }
    const bool kept = after_failure ? subscriber.told_unknown || subscriber.told >= missed
                                    : missed == 0 && subscriber.told == 0 &&
                                          !subscriber.told_unknown && subscriber.duplicates == 0;
    if (kept) continue;
    findings.push_back(
        fmt::format("node {} missed {} acknowledged messages, got {} twice, and was told of {}{}",
                    node, missed, subscriber.duplicates, subscriber.told,
                    subscriber.told_unknown ? " and of an unknown number" : ""));
  }
  return findings;
}

}  // namespace canopy::sim
